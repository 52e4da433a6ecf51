using System.Net.Sockets;
using System.Security.Authentication;
using Pinyon.Membership;
using Pinyon.Peering.Identity;
using Pinyon.Peers.Details;

namespace Pinyon.Peering.Lanes.Sockets;

/// <summary>
/// Checks which member is running at an address, by opening a peer connection and reading only its hello message.
/// </summary>
/// <remarks>
/// A TCP connect alone is not enough: a frozen process still accepts connections, but sends no hello.
/// </remarks>
/// <param name="options">Provides the connect timeout and the TLS identity.</param>
internal sealed class HelloProbe(LaneOptions options)
{
    /// <inheritdoc cref="IMemberProbe.AskAsync"/>
    public async ValueTask<Member?> AskAsync(HostPort address, CancellationToken cancellationToken)
    {
        using var late = new CancellationTokenSource(2 * options.ConnectTimeout, options.Time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, late.Token);
        try
        {
            return await AskAsync(address, limit);
        }
        catch (Exception fault) when (fault is SocketException or IOException or AuthenticationException
            || (fault is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            return null;
        }
    }

    private async ValueTask<Member?> AskAsync(HostPort address, CancellationTokenSource limit)
    {
        await using Stream stream = await PeerSocket.ConnectAsync(
            address, options.Identity, name: null, PeerProtocols.Lane, limit.Token);
        await stream.WriteAsync(new LaneHello(PeerHello.Unknown).ToBytes(), limit.Token);

        var input = new LaneInput();
        LaneRead read = LaneRead.More;
        LaneHello? hello = null;
        while (read is LaneRead.More && await stream.ReadAsync(input.Free, limit.Token) is > 0 and var count)
        {
            input.Advance(count);
            read = input.ReadHello(out hello);
        }

        return hello is { Peer: var peer } && Member.IsName(peer.Name)
            ? new Member(peer.Name, address.ToString()) { Instance = peer.Instance, Protocol = peer.Newest }
            : null;
    }
}
