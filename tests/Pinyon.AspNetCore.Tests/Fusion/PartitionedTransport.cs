using Pinyon.Messages;
using Pinyon.Peering;

namespace Pinyon.AspNetCore.Tests.Fusion;

/// <summary>Wraps the real transport, and drops the requests that a test selects.</summary>
internal sealed class PartitionedTransport(PeerTransport real) : IPeerTransport
{
    public Func<Member, PeerOperation, bool>? IsCut { get; set; }

    IPeer IPeerTransport.Connect(Member member, IPeerObserver? observer) =>
        new PartitionedPeer(this, member, ((IPeerTransport)real).Connect(member, observer));

    private sealed class PartitionedPeer(PartitionedTransport transport, Member member, IPeer real) : IPeer
    {
        public ValueTask<PeerReply> SendAsync(
            PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken) =>
            transport.IsCut?.Invoke(member, request.Operation) is true
                ? ValueTask.FromException<PeerReply>(new PeerException(PeerFailure.TimedOut, "It is cut off."))
                : real.SendAsync(request, timeout, cancellationToken);

        public void Dispose() => real.Dispose();
    }
}
