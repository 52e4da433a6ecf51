using System.Net.Sockets;
using System.Security.Authentication;
using Pinyon.Messages;

namespace Pinyon.Peering.Connections.Sockets;

/// <summary>
/// Checks which member is running at an address, by opening a peer connection and reading only its hello message.
/// </summary>
/// <remarks>
/// A TCP connect alone is not enough: a frozen process still accepts connections, but sends no hello.
/// </remarks>
/// <param name="options">Provides the connect timeout, the TLS identity and the verifier.</param>
internal sealed class HelloProbe(PeerConnectionOptions options)
{
    /// <summary>
    /// Judges a connection before this node sends its hello. It returns null to end the probe, or else the condition
    /// that the other node's hello must meet.
    /// </summary>
    public Func<HostPort, Stream, Predicate<HelloMessage>?> Admit { get; init; } = static (_, _) => static _ => true;

    /// <inheritdoc cref="IMemberProbe.ProbeAsync"/>
    public async ValueTask<Member?> ProbeAsync(HostPort address, CancellationToken cancellationToken) =>
        (await IntroduceAsync(self: null, address, cancellationToken))?.Member;

    /// <summary>Probes an address, and introduces this node there unless <paramref name="self"/> is null.</summary>
    public async ValueTask<IntroductionReply?> IntroduceAsync(
        Member? self, HostPort address, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(2 * options.ConnectTimeout, options.Time);
        using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        try
        {
            return await ExchangeAsync(self, address, cancellation.Token);
        }
        catch (Exception exception) when (exception is SocketException or IOException or AuthenticationException
            || (exception is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            return null;
        }
    }

    private async ValueTask<IntroductionReply?> ExchangeAsync(
        Member? self, HostPort address, CancellationToken cancellationToken)
    {
        await using Stream stream = await PeerSocket.ConnectAsync(
            address, options.Resolver, options.Identity, name: null, cancellationToken);
        if (Admit(address, stream) is not { } isAcceptable) return null;

        HelloMessage hello = await HelloExchange.RunAsync(
            stream, options.Verifier, new HelloRecipient(address), self, cancellationToken);
        PeerHello peer = hello.Peer;
        if (!Member.IsValidName(peer.Name) || !isAcceptable(hello)) return null;

        var member = new Member(peer.Name, address.ToString())
        {
            RunId = peer.RunId,
            ProtocolVersion = peer.MaxVersion,
            Zone = peer.Zone,
        };
        return new IntroductionReply(member, hello.KnownAddresses);
    }
}
