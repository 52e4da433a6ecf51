using System.Runtime.CompilerServices;
using Pinyon.Store.Budget;

namespace Pinyon.Store.Shards;

/// <summary>
/// Adjusts the page limit of a shard whose store uses a <see cref="SharedBudget"/>: asks the <see cref="PagePool"/> for
/// pages before a write, and frees pages when the pool takes them back.
/// </summary>
internal sealed class ShardQuota : PoolMember
{
    // The pages that one write can need in addition to its value: for partly filled blocks and for splitting a bucket
    // group of the index.
    private const int WritePages = 6;

    // Doubling the directory of the index needs less than 1/128 of the shard's pages. So do the headers of a large
    // value's segments, once the shard has grown to hold the value.
    private const int MarginDivisor = 128;

    // A shard asks for 1/64 more pages than it has, so that it rarely takes the pool's lock. The step is limited,
    // because the write that asks may have to evict that many bytes from another shard.
    private const int StepDivisor = 64;
    private const int MaxStepBytes = 256 << 10;

    // An entry that exceeds the shard's guarantee leaves at least 1/8 of the pool to other shards.
    private const int UnclaimedPoolDivisor = 8;

    // Other shards can take claimed pages back before the shard has its lock again, so a claim may need repeating.
    private const int MaxClaimAttempts = 4;

    // Evicted entries are assumed to leave gaps of up to 1/16 of the remaining entries' size, which free no page.
    private const int FragmentationDivisor = 16;

    private readonly OrderedLock _shardLock;
    private readonly EntryRegistry _registry;
    private readonly SpaceReclaimer _reclaimer;
    private readonly Func<PoolMember, int, bool> _tryGrow;
    private readonly int _pageBytes;
    // Whether a write has been short of pages since the last tick. Such a shard does not offer its unused pages.
    private bool _wasShort;
    private volatile bool _offersPages;

    /// <summary>Creates the quota of a new shard. <see cref="Join"/> must be called before the first write.</summary>
    /// <param name="limits">The shard's limits, whose <see cref="ShardLimits.Pool"/> must be set.</param>
    /// <param name="ownerId">The ID that marks the shard's pages in the pool's region.</param>
    /// <param name="shardLock">The shard's lock.</param>
    /// <param name="registry">The shard's entries and the data structures that track them.</param>
    /// <param name="reclaimer">Frees pages by compacting and evicting.</param>
    public ShardQuota(
        in ShardLimits limits, short ownerId, OrderedLock shardLock, EntryRegistry registry, SpaceReclaimer reclaimer)
        : base(limits.Pool!.Account, ownerId)
    {
        _shardLock = shardLock;
        _registry = registry;
        _reclaimer = reclaimer;
        _tryGrow = Account.Pool.TryGrow;
        _pageBytes = limits.PageBytes;
        OverheadPages = ToPages(registry.OverheadBytes);
        Weight = limits.Pool.Weight;
        MaxPages = Math.Max(limits.Pool.MaxPages, MinPages);
    }

    protected override int OversizedPages => _registry.Blocks.OversizedPages;

    // The number of pages that the shard tries to keep unused, so that no write has to evict while the pool has pages.
    private int HeadroomPages => WritePages + _registry.PageLimit / MarginDivisor;

    /// <summary>Adds the shard to its pool. The caller must not hold any shard's lock.</summary>
    public void Join() => Account.Pool.Join(this, OverheadPages + _registry.PageLimit);

    /// <summary>Removes the closed shard from its pool. The caller must not hold any shard's lock.</summary>
    public void Leave() => Account.Pool.Leave(this);

    /// <inheritdoc cref="ShardWriter.RequestPages"/>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void RequestPages(long bytes)
    {
        // Skip the calculation in the two steady states: overwrites in a shard with space, and writes to a full shard.
        if (bytes < _reclaimer.KnownUnusedBytes || (_wasShort && IsDenied)) return;
        GrowIfShort(bytes);
    }

    /// <summary>
    /// Gets the pages for an entry of any size like <see cref="RequestPages"/>. If the entry exceeds the shard's
    /// guarantee, also claims pages with <see cref="PagePool.TryClaim"/>.
    /// </summary>
    /// <param name="bytes">The length of the entry's key and value.</param>
    /// <param name="entryPages">The number of pages that the entry needs in an empty shard.</param>
    /// <returns>False if the entry is too large for the pages that the shard may claim.</returns>
    public bool TryRequestPages(long bytes, int entryPages)
    {
        if (OverheadPages + entryPages > GuaranteedPages) return TryClaimPages(bytes, entryPages);
        RequestPages(bytes);
        return true;
    }

    /// <summary>
    /// Claims the pages for an entry in addition to the pages in use, or at least to the pinned ones. Making space for
    /// a very large entry within the shard would evict most of its entries, including the source of a copy.
    /// </summary>
    /// <inheritdoc cref="TryRequestPages"/>
    public bool TryRequestAdditionalPages(long bytes, int entryPages)
    {
        int usedPages = _registry.PageLimit - _reclaimer.UnusedPages;
        return TryRequestPages(bytes, entryPages + usedPages + HeadroomPages)
            || TryRequestPages(bytes, entryPages + _registry.Allocator.PinnedPages);
    }

    /// <inheritdoc cref="ShardWriter.RequestPagesForCopy"/>
    public void RequestPagesForCopy(long bytes)
    {
        long missingBytes = GetMissingBytes(bytes);
        if (missingBytes <= 0 || _registry.Scoped is not { } policy) return;

        // Evict the shard's own entries first, if they are enough to free whole pages between the unevictable ones.
        if (policy.Inner.TotalCharge > missingBytes + policy.UnevictableBytes / FragmentationDivisor) return;
        Grow(bytes, Account.Pool.TryGrowForCopy);
    }

    public override void AddPages(int pages, int expectedPages)
    {
        using (_shardLock.Enter())
        {
            _registry.ChangePageLimit(pages);
            if (_registry.IsClosed || _registry.CountsEntries) return;

            // Let the eviction policy plan for the size that the shard can reach. With the current page limit as its
            // capacity, the policy would do the work of a full cache although no eviction is near.
            _registry.Policy.Capacity = (long)(expectedPages - OverheadPages) * _pageBytes;
        }
    }

    public override int ReleaseUnusedPages(int pages)
    {
        if (!_offersPages) return 0;
        using (_shardLock.Enter())
        {
            if (_registry.IsClosed || _wasShort) return 0;
            int headroom = HeadroomPages;
            _reclaimer.CompactUntilUnused(pages + headroom);
            int released = Release(Math.Min(pages, _reclaimer.UnusedPages - headroom));
            _offersPages = released == pages;
            return released;
        }
    }

    public override int EvictPages(int pages)
    {
        using (_shardLock.Enter())
        {
            // Retain pages for small values beside the pinned ones, which can exceed the shard's guarantee.
            pages = Math.Min(pages, _registry.PageLimit - _registry.Allocator.PinnedPages - MinEntryPages);
            if (_registry.IsClosed || pages <= 0) return 0;
            LimitPolicyCapacity(_registry.PageLimit - pages);
            _reclaimer.EvictUntilUnused(pages);
            return Release(Math.Min(pages, _reclaimer.UnusedPages));
        }
    }

    public override bool TryReleaseAllPages()
    {
        using (_shardLock.Enter())
        {
            if (!_registry.Held.IsEmpty) return false;
            Account.Pool.Region.ReturnAll(OwnerId);
            _registry.Index.DirectoryMemory.DecommitAll();
            return true;
        }
    }

    public override int Tick()
    {
        using (_shardLock.Enter())
        {
            bool mayOffer = !_wasShort && !_registry.IsClosed;
            _wasShort = false;
            if (mayOffer) _reclaimer.TrimPolicy();
            _offersPages = mayOffer && HasUnusedPages();
            return mayOffer ? Math.Max(_reclaimer.UnusedPages - HeadroomPages, 0) : 0;
        }
    }

    private bool HasUnusedPages() =>
        _reclaimer.UnusedPages > HeadroomPages
        || _registry.Allocator.FindMostFragmentedClass() >= 0
        || _registry.HasExpirationBacklog;

    private long GetMissingBytes(long bytes) => bytes + (long)HeadroomPages * _pageBytes - _reclaimer.UnusedBytes;

    private int ToPages(long bytes) => (int)((bytes + _pageBytes - 1) / _pageBytes);

    private void GrowIfShort(long bytes)
    {
        long missingBytes = GetMissingBytes(bytes);
        if (missingBytes > 0 && _registry.HasExpirationBacklog)
        {
            _registry.ThrowIfClosed();

            // Use the space of expired entries first, because the pool may make another shard evict live ones.
            _reclaimer.CompactUntilUnused(ToPages(bytes) + HeadroomPages);
            missingBytes = GetMissingBytes(bytes);
        }

        if (missingBytes <= 0)
        {
            _reclaimer.KnownUnusedBytes = bytes - missingBytes;
            return;
        }

        _wasShort = true;
        if (!IsDenied) Grow(bytes, _tryGrow);
    }

    private void Grow(long bytes, Func<PoolMember, int, bool> tryGrow)
    {
        // Repeat the request, because the pool may grant fewer pages than requested, and other writes can use the pages
        // while the shard's lock is released.
        for (long missing = GetMissingBytes(bytes); missing > 0; missing = GetMissingBytes(bytes))
        {
            int step = Math.Min(_registry.PageLimit / StepDivisor, MaxStepBytes / _pageBytes);
            if (RunUnlocked(tryGrow, ToPages(missing) + step)) continue;
            LimitPolicyCapacity(_registry.PageLimit);
            return;
        }
    }

    private bool TryClaimPages(long bytes, int entryPages)
    {
        PagePool pool = Account.Pool;
        if (OverheadPages + entryPages > pool.PageCount - pool.PageCount / UnclaimedPoolDivisor) return false;

        int pageLimit = entryPages + MinEntryPages + ToPages(Math.Max(_registry.PolicyGrowthBytes, 0));
        int totalPages = OverheadPages + pageLimit;
        if (!RunUnlocked(pool.CanClaim, totalPages)) return false;

        // Make an ordinary request first, because free pages spare the shard's own entries.
        RequestPages(bytes);
        for (int attempt = 0; attempt < MaxClaimAttempts && _registry.PageLimit < pageLimit; attempt++)
        {
            if (!RunUnlocked(pool.TryClaim, totalPages)) break;
        }

        return true;
    }

    // Calls a method of the pool, whose lock must not be taken while the shard's lock is held.
    private bool RunUnlocked(Func<PoolMember, int, bool> request, int pages)
    {
        bool result;
        _shardLock.Exit();
        try
        {
            result = request(this, pages);
        }
        finally
        {
            _shardLock.Enter();
            _wasShort = true;
        }

        _registry.ThrowIfClosed();
        return result;
    }

    private int Release(int pages)
    {
        if (pages <= 0) return 0;
        _registry.ChangePageLimit(-pages);
        _reclaimer.KnownUnusedBytes = 0;
        return pages;
    }

    private void LimitPolicyCapacity(int pages)
    {
        if (_registry.CountsEntries) return;
        _registry.Policy.Capacity = Math.Min(_registry.Policy.Capacity, (long)pages * _pageBytes);
    }
}
