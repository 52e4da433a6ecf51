namespace Pinyon.Messages;

/// <summary>Handles the requests that a transport receives from other cluster members.</summary>
internal interface IPeerHandler
{
    /// <summary>
    /// This node's name, run ID, clock and protocol versions, which are sent to each member that connects.
    /// </summary>
    PeerHello Hello => PeerHello.Unknown;

    /// <summary>
    /// This node's invalidation watermarks for each group. They are sent to each member that connects, so that the
    /// member learns of clears that it missed.
    /// </summary>
    IEnumerable<GroupWatermarks> Watermarks => [];

    /// <summary>
    /// Applies invalidation watermarks received from a connecting member, which sends them before its first request.
    /// </summary>
    void OnWatermarksReceived(GroupWatermarks watermarks)
    {
    }

    /// <summary>
    /// Executes a request from another member on this node and returns the reply. The request is never forwarded to a
    /// third node.
    /// </summary>
    ValueTask<PeerReply> HandleAsync(PeerRequest request, CancellationToken cancellationToken);
}
