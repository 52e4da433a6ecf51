using Pinyon.Messages;

namespace Pinyon.Tests.Operations;

/// <summary>A member whose replies the test defines, whether or not they are valid.</summary>
internal sealed class ScriptedPeer(Func<PeerRequest, PeerReply> script) : IPeerHandler
{
    public ValueTask<PeerReply> HandleAsync(PeerRequest request, CancellationToken cancellationToken) =>
        ValueTask.FromResult(script(request));
}
