using System.Numerics;
using Pinyon.Store.Budget;
using Pinyon.Store.Pages;

namespace Pinyon.Store.Shards;

/// <summary>
/// Chooses the number of shards for a store, divides the store's limits among them, and creates the shards.
/// </summary>
internal static class ShardPlanner
{
    private const int ShardsPerCore = 4;

    // The minimum memory budget of a shard. A smaller shard would have too few entries for good eviction decisions, and
    // too few memory pages to give each block size its own page.
    private const long MinShardBytes = 4 << 20;
    private const long MinShardEntries = 4000;

    // The minimum number of pages of a shard in a shared budget, whose page size does not adapt to the shard's size.
    private const int MinPooledShardPages = 256;

    // A shard in a shared budget can grow to twice the size that it has when its store fills the whole budget evenly.
    // The limit bounds the address space that the shard's index reserves.
    private const int MaxPooledShardGrowth = 2;

    // A shard can also grow by three oversized values: one that is being sent, the current one, and a growing copy.
    private const int OversizedValuesPerShard = 3;

    /// <summary>
    /// Returns the number of shards for a store: a power of two, up to four per core, and low enough that each shard
    /// can hold the largest allowed entry.
    /// </summary>
    public static int GetShardCount(StoreOptions options, int cores)
    {
        long maxBySize = options.BudgetBytes / MinShardBytes;
        if (options.MaxEntries > 0) maxBySize = Math.Min(maxBySize, options.MaxEntries / MinShardEntries);
        long targetCount = Math.Clamp(maxBySize, 1, ShardsPerCore * (long)cores);
        int count = 1 << BitOperations.Log2((ulong)targetCount);
        while (count > 1 && !GetLimits(options, count).CanHold(EntryKey.MaxLength, options.MaxValueBytes)) count /= 2;
        while (options.BudgetBytes / count > ShardLimits.MaxRegionBytes) count *= 2;
        return count;
    }

    /// <summary>
    /// Returns the number of shards for a store in a shared budget. The store gets at least one shard in each pool.
    /// </summary>
    public static int GetShardCount(StoreOptions options, int cores, BudgetShare share)
    {
        long pages = options.BudgetBytes / share.Accounts[0].Pool.Region.PageBytes;
        int count = GetShardCount(options, cores);
        while (count > 1 && pages / count < MinPooledShardPages) count /= 2;
        return Math.Max(count, share.Accounts.Count);
    }

    /// <summary>Creates the shards of a store in a shared budget.</summary>
    /// <param name="options">The store's options.</param>
    /// <param name="count">The number of shards.</param>
    /// <param name="shared">The state that all shards of the store share.</param>
    /// <param name="share">The share to which the shards' pages are charged.</param>
    /// <param name="fraction">The store's fraction of the share's guarantee.</param>
    public static Shard[] CreateShards(
        StoreOptions options, int count, SharedShardState shared, BudgetShare share, double fraction)
    {
        int shardsPerPool = Math.Max(count / share.Accounts.Count, 1);
        var shards = new Shard[count];
        for (int i = 0; i < count; i++)
        {
            PoolAccount account = share.Accounts[i % share.Accounts.Count];
            PagePool pool = account.Pool;
            int oversizedPages = OversizedValuesPerShard * (options.MaxOversizedValueBytes / pool.Region.PageBytes);
            int ordinaryPages = MaxPooledShardGrowth * pool.PageCount / shardsPerPool;
            int maxPages = Math.Min(pool.PageCount, ordinaryPages + oversizedPages);
            var poolLimits = new PoolLimits(account, fraction / shardsPerPool, maxPages);
            ShardLimits limits = GetLimits(options, count, i) with { Pool = poolLimits };
            shards[i] = new Shard(in limits, pool.Region, pool.AcquireOwnerId(), shared);
        }

        return shards;
    }

    /// <summary>Creates a store's shards and the page regions that they share.</summary>
    public static Shard[] CreateShards(StoreOptions options, int count, SharedShardState shared)
    {
        ShardLimits limits = GetLimits(options, count);
        int shardsPerRegion = (int)Math.Clamp(ShardLimits.MaxRegionBytes / limits.BudgetBytes, 1, count);
        var shards = new Shard[count];
        PageRegion? region = null;
        for (int i = 0; i < count; i++)
        {
            int shardsInRegion = Math.Min(shardsPerRegion, count - i);
            if (i % shardsPerRegion == 0) region = new PageRegion(shardsInRegion * limits.PageCount, limits.PageBytes);
            ShardLimits shardLimits = GetLimits(options, count, i);
            shards[i] = new Shard(in shardLimits, region!, ownerId: (short)(1 + (i % shardsPerRegion)), shared);
        }

        return shards;
    }

    /// <summary>
    /// Returns the limits of each shard in a store with <paramref name="count"/> shards. The entry limit is rounded
    /// down, so that the sum does not exceed the store's limit.
    /// </summary>
    public static ShardLimits GetLimits(StoreOptions options, int count) => new(
        // Cap a shard's memory budget at the size of one page region, the most that a shard can address. The cap
        // matters when a large budget is divided among few shards because MaxEntries is low.
        Math.Min(options.BudgetBytes / count, ShardLimits.MaxRegionBytes),
        options.MaxValueBytes,
        options.MaxEntries / count,
        BitOperations.Log2((uint)count),
        options.Eviction,
        ((long)options.WatermarkCount * sizeof(ulong) + count - 1) / count);

    // Returns the limits of one shard. If MaxEntries does not divide evenly among the shards, each of the first shards
    // may hold one more entry.
    private static ShardLimits GetLimits(StoreOptions options, int count, int index)
    {
        ShardLimits limits = GetLimits(options, count);
        return index < options.MaxEntries % count ? limits with { MaxEntries = limits.MaxEntries + 1 } : limits;
    }
}
