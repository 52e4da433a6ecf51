using Pinyon.Store.Budget;
using Pinyon.Store.Eviction;
using Pinyon.Store.Removals;

namespace Pinyon.Store.Shards;

/// <summary>
/// The state that all shards of a store share: tombstone watermarks, midpoint LRU settings, and the quotas for
/// uncommitted entries and pinned values.
/// </summary>
internal sealed class SharedParts(StoreOptions options)
{
    private const int LargeShare = 8;

    public Floors Floors { get; } = new(options);

    public MidpointSettings Midpoint { get; } = new()
    {
        OldPercent = options.MidpointOldPercent,
        PromotionMilliseconds = (int)options.MidpointOldTime.TotalMilliseconds,
    };

    /// <summary>The store-wide memory quota for uncommitted entries: one eighth of the budget.</summary>
    public Allowance Drafts { get; } = new(options.BudgetBytes / LargeShare);

    /// <summary>
    /// The store-wide memory quota for pinned values, including values whose entries were already removed: one eighth
    /// of the budget.
    /// </summary>
    public Allowance Pins { get; } = new(options.BudgetBytes / LargeShare);
}
