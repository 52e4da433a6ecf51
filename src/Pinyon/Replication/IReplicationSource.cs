namespace Pinyon.Replication;

/// <summary>
/// Sends one group's entries on behalf of a <see cref="ReplicationStream"/>. The stream holds only keys, and the source
/// reads their current state when it sends them.
/// </summary>
internal interface IReplicationSource
{
    /// <summary>Sends a member the state of some keys, unless the member no longer needs them.</summary>
    /// <returns>The writes that the member did not accept or answer, which must be retried.</returns>
    Task<IReadOnlyList<ReplicaWrite>> SendAsync(string member, IReadOnlyList<ReplicaWrite> writes);
}
