using Pinyon.Store.Entries;
using Pinyon.Store.Eviction;

namespace Pinyon.Store;

/// <summary>
/// The size limits and eviction settings of an <see cref="EntryStore"/>. <see cref="Validate"/> reports all invalid
/// settings at once.
/// </summary>
internal sealed record StoreOptions
{
    /// <summary>
    /// The minimum memory budget of a store: 64 KiB. With less, fixed overhead would use more memory than the entries.
    /// </summary>
    public const long MinBudgetBytes = 64 << 10;

    /// <summary>The maximum length of an ordinary value in any store: 64 MiB.</summary>
    public const int MaxValueBytesLimit = EntryLayout.MaxOrdinaryValueLength;

    /// <summary>The maximum length of an oversized value in any store: 512 MiB.</summary>
    public const int MaxOversizedValueBytesLimit = EntryLayout.MaxValueLength;

    /// <summary>
    /// The maximum memory for keys, values and all bookkeeping, in bytes. Must be at least
    /// <see cref="MinBudgetBytes"/>. A higher budget retains more entries but leaves less memory for the rest of the
    /// process. For a store in a <see cref="SharedBudget"/>, this is the expected guarantee, for which the store's
    /// shards and tables are sized.
    /// </summary>
    public required long BudgetBytes { get; init; }

    /// <summary>
    /// The maximum length of a value, in bytes, from 1 to <see cref="MaxValueBytesLimit"/> (the default). A value
    /// within this limit is still rejected if it cannot fit in an empty store.
    /// </summary>
    /// <remarks>
    /// Every shard must be large enough for the largest value. A lower limit therefore allows more and smaller shards,
    /// and thus more concurrent writers.
    /// </remarks>
    public int MaxValueBytes { get; init; } = MaxValueBytesLimit;

    /// <summary>
    /// The maximum length of an oversized value, up to <see cref="MaxOversizedValueBytesLimit"/>, or 0 (the default) to
    /// allow none. Such a value exceeds <see cref="MaxValueBytesLimit"/>, and only <see cref="EntryStore.BeginWrite"/>
    /// accepts it. Shards are not sized for it, but borrow the pages from their <see cref="SharedBudget"/>.
    /// </summary>
    public int MaxOversizedValueBytes { get; init; }

    /// <summary>
    /// The maximum number of entries, or 0 (the default) for as many as fit in the memory budget. The limit is never
    /// exceeded, even during a write. Each shard gets an equal share of the limit and evicts when its share is full, so
    /// eviction may start slightly before the store reaches the limit. A low limit may leave memory unused.
    /// </summary>
    public long MaxEntries { get; init; }

    /// <summary>
    /// The policy that selects the entries to evict when the store is full. The default, W-TinyLFU, has the best hit
    /// rate and costs 1.6 bytes per entry and a few nanoseconds per operation. LRU is the simplest, and never evicts
    /// the most recently written entry first.
    /// </summary>
    public EvictionPolicyKind Eviction { get; init; } = EvictionPolicyKind.WTinyLfu;

    /// <summary>
    /// The entries that may be evicted. The default is all. The other entries may use three quarters of the budget, or
    /// of the store's share of a <see cref="SharedBudget"/>.
    /// </summary>
    public EvictionScope EvictionScope { get; init; }

    /// <summary>
    /// For <see cref="EvictionPolicyKind.MidpointLru"/>, the percentage of the LRU list that forms the old sublist,
    /// where new entries start: 5 to 95, default 37. A higher value gives new entries more time to be read again, but
    /// leaves less space for entries that were already read again.
    /// </summary>
    public int MidpointOldPercent { get; init; } = MidpointSettings.DefaultOldPercent;

    /// <summary>
    /// For <see cref="EvictionPolicyKind.MidpointLru"/>, the minimum age at which a hit promotes an entry from the old
    /// sublist to the young sublist: zero to one day, default 1 second. A higher value resists scans that read each key
    /// twice, but does not promote entries that are hot only briefly.
    /// </summary>
    public TimeSpan MidpointOldTime { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The number of tombstone watermarks (version thresholds that replace dropped tombstones) among which the keys are
    /// divided. The default is one watermark for all keys.
    /// </summary>
    /// <remarks>
    /// When the store drops a tombstone (the record of a removal) for lack of space, it raises the key's watermark to
    /// the tombstone's version. Writes under <see cref="Condition.IfNewer"/> at or below that version are then rejected
    /// for all absent keys that share the watermark. With more watermarks, fewer unrelated keys are affected. Each
    /// watermark uses 8 bytes, and together they may use at most a quarter of the memory budget.
    /// </remarks>
    public int WatermarkCount { get; init; } = 1;

    /// <summary>
    /// A function that maps a key to the index of its tombstone watermark (the version at or below which late writes
    /// are rejected), from 0 to <see cref="WatermarkCount"/> − 1. Required only if there are several watermarks. The
    /// function is called while a lock is held, so it must depend only on the key's bytes, not throw, and not call the
    /// store.
    /// </summary>
    public Func<ReadOnlySpan<byte>, int>? WatermarkSelector { get; init; }

    /// <summary>Validates the options.</summary>
    /// <returns>
    /// One message for each validation error, starting with the option's name. The list is empty if the options are
    /// valid.
    /// </returns>
    public IReadOnlyList<string> Validate()
    {
        List<string> errors = [];
        if (BudgetBytes < MinBudgetBytes)
        {
            errors.Add($"{nameof(BudgetBytes)} must be at least {MinBudgetBytes}, but is {BudgetBytes}.");
        }

        if (MaxValueBytes is < 1 or > MaxValueBytesLimit)
        {
            errors.Add($"{nameof(MaxValueBytes)} must be 1 to {MaxValueBytesLimit}, but is {MaxValueBytes}.");
        }

        if (!Enum.IsDefined(Eviction)) errors.Add($"{nameof(Eviction)} is not a known policy: {(int)Eviction}.");

        if (MaxEntries < 0) errors.Add($"{nameof(MaxEntries)} must not be negative, but is {MaxEntries}.");

        if (MidpointOldPercent is < 5 or > 95)
        {
            errors.Add($"{nameof(MidpointOldPercent)} must be 5 to 95, but is {MidpointOldPercent}.");
        }

        if (MidpointOldTime < TimeSpan.Zero || MidpointOldTime > TimeSpan.FromDays(1))
        {
            errors.Add($"{nameof(MidpointOldTime)} must be between zero and one day, but is {MidpointOldTime}.");
        }

        long maxCount = Math.Max(BudgetBytes, MinBudgetBytes) / sizeof(ulong) / 4;
        if (WatermarkCount < 1 || WatermarkCount > maxCount)
        {
            errors.Add($"{nameof(WatermarkCount)} must be 1 to {maxCount} for this budget, but is {WatermarkCount}.");
        }

        if (WatermarkCount > 1 && WatermarkSelector is null)
        {
            errors.Add(
                $"{nameof(WatermarkSelector)} is required when there are {WatermarkCount} tombstone watermarks.");
        }

        return errors;
    }
}
