using Pinyon.Analysis;

namespace Pinyon.AspNetCore.L1;

/// <summary>
/// Limits the entries of one or more L1 caches, and decides which objects they admit and evict. The caches have no
/// shares: an entry competes with those of all caches, so each cache gets memory by its use.
/// </summary>
/// <param name="maxBytes">The limit of the entries' estimated memory.</param>
/// <param name="maxEntries">The limit of the number of entries.</param>
internal sealed class L1Budget(long maxBytes, int maxEntries = int.MaxValue)
{
    // Eviction is CLOCK with a small counter (generalized CLOCK: Smith, 1978). A read raises an entry's count of uses.
    // A hand passes the entries, lowers each count, and evicts the first entry whose count is zero.
    //
    // A full budget admits an object at its second miss, if the first was recent (the doorkeeper of TinyLFU: Einziger,
    // Friedman & Manes, 2017). A table of hashes remembers half as many misses as there are entries. A scan therefore
    // evicts nothing, and pays for no copies.

    /// <summary>Limits a single entry to a quarter of the maximum size in bytes.</summary>
    private const int MaxEntrySizeDivisor = 4;

    /// <summary>The most entries that one eviction passes. If all of them are in use, the next is evicted.</summary>
    private const int MaxPassedEntries = 32;

    private const int MinRecentMisses = 64;

    /// <summary>The number of places in which the table of recent misses can have a key.</summary>
    private const int Ways = 4;

    private readonly List<IEvictable> _caches = [];
    private uint[] _recentMisses = [];
    private EvictionHand _missHand;
    private EvictionHand _hand;

    /// <summary>An L1 cache, whatever the type of its keys is.</summary>
    public interface IEvictable
    {
        int Count { get; }

        /// <summary>Lowers the uses of the next entry, or evicts it and returns true.</summary>
        /// <param name="spared">An entry that is not evicted.</param>
        /// <param name="isForced">Whether an entry is evicted even if it has uses left.</param>
        bool TryEvictLocked(L1Entry spared, bool isForced);
    }

    /// <summary>The lock of the writers of all caches.</summary>
    public OrderedLock Lock { get; } = new();

    public long Bytes { get; private set; }

    public int Count { get; private set; }

    /// <summary>Whether one more entry of the average size would cause an eviction.</summary>
    public bool IsFull => Count >= maxEntries || maxBytes - Bytes < Bytes / Math.Max(Count, 1);

    /// <summary>The size of the largest entry that is stored, in bytes.</summary>
    public long MaxEntrySize => maxBytes / MaxEntrySizeDivisor;

    /// <summary>Returns whether an entry of <paramref name="size"/> bytes is small enough to be stored.</summary>
    public bool Fits(long size) => maxEntries > 0 && maxBytes > 0 && size <= MaxEntrySize;

    /// <summary>Adds a cache, and returns a number that tells its keys from the equal keys of other caches.</summary>
    public uint Add(IEvictable cache)
    {
        using (Lock.Enter())
        {
            _caches.Add(cache);
            return (uint)((ulong)_caches.Count * Sampler.GoldenRatio);
        }
    }

    /// <summary>Records a miss, and returns whether its key has had a recent one. Races only lose records.</summary>
    public bool RecordMiss(uint keyHash)
    {
        uint[] misses = _recentMisses;
        int wanted = Math.Max(Count / 2, MinRecentMisses);
        if (misses.Length < wanted / 2 || misses.Length > 2 * wanted) _recentMisses = misses = new uint[wanted];

        Span<uint> set = misses.AsSpan((int)(keyHash % (misses.Length - Ways + 1)), Ways);
        if (set.Contains(keyHash)) return true;

        // Vary the replaced record. Otherwise, keys that are read in a cycle would replace each other forever.
        set[_missHand.Advance(Ways)] = keyHash;
        return false;
    }

    /// <summary>Counts an entry that a cache has stored, and evicts others until the limits are kept.</summary>
    public void ChargeLocked(L1Entry entry)
    {
        Bytes += entry.Size;
        Count++;
        int passed = 0;
        while (Count > maxEntries || Bytes > maxBytes)
        {
            bool hasEvicted = AdvanceHandLocked().TryEvictLocked(entry, isForced: passed >= MaxPassedEntries);
            passed = hasEvicted ? 0 : passed + 1;
        }
    }

    public void ReleaseLocked(L1Entry entry)
    {
        Bytes -= entry.Size;
        Count--;
    }

    // Selects each cache in proportion to its entries, so that all entries are passed equally often.
    private IEvictable AdvanceHandLocked()
    {
        int index = 0;
        for (int position = _hand.Advance(Count); position >= _caches[index].Count; index++)
        {
            position -= _caches[index].Count;
        }

        return _caches[index];
    }
}
