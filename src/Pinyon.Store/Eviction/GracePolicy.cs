using System.Numerics;

namespace Pinyon.Store.Eviction;

/// <summary>
/// Decides which new entries wait in the grace queue of <see cref="WTinyLfuPolicy"/> before they must compete for
/// admission, and for how long. The queue keeps sessions, locks and counters, which have no requests to compete with.
/// </summary>
/// <param name="entries">The accessor for the shard's entries.</param>
/// <param name="queue">The grace queue, in the order of addition.</param>
/// <param name="expectedEntries">The estimated number of entries in the cache.</param>
internal sealed class GracePolicy(PolicyEntryAccessor entries, LinkedQueue queue, long expectedEntries)
{
    // The queue is small, so it helps only if the bulk of the additions stays out of it. The command does not identify
    // that bulk: a PHP session is written after a miss, just like a cached page, and a replica sees no misses at all.
    // The rate does. Entries are divided into classes by their key pattern and by the magnitudes of their size and time
    // to live, and each class has two decaying counters of added charge. One counts new keys. The other counts
    // returning keys, which were evicted recently, so that sessions stand out even in the class of a loop.
    //
    // An entry leaves the queue when the queue is over its capacity, when its class becomes a flood, or after one to
    // two grace periods.

    /// <summary>The grace queue holds at most the cache's capacity divided by this number.</summary>
    private const int CapacityDivisor = 10;

    // A class whose new keys exceed half of the queue is a flood, such as a scan, a bulk load or the long tail of a
    // large key space. The other half of the queue survives the start of a flood.
    private const int FloodDivisor = 2 * CapacityDivisor;
    private const int SlowDivisor = 4 * FloodDivisor;
    private const int RareDivisor = 64 * FloodDivisor;
    private const int MinorityDivisor = 8;
    private const double DominantFraction = 0.75;
    private const int MaxClasses = 64;
    private const long HalfLifeMilliseconds = 1_500;
    private const long GracePeriodMilliseconds = 300_000;

    // Size classes end at 256 B, 1 KiB and 4 KiB. Lifetime classes end at 2 s, 4 s and so on, up to six days.
    private const int SizeClasses = 4;
    private const int SizeUnitBytes = 64;
    private const int LifetimeClasses = 20;
    private const int LifetimeUnitMilliseconds = 1_024;

    private readonly EvictedKeyTable _evictedKeys = new(expectedEntries);
    private readonly KeyPatternDetector _patterns = new();
    private readonly uint[] _classIds = new uint[MaxClasses];
    private readonly long[] _newCharge = new long[MaxClasses];
    private readonly long[] _returningCharge = new long[MaxClasses];
    private long _totalCharge;
    private long _halfLives;
    private long _periodStartedAt;

    // The oldest queued entry, if it is known not to belong to a flood. Saves classifying it for every eviction.
    private uint _checkedEntry;

    public long Bytes => _evictedKeys.Bytes + _patterns.Bytes + MaxClasses * (sizeof(uint) + 2 * sizeof(long));

    /// <summary>Whether the LRU window is kept small for a loop or a stable working set.</summary>
    public bool IsWindowSmall { get; set; }

    public void OnEvicted(ulong hash) => _evictedKeys.Add(hash);

    /// <summary>Counts an added entry, and returns whether it may enter the grace queue.</summary>
    /// <param name="entry">The entry.</param>
    /// <param name="hash">The hash of the entry's key.</param>
    /// <param name="charge">The entry's charge.</param>
    /// <param name="capacity">The capacity of the whole cache.</param>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    public bool OnAdding(uint entry, ulong hash, int charge, long capacity, long now)
    {
        Decay(now);
        int entryClass = FindOrAddClass(Classify(entry, charge, capacity, now, isAdding: true));
        bool wasFlood = IsFlood(entryClass, capacity);
        _totalCharge += charge;
        bool isReturning = _evictedKeys.Remove(hash);
        long[] counters = isReturning ? _returningCharge : _newCharge;

        // A counter saturates at twice the flood limit, so that a long flood is soon forgotten.
        counters[entryClass] = Math.Min(counters[entryClass] + charge, 2 * (capacity / FloodDivisor) + 1);
        long newCharge = _newCharge[entryClass];
        long returningCharge = _returningCharge[entryClass];
        if (IsFlood(entryClass, capacity) != wasFlood) _checkedEntry = 0;

        // 1. Reject floods, and returning keys unless they are as rare as sessions that are written again.
        if (IsFlood(entryClass, capacity)) return false;
        if (isReturning && returningCharge > capacity / RareDivisor) return false;
        if (IsPartOfFlood(newCharge, capacity)) return false;

        // 2. Accept entries that do not dominate the additions, because the window is not sized for them.
        if (newCharge + returningCharge < _totalCharge * DominantFraction) return true;
        if (IsWindowSmall && newCharge < _totalCharge / MinorityDivisor) return true;

        // 3. Leave the bulk of the workload to the window, unless it may consist of sessions. Those usually expire,
        //    and are rarely added again after an eviction.
        bool isRefilled = returningCharge > newCharge / MinorityDivisor;
        if (entries.GetExpirationTime(entry) != long.MaxValue) return IsWindowSmall || !isRefilled;
        return IsWindowSmall && !isRefilled && newCharge <= capacity / SlowDivisor;
    }

    /// <summary>Returns whether the oldest entry must leave the grace queue.</summary>
    /// <param name="capacity">The capacity of the whole cache.</param>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    public bool MustReleaseOldest(long capacity, long now)
    {
        uint oldest = queue.Back;
        if (oldest == 0) return false;
        if (queue.TotalCharge > capacity / CapacityDivisor) return true;
        if (now - _periodStartedAt >= GracePeriodMilliseconds)
        {
            // The idle mark identifies the entries that were already queued when the period started.
            if (queue.IsBackIdle) return true;
            queue.MarkAllIdle();
            _periodStartedAt = now;
        }

        if (oldest == _checkedEntry) return false;
        _checkedEntry = oldest;
        uint classId = Classify(oldest, entries.GetCharge(oldest), capacity, now, isAdding: false);
        int entryClass = _classIds.AsSpan().IndexOf(classId);
        return entryClass >= 0 && IsFlood(entryClass, capacity);
    }

    private bool IsFlood(int entryClass, long capacity) => _newCharge[entryClass] > capacity / FloodDivisor;

    // A flood can consist of many classes. The slowest classes then get grace, up to the flood limit in total.
    private bool IsPartOfFlood(long newCharge, long capacity)
    {
        long remaining = capacity / FloodDivisor;
        if (_totalCharge <= remaining) return false;
        foreach (long other in _newCharge) remaining -= other <= newCharge ? other : 0;
        return remaining < 0;
    }

    // Returns the index of a class's counters. An unknown class replaces the class with the least added charge.
    private int FindOrAddClass(uint classId)
    {
        int index = _classIds.AsSpan().IndexOf(classId);
        if (index >= 0) return index;
        index = 0;
        for (int i = 1; i < MaxClasses; i++)
        {
            if (_newCharge[i] + _returningCharge[i] < _newCharge[index] + _returningCharge[index]) index = i;
        }

        _classIds[index] = classId;
        _newCharge[index] = 0;
        _returningCharge[index] = 0;
        return index;
    }

    private uint Classify(uint entry, int charge, long capacity, long now, bool isAdding)
    {
        uint pattern = _patterns.Add(entries.GetKeyStart(entry), isAdding ? charge : 0, capacity / CapacityDivisor);
        long lifetime = Math.Max(entries.GetExpirationTime(entry) - now, 0);
        int lifetimeClass = BitOperations.Log2((ulong)lifetime / LifetimeUnitMilliseconds);
        int sizeClass = BitOperations.Log2((uint)charge / SizeUnitBytes) / 2;
        int kind = Math.Min(lifetimeClass, LifetimeClasses - 1) * SizeClasses + Math.Min(sizeClass, SizeClasses - 1);
        return pattern ^ (uint)kind;
    }

    private void Decay(long now)
    {
        long elapsed = now / HalfLifeMilliseconds - _halfLives;
        if (elapsed <= 0) return;
        _halfLives += elapsed;
        int shift = (int)Math.Min(elapsed, 63);
        _totalCharge >>= shift;
        foreach (ref long counter in _newCharge.AsSpan()) counter >>= shift;
        foreach (ref long counter in _returningCharge.AsSpan()) counter >>= shift;
    }
}
