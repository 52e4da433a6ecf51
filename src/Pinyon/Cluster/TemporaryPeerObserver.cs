using Pinyon.Messages;

namespace Pinyon.Cluster;

/// <summary>
/// Observes a temporary connection to a member that is not in this node's view. The connection exchanges group
/// definitions, but has no <see cref="MemberLink"/> whose state could be updated.
/// </summary>
internal sealed class TemporaryPeerObserver(NodeContext node) : IPeerObserver
{
    public PeerHello Hello => PeerHello.Unknown;

    public IGroupExchange? Groups => node.Groups;

    public void OnConnected(PeerHello hello)
    {
    }

    public void OnReply(PeerReply reply)
    {
    }

    public void OnFailure(PeerException exception)
    {
    }
}
