namespace Pinyon.Store.Budget;

/// <summary>The terms under which a shard gets its pages from a <see cref="PagePool"/>.</summary>
/// <param name="Account">The account to which the shard's pages are charged.</param>
/// <param name="Weight">The shard's fraction of the account's guarantee, above 0 and at most 1.</param>
/// <param name="MaxPages">The highest number of pages that the shard may hold.</param>
internal sealed record PoolLimits(PoolAccount Account, double Weight, int MaxPages);
