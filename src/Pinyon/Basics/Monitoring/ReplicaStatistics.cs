using System.Runtime.InteropServices;

namespace Pinyon.Monitoring;

/// <summary>
/// The replication statistics of one group since this node started. See <see cref="GroupOptions.ReplicaCount"/>.
/// </summary>
[StructLayout(LayoutKind.Auto)]
public readonly record struct ReplicaStatistics
{
    /// <summary>
    /// The number of this node's entries and removals that replicas have accepted, counted once per replica.
    /// </summary>
    public long Replicated { get; init; }

    /// <summary>
    /// The number of entries and removals that a replica missed, because the replica was unreachable, did not reply
    /// within a second, or had no free space.
    /// </summary>
    public long Skipped { get; init; }

    /// <summary>
    /// The number of keys that this node read from a fallback node because the owner was unreachable.
    /// </summary>
    public long FallbackReads { get; init; }
}
