using Pinyon.Messages;

namespace Pinyon.Tests.Cluster;

/// <summary>A transport that reaches no member.</summary>
internal sealed class NoTransport : IPeerTransport, IPeer
{
    public IPeer Connect(Member member, IPeerObserver? observer = null) => this;

    public ValueTask<PeerReply> SendAsync(
        PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken) =>
        throw new PeerException(PeerFailure.Unreachable, "There is nobody.");
}
