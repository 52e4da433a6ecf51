using System.Runtime.InteropServices;

namespace Pinyon.Monitoring;

/// <summary>The near-cache statistics of one group on this node. Counters are totals since the node started.</summary>
[StructLayout(LayoutKind.Auto)]
public readonly record struct NearCacheStatistics
{
    /// <summary>The number of other members' entries that are currently in this node's near cache.</summary>
    public long Entries { get; init; }

    /// <summary>The memory used by near-cache entries, in bytes.</summary>
    public long Bytes { get; init; }

    /// <summary>
    /// The number of near-cache lookups. A read consults the near cache only while this node holds a read lease from
    /// the key's owner.
    /// </summary>
    public long Gets { get; init; }

    /// <summary>The number of reads that the near cache served without a request to the key's owner.</summary>
    public long Hits { get; init; }

    /// <summary>The number of near-cache entries that were evicted to free space.</summary>
    public long Evicted { get; init; }

    /// <summary>
    /// The number of times that this node, as a key's owner, allowed another member to put the entry in its near cache.
    /// </summary>
    public long Granted { get; init; }

    /// <summary>
    /// The number of copies that this node, as a key's owner, refused because it had no memory for tracking them.
    /// </summary>
    public long Refused { get; init; }

    /// <summary>
    /// The number of near-cache invalidation messages that this node sent as an owner, counted once per lease holder.
    /// </summary>
    public long Invalidations { get; init; }
}
