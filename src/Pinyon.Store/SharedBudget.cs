using System.Numerics;
using Pinyon.Store.Budget;

namespace Pinyon.Store;

/// <summary>
/// A memory budget that several instances of <see cref="EntryStore"/> use together. Each <see cref="BudgetShare"/> is
/// guaranteed a part of the budget, and can borrow the memory that other shares do not use.
/// </summary>
/// <remarks>
/// All members are thread-safe. <see cref="PagePool"/> explains how memory moves between stores.
/// </remarks>
internal sealed class SharedBudget
{
    /// <summary>The number of pages that every share is guaranteed, however low its weight is.</summary>
    private const int MinSharePages = 16;

    // The target number of pages in the largest share. The page size is that share's bytes divided by this number,
    // rounded up to a power of two, so the share gets 1,200 to 2,400 pages. A store needs that many pages to use
    // closely spaced block sizes, which waste less memory per entry.
    private const int LargestSharePages = 2400;

    // The page size is lowered until the smallest share has this many pages, because each size class that a store uses
    // leaves one page partly empty.
    private const int SmallestSharePages = 128;

    private readonly OrderedLock _lock = new(LockRank.SharedBudget);
    private readonly List<BudgetShare> _shares = [];
    private readonly PagePool[] _pools;
    private readonly double _plannedWeight;

    /// <summary>Creates a budget without shares. Reserves address space, but no physical memory.</summary>
    /// <param name="bytes">The size of the budget, in bytes.</param>
    /// <param name="reservedBytes">
    /// The part of <paramref name="bytes"/> that the stores may not use, because the caller uses it for other data.
    /// </param>
    /// <param name="plannedWeights">
    /// The weights of the shares that the caller will add first, at least one. They determine the page size.
    /// </param>
    public SharedBudget(long bytes, long reservedBytes, IReadOnlyCollection<double> plannedWeights)
    {
        Bytes = bytes;
        UnevictableQuota = new UnevictableQuota { BudgetBytes = bytes };
        _plannedWeight = plannedWeights.Sum();
        long largest = GetPlannedBytes(plannedWeights.Max());
        long smallest = GetPlannedBytes(plannedWeights.Min());
        long preferredPageBytes = (long)BitOperations.RoundUpToPowerOf2((ulong)(largest / LargestSharePages));
        long maxPageBytes = 1L << BitOperations.Log2((ulong)(smallest / SmallestSharePages));
        PageBytes = (int)Math.Clamp(
            Math.Min(preferredPageBytes, maxPageBytes), ShardLimits.MinPageBytes, ShardLimits.MaxPageBytes);

        long storeBytes = bytes - reservedBytes;
        int poolCount = 1;
        while (storeBytes / poolCount > ShardLimits.MaxRegionBytes) poolCount *= 2;
        _pools = [.. Enumerable.Range(0, poolCount).Select(_ => new PagePool(storeBytes / poolCount, PageBytes))];
    }

    /// <summary>The size of the budget, in bytes.</summary>
    public long Bytes { get; }

    /// <summary>The unit in which memory moves between stores, in bytes.</summary>
    public int PageBytes { get; }

    /// <summary>The memory that every share is guaranteed, however low its weight is, in bytes.</summary>
    public long MinShareBytes => (long)MinSharePages * PageBytes * _pools.Length;

    /// <summary>
    /// Removes a bounded number of entries that the stores' user has invalidated, and returns whether it removed any. A
    /// store calls it without holding a lock, before it rejects a write with <see cref="WriteStatus.OutOfMemory"/>.
    /// </summary>
    public Func<bool>? RemoveInvalidatedEntries { get; set; }

    /// <summary>
    /// Receives the size in bytes of each write that has evicted entries, so that the stores' user can remove entries
    /// that it no longer needs. A store calls it without holding a lock.
    /// </summary>
    public Action<long>? WriteEvicted { get; set; }

    /// <summary>Whether at least an eighth of the stores' memory is unused.</summary>
    public bool HasSpareMemory => Array.TrueForAll(_pools, static pool => pool.SparePages >= pool.PageCount / 8);

    /// <inheritdoc cref="UnevictableQuota.IsFull"/>
    public bool IsFull => UnevictableQuota.IsFull;

    /// <inheritdoc cref="UnevictableQuota.Filled"/>
    public Action? Filled
    {
        get => UnevictableQuota.Filled;
        set => UnevictableQuota.Filled = value;
    }

    /// <summary>
    /// The limit on the unevictable entries of all shares together. The shares' own limits add up to it, but a share
    /// exceeds its own limit when a new share lowers its guarantee, or when it receives copies from other stores.
    /// </summary>
    internal UnevictableQuota UnevictableQuota { get; }

    /// <summary>
    /// Adds a share, which lowers the guarantees of all other shares. No memory moves until a store in the new share
    /// needs it.
    /// </summary>
    /// <param name="weight">The size of the share relative to the other shares: a positive, finite number.</param>
    /// <param name="isActive">False to lower the other guarantees only when the share is first written to.</param>
    /// <returns>The share. Dispose it after its stores.</returns>
    public BudgetShare AddShare(double weight, bool isActive = true)
    {
        PoolAccount[] accounts = Array.ConvertAll(_pools, pool => new PoolAccount(pool));
        var share = new BudgetShare(this, weight, accounts) { IsActive = isActive };
        using (_lock.Enter())
        {
            _shares.Add(share);
            long bytesWhenActive = (long)Math.Round(Bytes * GetFractionsLocked(activated: share)[^1]);
            share.PlannedBytes = Math.Max(Math.Min(bytesWhenActive, GetPlannedBytes(weight)), MinShareBytes);
            UpdateGuaranteesLocked(activated: null);
        }

        return share;
    }

    /// <summary>
    /// Finds the memory that stores no longer use, so that other stores can borrow it. Call this method a few times per
    /// second. The budget and the guarantees hold without it.
    /// </summary>
    public void Tick()
    {
        foreach (PagePool pool in _pools) pool.Tick();
    }

    /// <summary>Verifies that the stores hold no more pages than the budget has. Intended for tests.</summary>
    /// <returns>One message for each inconsistency.</returns>
    internal IReadOnlyList<string> CheckConsistency()
    {
        List<string> errors = [];
        foreach (PagePool pool in _pools) pool.CheckConsistency(errors);
        return errors;
    }

    internal void RemoveShare(BudgetShare share)
    {
        using (_lock.Enter())
        {
            if (_shares.Remove(share)) UpdateGuaranteesLocked(activated: null);
        }
    }

    internal void SetActive(BudgetShare share, bool isActive)
    {
        using (_lock.Enter())
        {
            // A writer that sees an active share does not wait for this lock, so the guarantee must come first.
            if (!isActive) share.IsActive = false;
            UpdateGuaranteesLocked(activated: isActive ? share : null);
            share.IsActive = isActive;
        }
    }

    private long GetPlannedBytes(double weight) => (long)(Bytes * Math.Min(weight / _plannedWeight, 1));

    private void UpdateGuaranteesLocked(BudgetShare? activated)
    {
        double[] fractions = GetFractionsLocked(activated);
        for (int i = 0; i < fractions.Length; i++)
        {
            _shares[i].GuaranteedBytes = (long)Math.Round(Bytes * fractions[i]);
            _shares[i].UnevictableQuota.BudgetBytes = _shares[i].GuaranteedBytes;
        }

        for (int pool = 0; pool < _pools.Length; pool++)
        {
            _pools[pool].SetAccounts([.. _shares.Select(share => share.Accounts[pool])], fractions);
        }
    }

    // Returns each share's fraction of the budget. The fractions of the active shares, including the one that is about
    // to be activated, add up to 1. The other fractions are 0.
    private double[] GetFractionsLocked(BudgetShare? activated)
    {
        BudgetShare[] active = [.. _shares.Where(IsCounted)];
        if (active.Length == 0) return new double[_shares.Count];

        // Divide the weights by the highest weight before adding them up, so that the sum cannot overflow.
        double highest = active.Max(share => share.Weight);
        double minWeight = active.Sum(share => share.Weight / highest) * MinShareBytes / Bytes;
        double total = active.Sum(GetWeight);
        return [.. _shares.Select(share => IsCounted(share) ? GetWeight(share) / total : 0)];

        bool IsCounted(BudgetShare share) => share.IsActive || share == activated;

        double GetWeight(BudgetShare share) => Math.Max(share.Weight / highest, minWeight);
    }
}
