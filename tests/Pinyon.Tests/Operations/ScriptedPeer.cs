using Pinyon.Messages;

namespace Pinyon.Tests.Operations;

/// <summary>A member that answers as the test says, true or not.</summary>
internal sealed class ScriptedPeer(Func<PeerRequest, PeerReply> script) : IPeerHandler
{
    public ValueTask<PeerReply> HandleAsync(PeerRequest request, CancellationToken cancellationToken) =>
        ValueTask.FromResult(script(request));
}
