using System.Text;
using Pinyon.Analysis;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Operations;

/// <summary>Creates and sizes the <see cref="EntryStore"/> of a group.</summary>
internal static class GroupStoreFactory
{
    /// <summary>
    /// The bytes of memory budget for which the store gets one tombstone watermark, an 8-byte version that stands in
    /// for evicted tombstones. With a budget of 64 MB or more, every hash slot has its own.
    /// </summary>
    private const long BytesPerWatermark = 4096;

    /// <summary>The records of removals (invalidation watermarks) may use 1/64 of the group's memory.</summary>
    private const int WatermarkMemoryDivisor = 64;

    /// <summary>
    /// Returns the part of a memory budget that is reserved for tag watermarks and the analysis. These tables are
    /// outside the store, so they neither borrow nor lend memory.
    /// </summary>
    public static long GetTableBytes(long budget) =>
        (budget / WatermarkMemoryDivisor) + (budget / KeyHistory.MemoryDivisor);

    /// <summary>Returns the memory for the watermarks of a group with the given budget.</summary>
    public static long GetWatermarkBytes(long budget, MemoryPlan plan) =>
        (budget / WatermarkMemoryDivisor) + plan.WatermarkBytes;

    /// <summary>Creates the store for a group's entries.</summary>
    /// <param name="options">The group's options, which select the eviction policy and the entry limit.</param>
    /// <param name="share">The group's share of the node's memory.</param>
    /// <param name="fraction">The fraction of the share that is guaranteed to the store.</param>
    /// <param name="bytes">
    /// The memory for which the store is sized, in bytes. A smaller value is raised to the store's minimum.
    /// </param>
    /// <param name="nodeBytes">The memory for the entries of all groups, in bytes.</param>
    public static EntryStore Create(
        GroupOptions options, BudgetShare share, double fraction, long bytes, long nodeBytes)
    {
        // Give the store as many tombstone watermarks as the memory budget allows, up to one per slot. When a tombstone
        // is evicted, its watermark rejects all older entries that other members send for the keys that share it. More
        // watermarks mean that fewer unrelated keys are affected.
        bytes = Math.Max(bytes, StoreOptions.MinBudgetBytes);
        var watermarkCount = (int)Math.Clamp(bytes / BytesPerWatermark, 1, KeySlot.Count);
        var mapping = SlotMapping.Create(options.SlotSource, options.Name);
        var storeOptions = new StoreOptions
        {
            BudgetBytes = bytes,
            MaxOversizedValueBytes = GetMaxOversizedBytes(nodeBytes),
            // A store that evicts nothing gets the policy that needs no tables.
            Eviction = options.EvictionScope is EvictionScope.None ? EvictionPolicyKind.Lru : options.Eviction,
            EvictionScope = options.EvictionScope,
            MaxEntries = options.MaxEntries,
            MidpointOldPercent = options.MidpointOldPercent,
            MidpointOldTime = options.MidpointOldTime,
            WatermarkCount = watermarkCount,
            WatermarkSelector = key => mapping.GetSlot(key) % watermarkCount,
        };
        return new EntryStore(storeOptions, share, fraction);
    }

    /// <summary>
    /// Returns the size of the largest value that could fit in a store with a budget of <paramref name="bytes"/>.
    /// </summary>
    public static int GetMaxValueBytes(long bytes) =>
        (int)Math.Clamp(bytes, StoreOptions.MinBudgetBytes, StoreOptions.MaxValueBytesLimit);

    /// <summary>Returns the size to which a collection may grow on a node with the given memory for entries.</summary>
    public static int GetMaxCollectionBytes(long nodeBytes) =>
        Math.Max(GetMaxValueBytes(nodeBytes), GetMaxOversizedBytes(nodeBytes));

    /// <summary>
    /// Returns the random seed for a group's expiration jitter. The seed differs between members and groups, but is the
    /// same after a restart.
    /// </summary>
    public static ulong GetJitterSeed(string node, string group) =>
        StableHash.Of(Encoding.UTF8.GetBytes($"{node}/{group}"));

    // Only collections can be oversized. A growing one exists twice for a moment, so it gets a quarter of the memory.
    private static int GetMaxOversizedBytes(long nodeBytes)
    {
        long bytes = Math.Min(nodeBytes / 4, StoreOptions.MaxOversizedValueBytesLimit);
        return bytes > StoreOptions.MaxValueBytesLimit ? (int)bytes : 0;
    }
}
