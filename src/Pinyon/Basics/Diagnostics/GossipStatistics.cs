using System.Runtime.InteropServices;

namespace Pinyon.Diagnostics;

/// <summary>
/// A node's gossip counters since it started. All values are zero if the node uses another membership provider.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct GossipStatistics
{
    /// <summary>
    /// The number of times that this node suspected a member because it replied to neither direct nor indirect pings.
    /// </summary>
    public long Suspicions { get; init; }

    /// <summary>The number of times that this node refuted a rumor that it was suspect or dead.</summary>
    public long Refutations { get; init; }

    /// <summary>The number of times that a member that this node considered dead turned out to be alive.</summary>
    public long FalseDeaths { get; init; }

    /// <summary>The number of changes to this node's member table, such as joins, suspicions and deaths.</summary>
    public long Changes { get; init; }

    /// <summary>
    /// The number of gossip messages that were dropped or partly ignored because they were malformed, came from another
    /// protocol version, or had timestamps too far in the future.
    /// </summary>
    public long Dropped { get; init; }

    /// <summary>
    /// The factor by which this node multiplies its probe timeouts, from 1 (healthy) to 8. It rises when this node
    /// itself appears to be slow or cut off.
    /// </summary>
    public int LocalHealthMultiplier { get; init; }
}
