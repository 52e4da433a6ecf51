using System.Collections.Concurrent;

namespace Pinyon.AspNetCore.Hybrid.Levels;

/// <summary>
/// The in-process (L1) cache of deserialized objects, bounded by entry count and by size. Reads are lock-free.
/// </summary>
internal sealed class FirstLevel
{
    // Eviction uses SIEVE (Zhang et al., NSDI 2024). A hit only sets the entry's visited flag. To evict, a pointer (the
    // "hand") moves from the oldest entry towards the newest, clears each flag that it passes, and evicts the first
    // entry whose flag is not set. Entries that are read only once are evicted quickly, so a scan does not flush the
    // cache.

    /// <summary>Limits the size of a single entry to the cache's byte limit divided by this number.</summary>
    private const int LargestPart = 4;

    private readonly ConcurrentDictionary<string, LocalEntry> _entries = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, LocalEntry>.AlternateLookup<ReadOnlySpan<char>> _bySpan;
    private readonly LinkedList<LocalEntry> _order = [];
    private readonly ConcurrentQueue<string> _evicted = [];
    private readonly Lock _lock = new();
    private readonly HybridEvents _events;
    private readonly long _maxBytes;
    private LinkedListNode<LocalEntry>? _hand;
    private int _maxEntries;
    private long _bytes;

    public FirstLevel(PinyonHybridCacheOptions options, HybridEvents events)
    {
        _maxEntries = options.MaximumLocalEntries;
        _maxBytes = options.MaximumLocalBytes;
        _events = events;
        _bySpan = _entries.GetAlternateLookup<ReadOnlySpan<char>>();
        events.Observe(
            "pinyon.hybrid.local.entries",
            () => _order.Count,
            "{entry}",
            "Number of entries in the in-process (L1) cache of HybridCache.");
        events.Observe(
            "pinyon.hybrid.local.usage",
            () => _bytes,
            "By",
            "Estimated memory used by the in-process (L1) cache of HybridCache, in bytes.");
    }

    public LocalEntry? Find(string key) => _entries.TryGetValue(key, out LocalEntry? entry) ? entry : null;

    public LocalEntry? Find(ReadOnlySpan<char> key) => _bySpan.TryGetValue(key, out LocalEntry? entry) ? entry : null;

    /// <summary>
    /// Returns true if the cache is enabled and an entry of <paramref name="size"/> bytes is small enough to be stored.
    /// </summary>
    public bool Takes(long size) => _maxEntries > 0 && size <= _maxBytes / LargestPart;

    /// <summary>
    /// Adds an entry or replaces the entry with the same key, evicting other entries as needed. If the new entry is too
    /// large, only removes the old one.
    /// </summary>
    public void Put(LocalEntry entry)
    {
        lock (_lock)
        {
            LocalEntry? old = Find(entry.Key);
            if (!Takes(entry.Size))
            {
                RemoveLocked(old);
                return;
            }

            UnlinkLocked(old);
            while (_order.Count >= _maxEntries || _bytes + entry.Size > _maxBytes) _evicted.Enqueue(EvictLocked());
            entry.IsUsed = old is { IsUsed: true };
            entry.Place = _order.AddLast(entry);
            _bytes += entry.Size;
            _entries[entry.Key] = entry;
        }
    }

    /// <summary>
    /// Reports the evictions that <see cref="Put"/> has queued. Call this method without holding any lock, because it
    /// invokes the application's event callback.
    /// </summary>
    public void AnnounceEvictions()
    {
        while (_evicted.TryDequeue(out string? key)) _events.Note(HybridEventKind.Evicted, key);
    }

    /// <summary>
    /// Removes <paramref name="entry"/> from the cache. Does nothing if another entry has since replaced it under the
    /// same key.
    /// </summary>
    public void Remove(LocalEntry? entry)
    {
        if (entry is null) return;
        lock (_lock) RemoveLocked(entry);
    }

    /// <summary>
    /// Removes all entries whose time in the L1 cache has elapsed, and all local-only entries that have been
    /// invalidated by a tag or a clear.
    /// </summary>
    public void Sweep(long now)
    {
        foreach ((_, LocalEntry entry) in _entries)
        {
            if (now >= entry.KeptUntil || entry.Private?.AreIntact(entry, now) == false) Remove(entry);
        }
    }

    /// <summary>Removes all entries, and disables the cache so that it stores no new ones.</summary>
    public void Close()
    {
        lock (_lock) _maxEntries = 0;
        Sweep(long.MaxValue);
    }

    private string EvictLocked()
    {
        // Limit the scan to one full pass over the entries. Concurrent readers keep setting the visited flags, so the
        // scan might otherwise never end.
        _hand ??= _order.First!;
        for (int left = _order.Count; left > 0 && _hand.Value.IsUsed; left--)
        {
            _hand.Value.IsUsed = false;
            _hand = _hand.Next ?? _order.First!;
        }

        LocalEntry victim = _hand.Value;
        RemoveLocked(victim);
        return victim.Key;
    }

    private void RemoveLocked(LocalEntry? entry)
    {
        if (entry is not null && _entries.TryRemove(new(entry.Key, entry))) UnlinkLocked(entry);
    }

    private void UnlinkLocked(LocalEntry? entry)
    {
        if (entry?.Place is not { } place) return;
        if (_hand == place) _hand = place.Next;
        _order.Remove(place);
        _bytes -= entry.Size;
    }
}
