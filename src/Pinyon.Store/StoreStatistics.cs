using System.Runtime.InteropServices;

namespace Pinyon.Store;

/// <summary>
/// A store's current size, and cumulative counts of its operations since it was created. The cumulative counts never
/// decrease.
/// </summary>
/// <remarks>
/// Every written entry is either still stored or was removed for one of four reasons: <c>Entries = Writes − Replaced −
/// Removed − Expired − Evicted</c>. An expired entry counts as stored until an operation encounters it or
/// <see cref="EntryStore.RemoveExpired"/> removes it.
/// </remarks>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct StoreStatistics
{
    /// <summary>The number of entries that are currently stored.</summary>
    public long Entries { get; init; }

    /// <summary>The part of <see cref="Entries"/> that has a time to live or a time to idle.</summary>
    public long ExpiringEntries { get; init; }

    /// <summary>
    /// The memory that is currently charged to the budget for keys, values and bookkeeping, in bytes.
    /// </summary>
    public long Bytes { get; init; }

    /// <summary>The total number of reads: hits plus misses.</summary>
    public long Gets => Hits + Misses;

    /// <summary>The number of reads that found an entry.</summary>
    public long Hits { get; init; }

    /// <summary>The number of reads that found no entry.</summary>
    public long Misses { get; init; }

    /// <summary>The number of successful writes.</summary>
    public long Writes { get; init; }

    /// <summary>The number of entries that were overwritten by a later write.</summary>
    public long Replaced { get; init; }

    /// <summary>The number of entries that callers removed explicitly.</summary>
    public long Removed { get; init; }

    /// <summary>The number of entries that were removed because they had expired.</summary>
    public long Expired { get; init; }

    /// <summary>The number of entries that were evicted to free space for other entries.</summary>
    public long Evicted { get; init; }

    /// <summary>The number of writes that were rejected because the value was too large to fit.</summary>
    public long Rejected { get; init; }

    /// <summary>The number of writes that ended with <see cref="WriteStatus.OutOfMemory"/>.</summary>
    public long OutOfMemoryWrites { get; init; }

    /// <summary>The part of <see cref="Bytes"/> that is used by entries that may not be evicted.</summary>
    public long UnevictableBytes { get; init; }

    /// <summary>
    /// The number of tombstones that are currently stored. Tombstones count toward <see cref="Bytes"/> but not toward
    /// <see cref="Entries"/>.
    /// </summary>
    public long Tombstones { get; init; }

    /// <summary>
    /// The number of tombstones (records of removed keys) that were dropped before they expired, for lack of space. The
    /// store raised a tombstone watermark for each of them, so that older writes are still rejected.
    /// </summary>
    public long TombstonesDroppedEarly { get; init; }

    /// <summary>
    /// The part of <see cref="Bytes"/> that is used by values that callers hold outside the store's index: values that
    /// are still being written, and removed values that a reader still has pinned.
    /// </summary>
    public long HeldBytes { get; init; }

    /// <summary>
    /// With <see cref="EvictionPolicyKind.MidpointLru"/>, the number of hits that promoted an entry from the old
    /// sublist to the front of the young sublist.
    /// </summary>
    /// <remarks>
    /// Reads are lock-free, so the policy sees hits with a delay, and under load sees only a sample of them.
    /// </remarks>
    public long MadeYoung { get; init; }

    /// <summary>
    /// With <see cref="EvictionPolicyKind.MidpointLru"/>, the number of hits that did not promote an entry from the old
    /// sublist because the entry was added too recently.
    /// </summary>
    public long NotMadeYoung { get; init; }
}
