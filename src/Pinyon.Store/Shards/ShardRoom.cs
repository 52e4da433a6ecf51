using Pinyon.Store.Budget;
using Pinyon.Store.Entries;
using Pinyon.Store.Observation;
using Pinyon.Store.Pages;

namespace Pinyon.Store.Shards;

/// <summary>Frees space in one shard before a write, by compacting fragmented pages and evicting entries.</summary>
/// <param name="register">The shard's entries and the data structures that track them.</param>
/// <param name="sequence">The sequence lock that signals changes to lock-free readers.</param>
/// <param name="hits">The buffered reads, which are applied to the eviction policy before it selects a victim.</param>
internal sealed class ShardRoom(EntryRegister register, ShardSequence sequence, HitRing hits)
{
    // Space is freed before anything is written. TryMakeSpace evicts until the new entry's blocks and index position
    // can be allocated, and its weight fits in both the policy's capacity and the budget. The eviction policy does not
    // track the new entry yet, so no policy can evict it during its own write, and a stored value can always be read
    // immediately.
    //
    // When no page is available and a size class has a page's worth of free blocks, the least used page of that class
    // is compacted. Otherwise an entry is evicted, which frees its blocks. When no entries remain, the oldest tombstone
    // is dropped.
    private const int CapacityStep = 512;

    private readonly SlotPages _pages = register.Pages;
    private readonly uint[] _emptied = new uint[register.Pages.Classes.SlotsPerPage(0)];
    private readonly int _allPages = (int)(register.CapacityBytes / register.Pages.Classes.PageBytes);
    private int _policyPages;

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
    public bool Make(in SlotPlan plan, scoped EntryKey key, Weight added, bool replaces, long now)
    {
        if (_pages.IsLoose && PagesNeeded(in plan, key.Hash) > 0) TryEmptyPage(_pages.SlackestClass());
        while (true)
        {
            if (!TryHoldPolicyPages() || PagesNeeded(in plan, key.Hash) > _pages.PagesLeft)
            {
                int slackest = _pages.SlackestClass();
                if (slackest >= 0 && TryEmptyPage(slackest)) continue;
                if (TryEvict(now))
                {
                    LowerCapacity(Growth(key, added, replaces).Charged);
                    continue;
                }

                if (register.TryDropTombstone() || TryShrinkIndex()) continue;
                return false;
            }

            // There are enough pages. Continue until the entry also fits the policy's capacity and the budget, or
            // until no other entry is left to evict.
            if (FitsAccounts(Growth(key, added, replaces))) return true;
            if (TryRaiseCapacity(PagesNeeded(in plan, key.Hash))) continue;
            if (!TryEvict(now)) return true;
        }
    }

    /// <summary>
    /// Returns whether an entry with the given blocks could be stored if all unpinned entries were evicted.
    /// </summary>
    public bool CouldHold(in SlotPlan plan, ulong hash) =>
        PagesNeeded(in plan, hash) <= _pages.PagesLeft
        || plan.FitsAlone(_allPages - _policyPages - _pages.PagesInPlace);

    /// <summary>
    /// Returns whether enough pages are available for an entry's blocks and index position without evicting or
    /// compacting.
    /// </summary>
    public bool HasPages(in SlotPlan plan, ulong hash) => PagesNeeded(in plan, hash) <= _pages.PagesLeft;

    // Returns the net weight that a write adds. The replaced entry is looked up on every call, because it may have been
    // evicted in the meantime.
    private Weight Growth(scoped EntryKey key, Weight added, bool replaces) =>
        replaces ? added - register.WeightOf(key) : added;

    private bool FitsAccounts(Weight growth)
    {
        bool fitsPolicy = growth.Charged <= 0 || register.Policy.Charged + growth.Charged <= register.Policy.Capacity;
        return fitsPolicy && register.Bytes + growth.Bytes <= register.CapacityBytes;
    }

    private int PagesNeeded(in SlotPlan plan, ulong hash) =>
        plan.PagesNeeded(_pages) + register.Index.PagesNeeded(hash);

    // Reserves as many allocator pages as the eviction policy's tables have grown by, so that the shard stays within
    // its budget. Returns false if not enough pages are available.
    private bool TryHoldPolicyPages()
    {
        long grown = Math.Max(0, register.PolicyGrowth);
        int pageBytes = _pages.Classes.PageBytes;
        int wanted = (int)((grown + pageBytes - 1) / pageBytes);
        if (wanted > _policyPages && !_pages.TryWithhold(wanted - _policyPages)) return false;
        if (wanted < _policyPages) _pages.GiveBack(_policyPages - wanted);
        _policyPages = wanted;
        return true;
    }

    private bool TryShrinkIndex()
    {
        sequence.BeginChange();
        bool freed = register.Index.TryShrinkToNothing();
        sequence.EndChange();
        return freed;
    }

    private bool TryEvict(long now)
    {
        hits.Tell(register.Policy, register.HotKeys, register.Index, now);
        return register.TryEvict(now);
    }

    // Adapts the eviction policy's capacity to fragmentation. When pages run out, this method lowers the capacity to
    // slightly below the current total charge. TryRaiseCapacity raises it again while spare pages remain.
    private void LowerCapacity(long growth)
    {
        if (register.CountsEntries) return;
        long held = register.Policy.Charged + growth;
        register.Policy.Capacity = Math.Max(register.CapacityBytes / 2, held - held / CapacityStep);
    }

    private bool TryRaiseCapacity(int pagesNeeded)
    {
        long all = register.CapacityBytes;
        int pageBytes = _pages.Classes.PageBytes;
        int spare = 1 + (int)(all / pageBytes / CapacityStep);
        if (register.CountsEntries || register.Policy.Capacity >= all) return false;
        if (_pages.PagesLeft - pagesNeeded <= spare) return false;
        register.Policy.Capacity = Math.Min(all, register.Policy.Capacity + pageBytes);
        return true;
    }

    private bool TryEmptyPage(int sizeClass)
    {
        int count = _pages.BeginEmptying(sizeClass, _emptied);
        foreach (uint slot in _emptied.AsSpan(0, count))
        {
            sequence.BeginChange();
            if (sizeClass == _pages.Classes.QuarterPiece) register.Slots.MovePiece(slot);
            else register.Move(slot);
            sequence.EndChange();
        }

        _pages.EndEmptying();
        return count > 0;
    }
}
