namespace Pinyon.Messages;

/// <summary>
/// A client for sending requests to one other cluster member. Disposing the client closes its connections.
/// </summary>
internal interface IPeer : IDisposable
{
    /// <summary>The protocol version of the open connection, or zero while it is not known.</summary>
    int Version => 0;

    /// <summary>
    /// How long the member may stay silent from now on before a request fails as unresponsive, or null if that is
    /// not known. It is shorter for a member that is silent already, and excludes any grace period.
    /// </summary>
    TimeSpan? TimeUntilUnresponsive => null;

    /// <summary>
    /// Whether a missing reply proves no failure: the member has answered on a new connection, or the thread that would
    /// read the reply is late.
    /// </summary>
    bool IsSilenceInconclusive => false;

    /// <summary>
    /// Returns whether a request may use a field or operation that a protocol version has added. Until a connection
    /// is open, the member counts as a node of the previous release.
    /// </summary>
    /// <remarks>If the member is rolled back meanwhile, it rejects the request without executing it.</remarks>
    sealed bool Understands(int version) => version <= Math.Max(Version, ProtocolVersions.Previous);

    /// <summary>
    /// Starts testing whether the member answers on a new connection, because a firewall may have forgotten the current
    /// one. The test ends when the current connection receives data.
    /// </summary>
    void TestNewConnection()
    {
    }

    /// <summary>Sends a request to the member and waits up to <paramref name="timeout"/> for the reply.</summary>
    /// <exception cref="PeerException">
    /// No valid reply arrived. <see cref="PeerException.Failure"/> gives the reason.
    /// </exception>
    /// <exception cref="OperationCanceledException">The caller cancelled the request.</exception>
    ValueTask<PeerReply> SendAsync(PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken);

    /// <summary>
    /// Sends a ping frame on an open connection. Unlike a request, it changes no statistics and notifies no observer.
    /// </summary>
    /// <returns>True after the reply, without a timeout. False at once if no ping can be sent now.</returns>
    Task<bool> TryEchoAsync() => Task.FromResult(false);

    /// <summary>
    /// Closes the connections and fails pending requests as <see cref="PeerFailure.Unreachable"/>. The default
    /// implementation does nothing, which suits peers that have no connections.
    /// </summary>
    void IDisposable.Dispose()
    {
    }
}
