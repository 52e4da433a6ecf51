using Pinyon.Replication;

namespace Pinyon.FrontEnds;

/// <summary>Counts the replicas that have a group's acknowledged writes.</summary>
/// <remarks>Implemented by <see cref="ReplicaConfirmer"/>.</remarks>
internal interface IReplicaConfirmer
{
    /// <summary>Asks all members how many replicas have the writes that they have acknowledged.</summary>
    /// <param name="group">The group's name.</param>
    /// <param name="since">The timestamp before the first write that matters to the caller.</param>
    /// <returns>The number of replicas, or null if a write may have been lost, so that a retry is futile.</returns>
    Task<int?> CountAsync(string group, long since);
}
