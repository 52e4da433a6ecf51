using System.Runtime.CompilerServices;
using Pinyon.Store.Pages;

namespace Pinyon.Store.Budget;

/// <summary>Divides the pages of one <see cref="PageRegion"/> among the shards of several stores, by demand.</summary>
internal sealed class PagePool
{
    // Each shard (a member) has a page limit, and the limits together never exceed the pool. A shard that is about to
    // reach its limit asks for more pages before it writes. The pool uses the first source that has any:
    //
    //   1. free pages, which no shard holds;
    //   2. pages that other shards hold but do not use;
    //   3. pages that another account has borrowed: one of that account's shards evicts entries;
    //   4. pages that another shard of the same account has borrowed: that shard evicts entries;
    //   5. any other shard's pages, but only until the shard has the few pages that it needs to work at all. A shard
    //      is sized when its store is created, so shares that are added later can push its guarantee below that need.
    //
    // Sources 3 and 4 implement weighted max-min fairness (see PageHolder.GetClaimOn). Pages move only toward the
    // holder with fewer pages per weight, so they stop moving when all holders are full. The shard that asks does the
    // evicting itself, so an idle borrower returns pages as promptly as a busy one. A shard that gets no page evicts
    // its own entries, even if another shard has colder ones.
    //
    // One entry can be larger than its shard's guarantee, which falls whenever a share is added. The shard then claims
    // pages regardless of fairness: all that other accounts have borrowed, and then those of its own account's other
    // shards. Adding a share therefore lowers the size limit for entries only as far as the share uses its guarantee.
    //
    // Unevictable entries stay when their guarantee falls, so they must also fit on the node to which they migrate. A
    // copy of such an entry therefore takes pages even from within the guarantees of other accounts.
    //
    // All shards rent from one region, so a page that moves is reused at the same address. The resident memory
    // therefore stays within the pool's size even with huge pages, and on systems where pages cannot be decommitted. An
    // empty page returns its physical memory, but its addresses stay readable for readers that hold no lock.
    //
    // The pool's lock is always taken before a shard's lock. A shard releases its own lock while it asks for pages.

    // The region has this many more pages than the pool, because a new shard rents the first page of its index before
    // it joins the pool.
    private const int JoiningPages = 64;

    // With fewer pages for entries and the index, a shard refuses even small values.
    private const int FewestEntryPages = 4;

    private readonly OrderedLock _lock = new(LockRank.PagePool);
    private readonly List<PoolMember> _members = [];
    private readonly List<PoolMember> _leavingMembers = [];
    private readonly HashSet<short> _ownerIds = [];
    private PoolAccount[] _accounts = [];
    private int _freePages;

    /// <summary>The pages that shards held without needing them at the last tick.</summary>
    private int _unusedPages;

    /// <summary>Reserves the address space for a pool.</summary>
    /// <param name="bytes">The memory for the pages and their bookkeeping, in bytes.</param>
    /// <param name="pageBytes">The size of a page, in bytes.</param>
    public PagePool(long bytes, int pageBytes)
    {
        PageCount = (int)(bytes / (pageBytes + Unsafe.SizeOf<PageState>()));
        Region = new PageRegion(PageCount + JoiningPages, pageBytes);
        _freePages = PageCount;
    }

    public int PageCount { get; }

    public PageRegion Region { get; }

    /// <summary>The approximate number of pages that a shard could get without any eviction.</summary>
    public int SparePages => Volatile.Read(ref _freePages) + Volatile.Read(ref _unusedPages);

    /// <summary>Replaces the accounts that compete for the pool's pages, and recomputes all guarantees.</summary>
    /// <param name="accounts">The accounts.</param>
    /// <param name="fractions">Each account's fraction of the pool.</param>
    public void SetAccounts(PoolAccount[] accounts, double[] fractions)
    {
        using (_lock.Enter())
        {
            _accounts = accounts;
            for (int i = 0; i < accounts.Length; i++)
            {
                accounts[i].Weight = fractions[i];
                accounts[i].GuaranteedPages = (int)(PageCount * fractions[i]);
                accounts[i].Members.ForEach(UpdateGuarantee);
            }
        }
    }

    /// <summary>Returns an unused ID, above 0, with which a new shard marks its pages in the region.</summary>
    public short AcquireOwnerId()
    {
        using (_lock.Enter())
        {
            short id = 1;
            while (!_ownerIds.Add(id)) id++;
            return id;
        }
    }

    /// <summary>Adds a shard that already uses <paramref name="pages"/> pages, and frees as many elsewhere.</summary>
    public void Join(PoolMember member, int pages)
    {
        using (_lock.Enter())
        {
            _members.Add(member);
            member.Account.Members.Add(member);
            UpdateMinimums();
            Charge(member, pages);
            while (_freePages < 0 && TryFreePages(member, -_freePages)) continue;
        }
    }

    /// <summary>
    /// Removes a closed shard. Its pages become free now, or at the first tick after its last pin is released.
    /// </summary>
    public void Leave(PoolMember member)
    {
        using (_lock.Enter())
        {
            member.HasLeft = true;
            member.Account.Members.Remove(member);
            _members.Remove(member);
            UpdateMinimums();
            if (!TryFreeAllPages(member)) _leavingMembers.Add(member);
        }
    }

    /// <summary>
    /// Raises a shard's page limit by at most <paramref name="pages"/>. The caller must not hold any shard's lock.
    /// </summary>
    /// <returns>False if the shard got no page, and must evict its own entries.</returns>
    public bool TryGrow(PoolMember member, int pages)
    {
        using (_lock.Enter())
        {
            int wanted = member.HasLeft ? 0 : Math.Min(pages, member.MaxPages - member.Pages);
            while (wanted > 0 && _freePages <= 0 && TryFreePages(member, wanted)) continue;
            int granted = Math.Min(wanted, _freePages);
            member.IsDenied = granted <= 0;
            if (granted <= 0) return false;

            Charge(member, granted);
            int withFreePages = member.Pages + (int)(_freePages * member.Weight);
            member.AddPages(granted, Math.Min(Math.Max(withFreePages, member.GuaranteedPages), member.MaxPages));
            return true;
        }
    }

    /// <summary>
    /// Returns whether a shard can have <paramref name="totalPages"/> pages without evicting entries that are within
    /// another account's guarantee. The caller must not hold any shard's lock.
    /// </summary>
    public bool CanClaim(PoolMember member, int totalPages)
    {
        using (_lock.Enter())
        {
            if (totalPages > member.MaxPages) return false;
            while (totalPages > GetClaimablePages(member))
            {
                if (!TryFreeUnusedPages(member, totalPages)) return false;
            }

            return true;
        }
    }

    /// <summary>
    /// Raises a shard's page limit toward <paramref name="totalPages"/>, for one entry that exceeds the shard's
    /// guarantee. The caller must not hold any shard's lock.
    /// </summary>
    /// <returns>False if the shard got no page, for example because the remaining pages are pinned.</returns>
    public bool TryClaim(PoolMember member, int totalPages)
    {
        using (_lock.Enter())
        {
            int wanted = member.HasLeft ? 0 : totalPages - member.Pages;
            while (_freePages < wanted && TryFreePagesForClaim(member, wanted - _freePages)) continue;
            int granted = Math.Min(wanted, _freePages);
            if (granted <= 0) return false;

            Charge(member, granted);
            member.AddPages(granted, member.Pages);
            return true;
        }
    }

    /// <summary>
    /// Like <see cref="TryGrow"/>, but makes other accounts evict entries regardless of their guarantees.
    /// </summary>
    public bool TryGrowForCopy(PoolMember member, int pages)
    {
        using (_lock.Enter())
        {
            if (TryGrow(member, pages)) return true;
            return TryEvictFromAnyShard(pages, spared: member.Account) && TryGrow(member, pages);
        }
    }

    /// <inheritdoc cref="SharedBudget.Tick"/>
    public void Tick()
    {
        using (_lock.Enter())
        {
            if (_leavingMembers.Count > 0) _leavingMembers.RemoveAll(TryFreeAllPages);
            int unusedPages = 0;
            foreach (PoolMember member in _members)
            {
                unusedPages += member.Tick();
                member.IsDenied = false;
            }

            _unusedPages = unusedPages;
        }
    }

    /// <summary>Adds a message to <paramref name="errors"/> for each inconsistency. Intended for tests.</summary>
    public void CheckConsistency(ICollection<string> errors)
    {
        using (_lock.Enter())
        {
            int held = _members.Concat(_leavingMembers).Sum(member => member.Pages);
            if (held + _freePages != PageCount) errors.Add($"{held} held and {_freePages} free of {PageCount} pages");
            if (held > PageCount) errors.Add($"the shards hold {held} pages, but the pool has {PageCount}");
            if (Region.TouchedPages > PageCount) errors.Add($"{Region.TouchedPages} pages were used, of {PageCount}");
        }
    }

    private static void UpdateGuarantee(PoolMember member)
    {
        double fraction = member.Weight / Math.Max(member.Account.Members.Sum(static each => each.Weight), 1);
        member.GuaranteedPages = Math.Max((int)(member.Account.GuaranteedPages * fraction), member.MinPages);
        member.IsDenied = false;
    }

    // If the minimums exceeded the pool, the shards that write first would leave the last one too few pages to work.
    private void UpdateMinimums()
    {
        int entryPages = PageCount - _members.Sum(static member => member.OverheadPages);
        foreach (PoolMember member in _members)
        {
            int equalShare = entryPages / _members.Count;
            member.MinEntryPages = Math.Clamp(equalShare, FewestEntryPages, PoolMember.DefaultMinEntryPages);
            UpdateGuarantee(member);
        }
    }

    // Moves pages from the free pages to a member, or back if the number is negative.
    private void Charge(PoolMember member, int pages)
    {
        member.Pages += pages;
        member.Account.Pages += pages;
        _freePages -= pages;
    }

    // Frees between 1 and the given number of pages for the requester. Returns false if it has no claim on any page.
    private bool TryFreePages(PoolMember requester, int pages)
    {
        if (TryFreeUnusedPages(requester, pages)) return true;

        foreach (PoolAccount account in _accounts.OrderByDescending(static account => account.Load))
        {
            if (account == requester.Account) continue;
            if (TryEvictFrom(account, Math.Min(pages, requester.Account.GetClaimOn(account)))) return true;
        }

        foreach (PoolMember sibling in requester.Account.Members.OrderByDescending(static member => member.Load))
        {
            if (sibling != requester && TryEvictFrom(sibling, Math.Min(pages, requester.GetClaimOn(sibling))))
            {
                return true;
            }
        }

        return requester.Pages < requester.MinPages
            && TryEvictFromAnyShard(Math.Min(pages, requester.MinPages - requester.Pages));
    }

    private bool TryFreeUnusedPages(PoolMember requester, int pages)
    {
        foreach (PoolMember member in _members)
        {
            if (member != requester && TryTakeBack(member, member.ReleaseUnusedPages(pages))) return true;
        }

        return false;
    }

    // Returns the pool's pages, except those that other accounts hold within their guarantees, and those that the other
    // shards of the requester's account need to work at all.
    private int GetClaimablePages(PoolMember requester)
    {
        int guaranteed = _accounts
            .Where(account => account != requester.Account)
            .Sum(static account => Math.Min(account.Pages, account.GuaranteedPages));
        int needed = requester.Account.Members
            .Where(sibling => sibling != requester)
            .Sum(static sibling => Math.Min(sibling.Pages, sibling.MinPages));
        return PageCount - guaranteed - needed;
    }

    private bool TryFreePagesForClaim(PoolMember requester, int pages)
    {
        if (TryFreeUnusedPages(requester, pages)) return true;

        foreach (PoolAccount account in _accounts.OrderByDescending(static account => account.Load))
        {
            if (account == requester.Account) continue;
            if (TryEvictFrom(account, Math.Min(pages, account.Pages - account.GuaranteedPages))) return true;
        }

        // Spread the evictions over the account's shards, so that each of them loses only its coldest entries.
        List<PoolMember> siblings = requester.Account.Members;
        int step = Math.Max(pages / siblings.Count, 1);
        foreach (PoolMember sibling in siblings.OrderByDescending(static member => member.Load))
        {
            if (sibling == requester) continue;
            if (TryEvictFrom(sibling, Math.Min(step, sibling.Pages - sibling.MinPages))) return true;
        }

        return false;
    }

    // Takes pages regardless of the guarantees, but leaves each shard its minimum.
    private bool TryEvictFromAnyShard(int pages, PoolAccount? spared = null)
    {
        foreach (PoolMember member in _members.OrderByDescending(static member => member.Pages))
        {
            if (member.Account == spared) continue;
            if (TryEvictFrom(member, Math.Min(pages, member.Pages - member.MinPages))) return true;
        }

        return false;
    }

    private bool TryEvictFrom(PoolAccount account, int pages)
    {
        if (pages <= 0) return false;
        foreach (PoolMember member in account.Members.OrderByDescending(static member => member.Load))
        {
            if (TryEvictFrom(member, Math.Min(pages, member.Pages - member.GuaranteedPages))) return true;
        }

        return false;
    }

    private bool TryEvictFrom(PoolMember member, int pages) =>
        pages > 0 && TryTakeBack(member, member.EvictPages(pages));

    private bool TryTakeBack(PoolMember member, int releasedPages)
    {
        if (releasedPages == 0) return false;
        Charge(member, -releasedPages);
        _unusedPages = Math.Max(_unusedPages - releasedPages, 0);
        member.IsDenied = false;
        return true;
    }

    private bool TryFreeAllPages(PoolMember member)
    {
        if (!member.TryReleaseAllPages()) return false;
        Charge(member, -member.Pages);
        _ownerIds.Remove(member.OwnerId);
        foreach (PoolMember other in _members) other.IsDenied = false;
        return true;
    }
}
