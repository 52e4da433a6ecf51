namespace Pinyon.Messages;

/// <summary>Handles the requests that a transport receives from other cluster members.</summary>
internal interface IPeerHandler
{
    /// <summary>
    /// This node's name, run ID, clock and protocol versions, which are sent to each member that connects.
    /// </summary>
    PeerHello Hello => PeerHello.Unknown;

    /// <summary>
    /// For each group, this node's invalidation watermarks: the versions at or below which entries count as removed.
    /// They are sent to each member that connects, so that the member can apply any clear or tag removal that it
    /// missed.
    /// </summary>
    IEnumerable<GroupWatermarks> Watermarks => [];

    /// <summary>Exchanges group definitions with the members that connect, or is null to ignore them.</summary>
    IGroupExchange? Groups => null;

    /// <summary>
    /// Applies the invalidation watermarks that a connecting member sends before its first request. Entries with
    /// versions at or below a watermark then count as removed on this node too.
    /// </summary>
    void OnWatermarksReceived(GroupWatermarks watermarks)
    {
    }

    /// <summary>Registers a member's connection. Dispose the result when no more requests are read from it.</summary>
    /// <param name="name">The name in the member's hello.</param>
    /// <param name="test">Writes a ping to the connection, which closes it if its other end has vanished.</param>
    IDisposable? AcceptMember(string name, Action test) => null;

    /// <summary>Registers the connection of a client.</summary>
    /// <param name="name">The client's name.</param>
    /// <param name="client">Sends requests to the client over that connection. Disposing it closes the latter.</param>
    IClientNodeSession AcceptClient(string name, IPeer client) => throw new NotSupportedException();

    /// <summary>
    /// Executes a request from another member on this node and returns the reply. The request is never forwarded to a
    /// third node.
    /// </summary>
    ValueTask<PeerReply> HandleAsync(PeerRequest request, CancellationToken cancellationToken);
}
