using System.Net;
using Pinyon.Membership.Gossip;
using Pinyon.Membership.Gossip.Messages;
using Pinyon.Peering.Identity;
using Pinyon.Peering.Lanes;
using Pinyon.Peers.Details;

namespace Pinyon.Peering.Gossip;

/// <summary>
/// Sends gossip messages to the peer ports of other nodes, over the existing peer connection if there is one, and
/// otherwise over a new connection for each message.
/// </summary>
/// <remarks>
/// New connections are used for seeds, for dead members, and for members whose connection may be broken: after a
/// one-minute network partition, TCP may wait another minute before it retransmits on an old connection.
/// </remarks>
/// <param name="options">Provides the TLS identity and the clock.</param>
/// <param name="find">Returns the existing client for a member, or null if there is none.</param>
internal sealed class GossipClient(PeeringOptions options, Func<GossipPeer, Peer?> find) : IGossipTransport
{
    /// <summary>
    /// The maximum number of messages that are sent concurrently over new connections. Further messages are dropped,
    /// which gossip tolerates. The limit is needed because a sender can name arbitrary reply addresses.
    /// </summary>
    public const int MaxSends = 64;

    /// <summary>
    /// The limit on concurrent sends at which messages to unknown members are dropped, which reserves the rest of
    /// <see cref="MaxSends"/> for members and seeds.
    /// </summary>
    public const int MaxToStrangers = MaxSends / 2;

    /// <summary>
    /// The maximum number of IP addresses that receive a message when a seed's host name resolves to several, as a
    /// service name shared by all members does.
    /// </summary>
    private const int MaxAddresses = 16;

    /// <summary>
    /// The timeout for sending one gossip message. A later delivery would be useless, because the sender has by then
    /// counted the recipient as unresponsive.
    /// </summary>
    private static readonly TimeSpan SendTime = TimeSpan.FromSeconds(1);

    private int _sends;

    public async Task SendAsync(
        GossipPeer to, ReadOnlyMemory<byte> message, bool afresh, CancellationToken cancellationToken)
    {
        Peer? member = find(to);
        if (!afresh && member is not null)
        {
            member.Tell(message);
            return;
        }

        using var limit = new CancellationTokenSource(SendTime, options.TimeProvider);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, cancellationToken);
        bool isSeed = to.Name.Length == 0;
        if (!isSeed || IPAddress.TryParse(to.Address.Host, out _))
        {
            int places = isSeed || member is not null ? MaxSends : MaxToStrangers;
            await SendAsync(to, to.Address.Host, message, places, either.Token);
            return;
        }

        // The recipient is a seed given by host name. Resolve the name every time, because its addresses can change.
        IPAddress[] addresses = await Dns.GetHostAddressesAsync(to.Address.Host, either.Token);
        await Task.WhenAll(addresses.Take(MaxAddresses).Select(
            address => SendAsync(to, address.ToString(), message, MaxSends, either.Token)));
    }

    private async Task SendAsync(
        GossipPeer to, string host, ReadOnlyMemory<byte> message, int places, CancellationToken cancellationToken)
    {
        try
        {
            if (Interlocked.Increment(ref _sends) <= places) await TellAsync(to, host, message, cancellationToken);
        }
        finally
        {
            Interlocked.Decrement(ref _sends);
        }
    }

    private async Task TellAsync(
        GossipPeer to, string host, ReadOnlyMemory<byte> message, CancellationToken cancellationToken)
    {
        string? name = to.Name.Length > 0 ? to.Name : null;
        await using Stream lane = await PeerSocket.ConnectAsync(
            new HostPort(host, to.Address.Port), options.Identity, name, PeerProtocols.Lane, cancellationToken);
        await lane.WriteAsync(WithPing(message), cancellationToken);
        if (!await HasPongAsync(lane, cancellationToken))
        {
            throw new IOException("The connection closed before the gossip message was acknowledged.");
        }
    }

    /// <summary>
    /// Builds everything that is sent on a single-use connection: a hello, the gossip message and a ping. The pong
    /// confirms that the recipient has read the message.
    /// </summary>
    private static byte[] WithPing(ReadOnlyMemory<byte> message)
    {
        byte[] hello = new LaneHello(PeerHello.Unknown).ToBytes();
        byte[] bytes = new byte[hello.Length + message.Length + (2 * LaneFrame.HeaderLength)];
        hello.CopyTo(bytes, 0);
        new LaneFrame((uint)message.Length, 0, LaneKind.Gossip).Write(bytes.AsSpan(hello.Length));
        message.CopyTo(bytes.AsMemory(hello.Length + LaneFrame.HeaderLength));
        new LaneFrame(0, 0, LaneKind.Ping).Write(bytes.AsSpan(bytes.Length - LaneFrame.HeaderLength));
        return bytes;
    }

    private static async Task<bool> HasPongAsync(Stream lane, CancellationToken cancellationToken)
    {
        var input = new LaneInput();
        LaneRead hello = LaneRead.More;
        while (await lane.ReadAsync(input.Free, cancellationToken) is > 0 and var count)
        {
            input.Advance(count);
            if (hello is LaneRead.More) hello = input.ReadHello(out _);
            LaneRead read = hello;
            while (read is LaneRead.Complete)
            {
                read = input.Read(out LaneFrame frame, out _);
                if (read is LaneRead.Complete && frame.Kind is LaneKind.Pong) return true;
            }

            if (read is LaneRead.Invalid) return false;
        }

        return false;
    }
}
