using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Pinyon.Store.Entries;
using Pinyon.Store.Expiration;
using Pinyon.Store.Index;
using Pinyon.Store.Pages;
using Pinyon.Store.Tracking;

namespace Pinyon.Store.Budget;

/// <summary>The limits of one shard, and the sizes that are derived from its memory budget.</summary>
/// <param name="BudgetBytes">
/// The shard's total memory budget, in bytes. For a shard with a <see cref="Pool"/>, the size that it is planned for.
/// </param>
/// <param name="MaxValueBytes">The maximum length of a value, in bytes. A value must also fit in the budget.</param>
/// <param name="MaxEntries">The maximum number of entries in the shard, or 0 for as many as fit.</param>
/// <param name="ShardBits">The number of top bits of a key's hash that select the shard.</param>
/// <param name="Eviction">The shard's eviction policy.</param>
/// <param name="WatermarkBytes">
/// The shard's share of the memory that the store's tombstone watermarks use, in bytes. These are the version
/// thresholds that replace dropped tombstones.
/// </param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ShardLimits(
    long BudgetBytes,
    int MaxValueBytes,
    long MaxEntries,
    int ShardBits,
    EvictionPolicyKind Eviction = EvictionPolicyKind.Lru,
    long WatermarkBytes = 0)
{
    /// <summary>
    /// The smallest page size of the slab allocator, in bytes. Small shards use this size, and larger shards use up to
    /// <see cref="MaxPageBytes"/>.
    /// </summary>
    public const int MinPageBytes = 4 << 10;
    public const int MaxPageBytes = 64 << 10;

    /// <summary>
    /// The maximum total budget of the shards that share one <see cref="PageRegion"/>, in bytes: slightly less than the
    /// 16 GiB that 32-bit references can address.
    /// </summary>
    public const long MaxRegionBytes = 15L << 30;

    private const int TombstoneBudgetDivisor = 64;
    private const int MinEntryBytes = 24;
    private const int SmallEntryBytes = 64;
    private const int TargetPageCount = 2048;
    private const int TypicalEntryBytes = 512;
    // Estimated size of the shard's managed objects and the first page of its index directory.
    private const int ObjectBytes = 8 << 10;

    /// <summary>
    /// Write options that give an entry every optional header section. Used to compute the largest size that an entry
    /// with a given key and value can have.
    /// </summary>
    public static WriteOptions AllSections => new(Version: 1, Flags: 1, ExpiresAt: 1, TimeToIdle: 1);

    /// <summary>The pool from which the shard gets its pages, or null if the shard has a fixed budget.</summary>
    public PoolLimits? Pool { get; init; }

    public int PageBytes => Pool?.Account.Pool.Region.PageBytes ?? (int)Math.Clamp(
        (long)BitOperations.RoundUpToPowerOf2((ulong)(BudgetBytes / TargetPageCount)), MinPageBytes, MaxPageBytes);

    /// <summary>The shard's fixed memory overhead in bytes, which it uses even when it has no entries.</summary>
    public long FixedBytes =>
        ObjectBytes + WatermarkBytes + TimerWheel.Bytes + ReadBuffer.Bytes + HotKeySketch.Bytes + PageStateBytes;

    /// <summary>The maximum memory that the shard's tombstones may use in total, in bytes.</summary>
    public long MaxTombstoneBytes => BudgetBytes / TombstoneBudgetDivisor;

    /// <summary>
    /// The estimated number of entries in the shard, which sets the initial size of the eviction policy's tables. The
    /// tables can grow within the budget.
    /// </summary>
    public long ExpectedEntries =>
        MaxEntries > 0
            ? Math.Min(MaxEntries, BudgetBytes / SmallEntryBytes)
            : Math.Max(1, BudgetBytes / TypicalEntryBytes);

    public int PageCount => (int)((BudgetBytes - FixedBytes) / PageBytes);

    /// <summary>
    /// The address space to reserve for the directory of the shard's hash index, in bytes. The size covers the worst
    /// case: a shard that is full of the smallest possible entries, with unevenly distributed hashes.
    /// </summary>
    public long DirectoryBytes => Math.Max(
        MinPageBytes,
        (long)BitOperations.RoundUpToPowerOf2((ulong)(MaxBytes / MinEntryBytes / (BucketGroup.MaxEntries / 2)))
            * sizeof(ulong) * 8);

    // The highest memory usage that the shard can reach, in bytes.
    private long MaxBytes => Pool is null ? BudgetBytes : Math.Max(BudgetBytes, (long)Pool.MaxPages * PageBytes);

    // The bookkeeping of the shard's pages, in bytes. A pool pays for that bookkeeping itself.
    private long PageStateBytes => Pool is null ? BudgetBytes / PageBytes * Unsafe.SizeOf<PageState>() : 0;

    /// <summary>
    /// Returns whether an entry with the given key and value lengths would fit in the shard if the shard were empty.
    /// </summary>
    public bool CanHold(int keyLength, int valueLength)
    {
        if (FixedBytes >= BudgetBytes) return false;
        var classes = new SizeClasses(PageBytes, PageCount);
        return EntryShape.Create(keyLength, valueLength, AllSections, classes)
            .PlanBlocks(classes)
            .FitsInEmptyShard(PageCount);
    }
}
