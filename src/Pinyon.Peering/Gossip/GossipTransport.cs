using System.Net;
using Pinyon.Membership.Gossip;
using Pinyon.Membership.Gossip.Messages;
using Pinyon.Peering.Connections;

namespace Pinyon.Peering.Gossip;

/// <summary>
/// Sends gossip messages to the peer ports of other nodes, over the existing peer connection if there is one, and
/// otherwise over a new connection for each message.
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
                await SendOnNewConnectionAsync(recipient, host, message, linked.Token);
            }
        }
        finally
        {
            Interlocked.Decrement(ref _sends);
        }
    }

    private async Task SendOnNewConnectionAsync(
        GossipPeer recipient, string host, ReadOnlyMemory<byte> message, CancellationToken cancellationToken)
    {
        string? name = recipient.Name.Length > 0 ? recipient.Name : null;
        var address = new HostPort(host, recipient.Address.Port);
        await using Stream connection = await PeerSocket.ConnectAsync(
            address, options.Resolver, options.Identity, name, cancellationToken);

        // Accept any process with the recipient's name, because gossip is how a restarted member is found again.
        var expected = new HelloRecipient(address, recipient.Name) { MayBeGone = name is not null };
        await HelloExchange.RunAsync(connection, options.Verifier, expected, cancellationToken);
        await connection.WriteAsync(EncodeWithPing(message), cancellationToken);
        if (!await WaitForPongAsync(connection, cancellationToken))
        {
            throw new IOException("The connection closed before the gossip message was acknowledged.");
        }
    }

    /// <summary>
    /// Encodes the frames for a connection that carries only one gossip message: the gossip message and a ping. The
    /// recipient's answer to the ping confirms that it has read the gossip message.
    /// </summary>
    private static byte[] EncodeWithPing(ReadOnlyMemory<byte> message)
    {
        byte[] bytes = new byte[message.Length + (2 * FrameHeader.HeaderLength)];
        new FrameHeader((uint)message.Length, 0, FrameType.Gossip).Write(bytes);
        message.CopyTo(bytes.AsMemory(FrameHeader.HeaderLength));
        new FrameHeader(0, 0, FrameType.Ping).Write(bytes.AsSpan(bytes.Length - FrameHeader.HeaderLength));
        return bytes;
    }

    private static async Task<bool> WaitForPongAsync(Stream connection, CancellationToken cancellationToken)
    {
        var reader = new FrameReader();
        while (await connection.ReadAsync(reader.ReceiveBuffer, cancellationToken) is > 0 and var count)
        {
            reader.Advance(count);
            FrameReadStatus read = FrameReadStatus.Complete;
            while (read is FrameReadStatus.Complete)
            {
                read = reader.Read(out FrameHeader frame, out _);
                if (read is FrameReadStatus.Complete && frame.Type is FrameType.Pong) return true;
            }

            if (read is FrameReadStatus.Invalid) return false;
        }

        return false;
    }
}
