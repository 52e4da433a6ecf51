using Pinyon.Messages;

namespace Pinyon;

/// <summary>The transport of a node that is the only member of its cluster, and so never opens a connection.</summary>
internal sealed class NullPeerTransport : IPeerTransport
{
    /// <inheritdoc/>
    public IPeer Connect(Member member, IPeerObserver? observer = null) =>
        throw new InvalidOperationException($"The node has no peer transport and cannot connect to {member.Name}.");
}
