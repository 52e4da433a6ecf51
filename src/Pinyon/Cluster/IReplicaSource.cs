using Pinyon.Routing;

namespace Pinyon.Cluster;

/// <summary>A group whose loaded entries wait in replica queues until they are sent.</summary>
internal interface IReplicaSource
{
    /// <summary>Sends entries to a member. Does not throw.</summary>
    Task SendAsync(MemberLink replica, IReadOnlyList<ReplicaWrite> writes);

    /// <summary>Sends what a member has missed. Does not throw.</summary>
    /// <returns>What it still misses.</returns>
    Task<IReadOnlyList<ReplicaWrite>> CatchUpAsync(MemberLink replica, IReadOnlyList<ReplicaWrite> writes);

    /// <summary>Sends writes that are for a slot's holder to its present owner: their member is gone.</summary>
    void Redirect(IReadOnlyList<ReplicaWrite> writes);

    /// <summary>The same for all entries of some slots, from a version on.</summary>
    void Redirect(SlotSet slots, ulong since);

    /// <summary>Counts what a member has not taken, and sends it again until it has.</summary>
    void Miss(MemberLink replica, IReadOnlyList<ReplicaWrite> missed);
}
