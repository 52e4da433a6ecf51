using Pinyon.Store.Budget;
using Pinyon.Store.Entries;
using Pinyon.Store.Pages;
using Pinyon.Store.Tracking;

namespace Pinyon.Store.Shards;

/// <summary>Frees space in one shard before a write, by compacting fragmented pages and evicting entries.</summary>
/// <param name="registry">The shard's entries and the data structures that track them.</param>
/// <param name="sequence">The sequence lock that signals changes to lock-free readers.</param>
/// <param name="readBuffer">
/// The buffered reads, which are applied to the eviction policy before it selects a victim.
/// </param>
internal sealed class SpaceReclaimer(EntryRegistry registry, SequenceLock sequence, ReadBuffer readBuffer)
{
    // Space is freed before anything is written. TryMakeSpace evicts until there are enough memory pages for the new
    // entry and its index position, and the entry fits both the eviction policy's capacity and the memory budget. The
    // eviction policy does not track the new entry yet, so it cannot evict the entry during its own write, and a stored
    // value can always be read immediately.
    //
    // To free a page, compaction is tried first: if the free blocks of one size add up to a whole page, the entries in
    // the least used page of that size are moved into them. Otherwise an expired entry is removed, or else a live one
    // is evicted. If no entries remain, the oldest tombstone is dropped.
    private const int CapacityStepDivisor = 512;

    // The pages that the index and the eviction policy's tables may need while an entry is removed and added again.
    private const int ReplacementMarginPages = 3;

    private readonly SlabAllocator _allocator = registry.Allocator;
    private readonly uint[] _compactionBuffer = new uint[registry.Allocator.Classes.GetBlocksPerPage(0)];
    private readonly int _pageBytes = registry.Allocator.Classes.PageBytes;
    private int _policyPages;

    /// <summary>
    /// The memory that writes can use before the shard has to compact or evict, in bytes. Negative if the eviction
    /// policy's tables have just outgrown the shard's page limit.
    /// </summary>
    public long UnusedBytes => Math.Min(
        (long)(_allocator.AvailablePages + _policyPages) * _pageBytes - registry.PolicyGrowthBytes,
        registry.CapacityBytes - registry.Bytes);

    /// <summary>
    /// A lower bound on <see cref="UnusedBytes"/> that a caller has cached, or 0. Every write that allocates resets it.
    /// </summary>
    public long KnownUnusedBytes { get; set; }

    /// <summary>The number of pages by which the shard's page limit can be lowered right now.</summary>
    public int UnusedPages => Math.Min((int)(UnusedBytes / _pageBytes), _allocator.AvailablePages);

    /// <summary>
    /// Compacts pages and evicts entries until a new entry's blocks and index position can be allocated.
    /// </summary>
    /// <param name="plan">The blocks that the new entry needs.</param>
    /// <param name="key">The new entry's key.</param>
    /// <param name="added">The new entry's memory usage and eviction policy charge.</param>
    /// <param name="replaces">
    /// Whether the new entry will replace an existing entry or tombstone with the same key.
    /// </param>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    /// <returns>False if there is still not enough space and nothing is left to evict.</returns>
    public bool TryMakeSpace(in BlockPlan plan, scoped EntryKey key, EntryWeight added, bool replaces, long now)
    {
        KnownUnusedBytes = 0;
        if (_allocator.IsFragmented && GetPagesNeeded(in plan, key.Hash) > 0)
        {
            TryCompactPage(_allocator.FindMostFragmentedClass());
        }

        while (true)
        {
            if (!TryReservePolicyPages() || GetPagesNeeded(in plan, key.Hash) > _allocator.AvailablePages)
            {
                if (TryCompact()) continue;
                if (TryEvict(now))
                {
                    LowerCapacity(GetNetWeight(key, added, replaces).PolicyCharge);
                    continue;
                }

                if (registry.TryDropTombstone() || TryShrinkIndex()) continue;
                return false;
            }

            // Enough memory pages are free, but the new entry must also fit the eviction policy's capacity and the
            // memory budget. If it does not, raise the capacity if there are spare pages, and otherwise evict. If
            // nothing is left to evict, accept the entry anyway, unless unevictable entries fill the shard.
            if (FitsCapacity(added)) return true; // Saves looking up the replaced entry.
            EntryWeight growth = GetNetWeight(key, added, replaces);
            if (FitsCapacity(growth)) return true;
            if (TryRaiseCapacity(GetPagesNeeded(in plan, key.Hash))) continue;
            if (!TryEvict(now)) return registry.UnevictableBytes == 0 || FitsLimits(growth);
        }
    }

    /// <summary>
    /// Compacts pages and removes expired entries until <paramref name="pages"/> pages are unused, or no page can be
    /// freed without evicting.
    /// </summary>
    public void CompactUntilUnused(int pages)
    {
        while (UnusedPages < pages)
        {
            if (!TryCompact() && !registry.TryRemoveExpired(registry.MaintenanceTime)) return;
        }
    }

    /// <summary>
    /// Compacts pages and evicts entries until <paramref name="pages"/> pages are unused, or nothing is left to evict.
    /// </summary>
    public void EvictUntilUnused(int pages)
    {
        TrimPolicy();
        while (UnusedPages < pages)
        {
            if (TryCompact() || TryEvict(registry.MaintenanceTime)) continue;
            if (!registry.TryDropTombstone() && !TryShrinkIndex()) return;
        }
    }

    /// <summary>Shrinks oversized tables of the eviction policy, and makes their memory available as pages.</summary>
    public void TrimPolicy()
    {
        registry.Policy.TrimExcess();
        _ = TryReservePolicyPages();
    }

    /// <summary>
    /// Returns whether an entry with the given blocks could be stored if all evictable entries were evicted.
    /// </summary>
    public bool CanFitAfterEviction(in BlockPlan plan, ulong hash)
    {
        if (HasEnoughPages(in plan, hash)) return true;

        // Leave the estimate of the unevictable pages out for a small entry, which may fit into a single freed block.
        int unevictablePages = plan.HasSegments ? (int)(registry.UnevictableBytes / _pageBytes) : 0;
        return plan.FitsInEmptyShard(registry.PageLimit - _policyPages - _allocator.PinnedPages - unevictablePages);
    }

    /// <summary>
    /// Returns whether an entry with the given blocks is certain to fit once the key's current entry,
    /// <paramref name="existing"/>, is removed.
    /// </summary>
    public bool FitsInPlaceOf(uint existing, in BlockPlan plan, scoped EntryKey key)
    {
        if (registry.Held.IsPinned(existing)) return false;
        int freedPages = registry.Memory.ReadShape(existing).PlanBlocks(_allocator.Classes).FullSegments;
        return GetPagesNeeded(in plan, key.Hash) + ReplacementMarginPages <= _allocator.AvailablePages + freedPages
            && FitsLimits(GetNetWeight(key, registry.GetWeight(in plan), replaces: true));
    }

    /// <summary>
    /// Returns whether enough pages are available for an entry's blocks and index position without evicting or
    /// compacting.
    /// </summary>
    public bool HasEnoughPages(in BlockPlan plan, ulong hash) =>
        GetPagesNeeded(in plan, hash) <= _allocator.AvailablePages;

    // Returns how much a write increases the shard's usage: the new entry's weight minus that of the entry that it
    // replaces. The replaced entry is looked up on every call, because it may have been evicted in the meantime.
    private EntryWeight GetNetWeight(scoped EntryKey key, EntryWeight added, bool replaces) =>
        replaces ? added - registry.GetWeight(key) : added;

    private bool FitsCapacity(EntryWeight growth)
    {
        bool fitsPolicy =
            growth.PolicyCharge <= 0 || registry.Policy.TotalCharge + growth.PolicyCharge <= registry.Policy.Capacity;
        return fitsPolicy && registry.Bytes + growth.Bytes <= registry.CapacityBytes;
    }

    // Returns whether a write stays within the memory budget and the entry limit. Unlike FitsCapacity, it ignores a
    // capacity in bytes, which is only an estimate.
    private bool FitsLimits(EntryWeight growth) =>
        registry.CountsEntries ? FitsCapacity(growth) : registry.Bytes + growth.Bytes <= registry.CapacityBytes;

    private int GetPagesNeeded(in BlockPlan plan, ulong hash) =>
        plan.GetPagesNeeded(_allocator) + registry.Index.GetPagesNeeded(hash);

    // Pays for the growth of the eviction policy's tables by taking the same amount of memory pages away from the entry
    // allocator, so that the shard stays within its memory budget. Returns false if too few pages are free.
    private bool TryReservePolicyPages()
    {
        long grownBytes = Math.Max(0, registry.PolicyGrowthBytes);
        int requiredPages = (int)((grownBytes + _pageBytes - 1) / _pageBytes);
        if (requiredPages > _policyPages && !_allocator.TryReservePages(requiredPages - _policyPages)) return false;
        if (requiredPages < _policyPages) _allocator.UnreservePages(_policyPages - requiredPages);
        _policyPages = requiredPages;
        return true;
    }

    private bool TryShrinkIndex()
    {
        bool freed = false;
        try
        {
            sequence.BeginWrite();
            freed = registry.Index.TryShrinkIfEmpty();
            sequence.EndWrite();
        }
        catch (Exception error)
        {
            SequenceLock.StopProcess(error);
        }

        return freed;
    }

    private bool TryEvict(long now)
    {
        if (registry.TryRemoveExpired(now)) return true;
        readBuffer.DrainAll(registry.Policy, registry.HotKeys, registry.Index, now);
        return registry.TryEvict(now);
    }

    // Lowers the eviction policy's capacity to slightly below the current size of the entries. Called when the memory
    // pages have run out, which shows that fragmentation makes part of the capacity unusable. TryRaiseCapacity raises
    // the capacity again when there are spare pages.
    private void LowerCapacity(long growth)
    {
        if (registry.CountsEntries) return;
        long totalCharge = registry.Policy.TotalCharge + growth;
        registry.Policy.Capacity =
            Math.Max(registry.CapacityBytes / 2, totalCharge - totalCharge / CapacityStepDivisor);
    }

    private bool TryRaiseCapacity(int pagesNeeded)
    {
        long maxCapacity = registry.CapacityBytes;
        int spare = 1 + registry.PageLimit / CapacityStepDivisor;
        if (registry.CountsEntries || registry.Policy.Capacity >= maxCapacity) return false;
        if (_allocator.AvailablePages - pagesNeeded <= spare) return false;
        registry.Policy.Capacity = Math.Min(maxCapacity, registry.Policy.Capacity + _pageBytes);
        return true;
    }

    private bool TryCompact()
    {
        int mostFragmented = _allocator.FindMostFragmentedClass();
        return mostFragmented >= 0 && TryCompactPage(mostFragmented);
    }

    private bool TryCompactPage(int sizeClass)
    {
        int count = _allocator.BeginCompaction(sizeClass, _compactionBuffer);
        foreach (uint block in _compactionBuffer.AsSpan(0, count))
        {
            try
            {
                sequence.BeginWrite();
                if (sizeClass == _allocator.Classes.QuarterSegmentClass) registry.Blocks.MoveSegment(block);
                else registry.Move(block);
                sequence.EndWrite();
            }
            catch (Exception error)
            {
                SequenceLock.StopProcess(error);
            }
        }

        return count > 0;
    }
}
