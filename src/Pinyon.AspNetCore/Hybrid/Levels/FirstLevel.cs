using System.Collections.Concurrent;

namespace Pinyon.AspNetCore.Hybrid.Levels;

/// <summary>The objects that this instance keeps, bounded in number and bytes. Readers take no lock.</summary>
internal sealed class FirstLevel
{
    // Eviction is SIEVE (Zhang et al., NSDI 2024): a hit only sets a flag. A hand moves from the oldest entry to the
    // newest, clears the flags that it meets, and evicts the first entry without one. Keys that are read once leave
    // soon, so a scan does not push out the others.

    /// <summary>No object takes more than this part of the bytes.</summary>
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
        (_maxEntries, _maxBytes, _events) = (options.MaximumLocalEntries, options.MaximumLocalBytes, events);
        _bySpan = _entries.GetAlternateLookup<ReadOnlySpan<char>>();
        events.Observe("pinyon.hybrid.local.entries", () => _order.Count, "{entry}", "Objects in the first level.");
        events.Observe("pinyon.hybrid.local.usage", () => _bytes, "By", "What the first level's objects count for.");
    }

    public LocalEntry? Find(string key) => _entries.TryGetValue(key, out LocalEntry? entry) ? entry : null;

    public LocalEntry? Find(ReadOnlySpan<char> key) => _bySpan.TryGetValue(key, out LocalEntry? entry) ? entry : null;

    /// <summary>Whether an object of that size would be kept.</summary>
    public bool Takes(long size) => _maxEntries > 0 && size <= _maxBytes / LargestPart;

    /// <summary>Keeps an entry in the place of the one that its key has.</summary>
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

    /// <summary>Call it after a put, outside of all locks: it runs the application's handler.</summary>
    public void AnnounceEvictions()
    {
        while (_evicted.TryDequeue(out string? key)) _events.Note(HybridEventKind.Evicted, key);
    }

    /// <summary>Removes this entry, but not one that has replaced it.</summary>
    public void Remove(LocalEntry? entry)
    {
        if (entry is null) return;
        lock (_lock) RemoveLocked(entry);
    }

    /// <summary>Lets go of the objects whose time is over.</summary>
    public void Sweep(long now)
    {
        foreach ((_, LocalEntry entry) in _entries)
        {
            if (now >= entry.KeptUntil || entry.Private?.AreIntact(entry, now) == false) Remove(entry);
        }
    }

    /// <summary>Lets go of all objects, and keeps none from now on.</summary>
    public void Close()
    {
        lock (_lock) _maxEntries = 0;
        Sweep(long.MaxValue);
    }

    private string EvictLocked()
    {
        // Readers keep setting flags, so the hand goes round once at most.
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
