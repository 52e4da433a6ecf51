using System.Collections.Concurrent;

namespace Pinyon.AspNetCore.Hybrid.Tiers;

/// <summary>
/// The in-process (L1) cache of deserialized objects, bounded by entry count and by size. Reads are lock-free.
/// </summary>
internal sealed class L1Cache
{
    // Eviction uses SIEVE (Zhang et al., NSDI 2024). A hit only sets the entry's visited flag. To evict, a pointer (the
    // "hand") moves from the oldest entry towards the newest, clears each flag that it passes, and evicts the first
    // entry whose flag is not set. Entries that are read only once are evicted quickly, so a scan does not flush the
    // cache.

    /// <summary>Limits a single entry to a quarter of the L1 cache's maximum size in bytes.</summary>
    private const int MaxEntrySizeDivisor = 4;

    private readonly ConcurrentDictionary<string, L1Entry> _entries = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, L1Entry>.AlternateLookup<ReadOnlySpan<char>> _bySpan;
    private readonly LinkedList<L1Entry> _evictionOrder = [];
    private readonly ConcurrentQueue<string> _evictedKeys = [];
    private readonly OrderedLock _lock = new();
    private readonly HybridEventReporter? _events;
    private readonly long _maxBytes;
    private LinkedListNode<L1Entry>? _hand;
    private int _maxEntries;
    private long _bytes;

    /// <summary>Creates a cache that reports neither evictions nor metrics.</summary>
    public L1Cache(int maxEntries, long maxBytes)
    {
        _maxEntries = maxEntries;
        _maxBytes = maxBytes;
        _bySpan = _entries.GetAlternateLookup<ReadOnlySpan<char>>();
    }

    /// <summary>Creates the cache of a <c>HybridCache</c>.</summary>
    public L1Cache(PinyonHybridCacheOptions options, HybridEventReporter events, bool isEnabled)
        : this(isEnabled ? options.MaxLocalEntries : 0, options.MaxLocalBytes)
    {
        _events = events;
        events.CreateObservableMetric(
            "pinyon.hybrid.local.entries",
            () => _evictionOrder.Count,
            "{entry}",
            "Number of entries in the in-process (L1) cache of HybridCache.");
        events.CreateObservableMetric(
            "pinyon.hybrid.local.usage",
            () => _bytes,
            "By",
            "Estimated memory used by the in-process (L1) cache of HybridCache, in bytes.");
    }

    public L1Entry? Find(string? key) =>
        key is not null && _entries.TryGetValue(key, out L1Entry? entry) ? entry : null;

    public L1Entry? Find(ReadOnlySpan<char> key) => _bySpan.TryGetValue(key, out L1Entry? entry) ? entry : null;

    /// <summary>
    /// Returns true if the cache is enabled and an entry of <paramref name="size"/> bytes is small enough to be stored.
    /// </summary>
    public bool CanStore(long size) => _maxEntries > 0 && size <= _maxBytes / MaxEntrySizeDivisor;

    /// <summary>
    /// Adds an entry or replaces the entry with the same key, evicting other entries as needed. If the new entry is too
    /// large, only removes the old one.
    /// </summary>
    public void Put(L1Entry entry)
    {
        using (_lock.Enter())
        {
            L1Entry? old = Find(entry.Key);
            if (!CanStore(entry.Size))
            {
                RemoveLocked(old);
                return;
            }

            UnlinkLocked(old);
            while (_evictionOrder.Count >= _maxEntries || _bytes + entry.Size > _maxBytes)
            {
                string evicted = EvictLocked();
                if (_events is not null) _evictedKeys.Enqueue(evicted);
            }

            entry.IsVisited = old is { IsVisited: true };
            entry.EvictionNode = _evictionOrder.AddLast(entry);
            _bytes += entry.Size;
            _entries[entry.Key] = entry;
        }
    }

    /// <summary>
    /// Reports the evictions that <see cref="Put"/> has queued. Call this method without holding any lock, because it
    /// invokes the application's event callback.
    /// </summary>
    public void ReportEvictions()
    {
        while (_evictedKeys.TryDequeue(out string? key)) _events!.Report(HybridCacheEventKind.Evicted, key);
    }

    /// <summary>
    /// Removes <paramref name="entry"/> from the cache. Does nothing if another entry has since replaced it under the
    /// same key.
    /// </summary>
    public void Remove(L1Entry? entry)
    {
        if (entry is null) return;
        using (_lock.Enter()) RemoveLocked(entry);
    }

    /// <summary>
    /// Removes all entries whose time in the L1 cache has elapsed, or that a clear or a removal by tag or prefix has
    /// invalidated.
    /// </summary>
    /// <param name="now">The current time on the clock by which entries expire.</param>
    public void Sweep(long now)
    {
        foreach ((_, L1Entry entry) in _entries)
        {
            if (now >= entry.RetainedUntil || !entry.CheckRemovals()) Remove(entry);
        }
    }

    /// <summary>Removes all entries, and disables the cache so that it stores no new ones.</summary>
    public void Close()
    {
        using (_lock.Enter()) _maxEntries = 0;
        Sweep(long.MaxValue);
    }

    private string EvictLocked()
    {
        // Search for an entry whose visited flag is not set, but stop after one full pass. Concurrent readers keep
        // setting the flags, so the search might otherwise never end.
        _hand ??= _evictionOrder.First!;
        for (int remaining = _evictionOrder.Count; remaining > 0 && _hand.Value.IsVisited; remaining--)
        {
            _hand.Value.IsVisited = false;
            _hand = _hand.Next ?? _evictionOrder.First!;
        }

        L1Entry victim = _hand.Value;
        RemoveLocked(victim);
        return victim.Key;
    }

    private void RemoveLocked(L1Entry? entry)
    {
        if (entry is not null && _entries.TryRemove(new(entry.Key, entry))) UnlinkLocked(entry);
    }

    private void UnlinkLocked(L1Entry? entry)
    {
        if (entry?.EvictionNode is not { } node) return;
        if (_hand == node) _hand = node.Next;
        _evictionOrder.Remove(node);
        _bytes -= entry.Size;
    }
}
