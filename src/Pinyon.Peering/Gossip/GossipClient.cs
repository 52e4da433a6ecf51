using System.Net;
using Pinyon.Membership.Gossip;
using Pinyon.Membership.Gossip.Messages;
using Pinyon.Peering.Identity;
using Pinyon.Peering.Lanes;
using Pinyon.Peers.Details;

namespace Pinyon.Peering.Gossip;

/// <summary>Sends gossip to the port of other nodes: to members by the lane that is there, to others by one for each
/// message.</summary>
/// <remarks>
/// Others are seeds and the dead, and members whose lane may be broken: after a cut of a minute, TCP may wait another
/// one before it sends anything again over an old connection.
/// </remarks>
/// <param name="options">Identity and clock.</param>
/// <param name="find">Finds the connections to a member; null = there are none.</param>
internal sealed class GossipClient(PeeringOptions options, Func<GossipPeer, Peer?> find) : IGossipTransport
{
    /// <summary>Messages by a lane of their own at once. Others are lost, as any message may be: a sender can name
    /// whatever addresses it likes for the answers.</summary>
    public const int MaxSends = 64;

    /// <summary>As many of them may go to nodes that are no members.</summary>
    public const int MaxToStrangers = MaxSends / 2;

    /// <summary>Addresses that get a message if a host has several, as the name of a service that all members
    /// share.</summary>
    private const int MaxAddresses = 16;

    /// <summary>A later one is useless: its sender counts the receiver as silent.</summary>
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

        // A seed by its host name, which is resolved each time: other members may be there today.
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
        if (!await HasPongAsync(lane, cancellationToken)) throw new IOException("The lane ended before it was read.");
    }

    /// <summary>All that a lane for one message carries: its pong says that the message was read.</summary>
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
