namespace Pinyon.Messages;

/// <summary>
/// Receives notifications when a connection to a member opens and when a request to that member completes. The observer
/// is notified before the request's caller resumes.
/// </summary>
/// <remarks>Methods run on the thread that detected the event, and must not block or throw.</remarks>
internal interface IPeerObserver
{
    /// <summary>
    /// This node's name, run ID, clock and protocol versions, which are sent when connecting to the member.
    /// </summary>
    PeerHello Hello { get; }

    /// <summary>
    /// For each group, this node's invalidation watermarks: the versions at or below which entries count as removed.
    /// They are sent to the member before the first request, so that the member can apply any clear or tag removal that
    /// it missed.
    /// </summary>
    IEnumerable<GroupWatermarks> Watermarks => [];

    /// <summary>Exchanges group definitions with the member, or is null if the connection needs none.</summary>
    IGroupExchange? Groups => null;

    /// <summary>
    /// Handles the requests that the member sends back over the connection. It is null unless this node is a client.
    /// </summary>
    IPeerHandler? ClientHandler => null;

    /// <summary>How much longer than usual the member may now take to answer a handshake or a ping.</summary>
    TimeSpan GracePeriod => TimeSpan.Zero;

    /// <summary>
    /// Called when a connection has opened and the member's hello message has arrived, before any reply on that
    /// connection.
    /// </summary>
    void OnConnected(PeerHello hello);

    /// <summary>Called when a connection closes after <see cref="OnConnected"/>, even if it was idle.</summary>
    void OnDisconnected()
    {
    }

    /// <summary>
    /// Called with the invalidation watermarks of one group, which the member sends before its first reply. They are
    /// the versions at or below which the group's entries count as removed.
    /// </summary>
    void OnWatermarksReceived(GroupWatermarks watermarks)
    {
    }

    /// <summary>Called when the member has replied to a request.</summary>
    void OnReply(PeerReply reply);

    /// <summary>Called when a request to the member has failed without a valid reply.</summary>
    /// <param name="exception">The failure.</param>
    /// <param name="request">The request, or null if only the stream of an earlier reply has failed.</param>
    void OnFailure(PeerException exception, PeerRequest? request);
}
