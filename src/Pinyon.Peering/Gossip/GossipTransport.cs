using System.Net;
using Pinyon.Membership.Gossip;
using Pinyon.Membership.Gossip.Messages;

namespace Pinyon.Peering.Gossip;

/// <summary>
/// Sends gossip messages to the peer ports of other nodes, over the existing peer connection if there is one, and
/// otherwise over a short-lived <see cref="GossipConnection"/>.
/// </summary>
/// <remarks>
/// New connections are used for seeds, for dead members, and for members whose connection may be broken: after a
/// one-minute network partition, TCP may wait another minute before it retransmits on an old connection.
/// </remarks>
/// <param name="options">Provides the TLS identity, the verifier and the clock.</param>
/// <param name="findPeer">Returns the existing client for a member, or null if there is none.</param>
internal sealed class GossipTransport(PeeringOptions options, Func<GossipPeer, Peer?> findPeer) : IGossipTransport
{
    /// <summary>
    /// The maximum number of gossip messages that are sent concurrently over new connections. Further messages are
    /// dropped, which gossip tolerates. Without a limit, another node could make this node open any number of
    /// connections, by sending messages that ask for replies to arbitrary addresses.
    /// </summary>
    public const int MaxConcurrentSends = 64;

    /// <summary>
    /// A gossip message to an unknown node is dropped if this many messages are already being sent. The rest of
    /// <see cref="MaxConcurrentSends"/> thus stays available for messages to known members and seeds.
    /// </summary>
    public const int MaxSendsToUnknownMembers = MaxConcurrentSends / 2;

    /// <summary>The maximum number of connections that stay open for further messages.</summary>
    public const int MaxSharedConnections = 16;

    /// <summary>
    /// The maximum number of IP addresses to which one gossip message for a seed is sent. A seed's host name can
    /// resolve to many addresses, for example if it is a service name that all members share.
    /// </summary>
    private const int MaxAddresses = 16;

    /// <summary>
    /// The timeout for sending one gossip message. A later delivery would be useless, because the sender has by then
    /// counted the recipient as unresponsive.
    /// </summary>
    private static readonly TimeSpan SendTimeout = TimeSpan.FromSeconds(1);

    private readonly OrderedLock _lock = new();
    private readonly Dictionary<GossipPeer, GossipConnection> _shared = [];
    private int _sends;

    public async Task SendAsync(
        GossipPeer to, ReadOnlyMemory<byte> message, bool useNewConnection, CancellationToken cancellationToken)
    {
        Peer? member = findPeer(to);
        if (!useNewConnection && member is not null)
        {
            member.SendGossip(message);
            return;
        }

        bool isSeed = to.Name.Length == 0;
        if (!isSeed || IPAddress.TryParse(to.Address.Host, out _))
        {
            int maxSends = isSeed || member is not null ? MaxConcurrentSends : MaxSendsToUnknownMembers;
            await SendAsync(to, to.Address.Host, message, maxSends, cancellationToken);
            return;
        }

        // The recipient is a seed given by host name. Resolve the name every time, because its addresses can change.
        IPAddress[] addresses = await options.Resolver.ResolveAsync(to.Address.Host, cancellationToken);
        await Task.WhenAll(addresses.Take(MaxAddresses).Select(
            address => SendAsync(to, address.ToString(), message, MaxConcurrentSends, cancellationToken)));
    }

    private async Task SendAsync(
        GossipPeer recipient,
        string host,
        ReadOnlyMemory<byte> message,
        int maxSends,
        CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(SendTimeout, options.TimeProvider);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            if (Interlocked.Increment(ref _sends) <= maxSends)
            {
                GossipPeer to = recipient with { Address = recipient.Address with { Host = host } };
                await SendOnOwnConnectionAsync(to, message, cancellationToken, linked.Token);
            }
        }
        finally
        {
            Interlocked.Decrement(ref _sends);
        }
    }

    private async Task SendOnOwnConnectionAsync(
        GossipPeer to, ReadOnlyMemory<byte> message, CancellationToken stopping, CancellationToken cancellationToken)
    {
        GossipConnection? shared = FindSharedConnection(to, stopping);
        using GossipConnection? single = shared is null ? new(to, options, stopping) : null;
        bool isReused = shared is { HasConnected: true };
        try
        {
            await (shared ?? single!).SendAsync(message, cancellationToken);
        }
        catch (IOException) when (isReused)
        {
            await SendOnOwnConnectionAsync(to, message, stopping, cancellationToken); // The node may have restarted.
        }
    }

    // A join takes several messages each way, and a TLS handshake for each of them would starve a small container.
    private GossipConnection? FindSharedConnection(GossipPeer to, CancellationToken stopping)
    {
        using (_lock.Enter())
        {
            foreach ((GossipPeer peer, GossipConnection connection) in _shared)
            {
                if (!connection.StaysOpenFor(SendTimeout)) _shared.Remove(peer);
            }

            if (_shared.TryGetValue(to, out GossipConnection? open)) return open;
            return _shared.Count < MaxSharedConnections ? _shared[to] = new(to, options, stopping) : null;
        }
    }
}
