using Pinyon.Store.Budget;
using Pinyon.Store.Eviction;
using Pinyon.Store.Removals;

namespace Pinyon.Store.Shards;

/// <summary>
/// The state that all shards of a store share: the version thresholds that replace dropped tombstones, midpoint LRU
/// settings, and the quotas for uncommitted entries and pinned values.
/// </summary>
/// <param name="options">The store's options.</param>
/// <param name="share">The store's share of a shared budget, or null if the store has its own budget.</param>
internal sealed class SharedShardState(StoreOptions options, BudgetShare? share = null)
{
    private const int QuotaDivisor = 8;

    public TombstoneWatermarks Watermarks { get; } = new(options);

    /// <summary>Called for every entry that expires or is evicted, or null.</summary>
    public EntryDroppedHandler? EntryDropped { get; set; }

    /// <summary>
    /// Receives the key hash and expiration time of an expired entry, and returns whether a caller with an earlier
    /// time is still using the entry. Reads and the timer wheel then leave the entry in the store.
    /// </summary>
    public Func<ulong, long, bool> RetainsExpired { get; set; } = static (_, _) => false;

    /// <summary>
    /// Receives a key, and returns whether a client's write may add unevictable memory to it. Otherwise the write fails
    /// as out of memory. The caller may hold a shard's lock.
    /// </summary>
    public Func<ReadOnlySpan<byte>, bool> MayGrow { get; set; } = static _ => true;

    public MidpointSettings Midpoint { get; } = new()
    {
        OldPercent = options.MidpointOldPercent,
        PromotionMilliseconds = (int)options.MidpointOldTime.TotalMilliseconds,
    };

    /// <summary>The store-wide memory quota for uncommitted entries: one eighth of the budget.</summary>
    public ByteQuota UncommittedQuota { get; } = new(options.BudgetBytes / QuotaDivisor);

    /// <summary>
    /// The store-wide memory quota for pinned values, including values whose entries were already removed: one eighth
    /// of the budget.
    /// </summary>
    public ByteQuota PinQuota { get; } = new(options.BudgetBytes / QuotaDivisor);

    /// <inheritdoc cref="StoreOptions.MaxOversizedValueBytes"/>
    public int MaxOversizedValueBytes { get; } = options.MaxOversizedValueBytes;

    public EvictionScope EvictionScope { get; } = options.EvictionScope;

    /// <summary>The memory quota for the entries outside <see cref="EvictionScope"/>.</summary>
    public UnevictableQuota UnevictableQuota { get; } =
        share?.UnevictableQuota ?? new UnevictableQuota { BudgetBytes = options.BudgetBytes };
}
