using Pinyon.Routing;

namespace Pinyon.Cluster;

/// <summary>
/// Sends one group's entries to other members on behalf of a <see cref="ReplicationQueue"/> or
/// <see cref="HintQueue"/>. Those queues hold only keys; the source reads the values when it sends them.
/// </summary>
internal interface IReplicationSource
{
    /// <summary>
    /// Replicates the entries of <paramref name="writes"/> to a member. Does not throw; writes that fail are added to
    /// the member's <see cref="HintQueue"/> to be retried.
    /// </summary>
    Task SendAsync(MemberLink replica, IReadOnlyList<ReplicaWrite> writes);

    /// <summary>Sends a member the writes that it missed earlier (hints). Does not throw.</summary>
    /// <returns>The writes that the member did not accept, which must be retried.</returns>
    Task<IReadOnlyList<ReplicaWrite>> SendHintsAsync(MemberLink replica, IReadOnlyList<ReplicaWrite> writes);

    /// <summary>
    /// Queues writes for the current owners of their keys. This node accepted the writes on behalf of an unreachable
    /// owner, which has since left the cluster.
    /// </summary>
    void Redirect(IReadOnlyList<ReplicaWrite> writes);

    /// <summary>
    /// Schedules sending the entries in <paramref name="slots"/> to the slots' current owners, because the member that
    /// was due to receive them has left the cluster. Only entries with a version of at least
    /// <paramref name="minVersion"/> are sent.
    /// </summary>
    void Redirect(SlotSet slots, ulong minVersion);

    /// <summary>
    /// Counts writes that a replica did not accept, and queues them as hints, which are retried until the replica
    /// accepts them.
    /// </summary>
    void QueueHints(MemberLink replica, IReadOnlyList<ReplicaWrite> missed);
}
