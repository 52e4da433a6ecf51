using System.Runtime.InteropServices;
using System.Text.Json.Serialization;
using Pinyon.Store;

namespace Pinyon.Monitoring;

/// <summary>
/// The statistics of one group on this node. Counters are totals since the node started, and are modeled on those of
/// the Go library groupcache.
/// </summary>
[StructLayout(LayoutKind.Auto)]
public readonly record struct GroupStatistics
{
    /// <summary>The number of keys that were requested from this node, by local callers and by other members.</summary>
    public long Gets { get; init; }

    /// <summary>
    /// The number of key lookups that were served from this node's memory, including cached "not found" results,
    /// but not <see cref="StaleAnswers"/>.
    /// </summary>
    public long Hits { get; init; }

    /// <summary>The number of key lookups that this node answered with an expired value.</summary>
    public long StaleAnswers { get; init; }

    /// <summary>
    /// The number of keys that this node was asked to load, before concurrent requests for one key are merged.
    /// </summary>
    public long Loads { get; init; }

    /// <summary>
    /// The number of loads that were actually started, after concurrent requests for one key were merged.
    /// </summary>
    public long LoadsDeduplicated { get; init; }

    /// <summary>The number of loads on this node that succeeded, with either a value or "not found".</summary>
    public long LocalLoads { get; init; }

    /// <summary>The number of loads on this node that failed or timed out.</summary>
    public long LocalLoadErrors { get; init; }

    /// <summary>The number of keys that this node successfully read from other members.</summary>
    public long PeerLoads { get; init; }

    /// <summary>
    /// The number of keys that this node failed to read from another member, because the request or the load failed.
    /// </summary>
    public long PeerErrors { get; init; }

    /// <summary>
    /// The number of keys for which an operation of a caller on this node failed, because the cache was unreachable,
    /// overloaded or too slow, or because the key's load failed. It excludes values that the cache rejects.
    /// </summary>
    public long Failures { get; init; }

    /// <summary>The number of keys that other members requested from this node.</summary>
    public long ServerRequests { get; init; }

    /// <summary>
    /// The number of recent tag removals that this node remembers, in order to invalidate older entries with those
    /// tags. Each record (watermark) takes 64 bytes and is retained for ten minutes, or for less if there are many.
    /// </summary>
    [JsonInclude]
    internal long TagWatermarks { get; init; }

    /// <summary>
    /// The number of records of tag removals (watermarks) that were merged into one because their table was full. The
    /// merged record applies to all tags, so it also invalidates older entries whose tags were never removed.
    /// </summary>
    [JsonInclude]
    internal long TagWatermarksMerged { get; init; }

    /// <summary>
    /// The number of recently removed key prefixes that this node remembers, in order to invalidate older entries with
    /// those prefixes. Each record (watermark) is retained for ten minutes, or for less if there are many.
    /// </summary>
    [JsonInclude]
    internal long PrefixWatermarks { get; init; }

    /// <summary>
    /// The number of records of removed key prefixes (watermarks) that were merged because their table was full. A
    /// merged record has a shorter prefix, so it also invalidates older entries that were never removed.
    /// </summary>
    [JsonInclude]
    internal long PrefixWatermarksMerged { get; init; }

    /// <summary>
    /// The estimated number of entries in a hash slot that holds a tenth or more of the group's entries on this node,
    /// or 0 if there is no such slot. The usual cause is a hash tag that many keys share
    /// (<see cref="GroupOptions.UseHashTags"/>).
    /// </summary>
    [JsonInclude]
    internal long OversizedSlotEntries { get; init; }

    /// <summary>The statistics of the group's local store, such as entry count, memory usage and evictions.</summary>
    [JsonInclude]
    internal StoreStatistics Store { get; init; }

    /// <summary>
    /// The group's near-cache statistics. They cover the entries that this node caches for other owners, and other
    /// members' caching of this node's entries.
    /// </summary>
    public NearCacheStatistics NearCache { get; init; }

    /// <summary>The outcomes, bytes and duration of the loader's calls.</summary>
    public LoaderStatistics Loader { get; init; }

    /// <summary>The group's replication statistics.</summary>
    public ReplicaStatistics Replicas { get; init; }

    /// <summary>
    /// The memory that the group is guaranteed on this node, in bytes. It covers entries, the near cache and
    /// bookkeeping. <see cref="UsedBytes"/> is higher while the group borrows memory that other groups do not use.
    /// </summary>
    public long BudgetBytes { get; init; }

    /// <summary>
    /// The limit on <see cref="UnevictableBytes"/>: three quarters of <see cref="BudgetBytes"/>, or 0 if the group may
    /// evict all entries (<see cref="GroupOptions.EvictionScope"/>).
    /// </summary>
    public long MaxUnevictableBytes { get; init; }

    /// <summary>
    /// The number of entries that other members replicated or migrated to this node, and that were too large for it,
    /// or were unevictable and found no space.
    /// </summary>
    [JsonInclude]
    internal long UnstoredCopies { get; init; }

    // The following properties are excluded from JSON, because they repeat values that the Store property already has.

    /// <summary>The number of entries that this node stores for the group, excluding near-cache entries.</summary>
    [JsonIgnore]
    public long Entries => Store.Entries;

    /// <summary>The memory used by <see cref="Entries"/>, including keys and bookkeeping, in bytes.</summary>
    [JsonIgnore]
    public long UsedBytes => Store.Bytes;

    /// <summary>The number of entries that this node has evicted to free memory for other entries.</summary>
    [JsonIgnore]
    public long Evictions => Store.Evicted;

    /// <summary>The part of <see cref="UsedBytes"/> that is used by entries that may not be evicted.</summary>
    [JsonIgnore]
    public long UnevictableBytes => Store.UnevictableBytes;

    /// <summary>
    /// The number of writes and replicated writes that were rejected because unevictable entries left no space.
    /// </summary>
    [JsonIgnore]
    public long OutOfMemoryWrites => Store.OutOfMemoryWrites;
}
