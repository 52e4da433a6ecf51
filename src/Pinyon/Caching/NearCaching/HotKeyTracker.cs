using System.Collections.Concurrent;
using System.Collections.Frozen;
using Pinyon.Store;
using Pinyon.Store.Tracking;

namespace Pinyon.NearCaching;

/// <summary>
/// Tracks which of this node's keys are hot and may therefore be near-cached: keys with a high recent read rate,
/// keys whose large values cause as much traffic, and keys that their writer marked as hot.
/// </summary>
/// <param name="store">The store that measures the read rates.</param>
/// <param name="minReadsPerSecond">The minimum reads per second for a hot key. With 0, every key is hot.</param>
internal sealed class HotKeyTracker(EntryStore store, double minReadsPerSecond)
{
    /// <summary>The most keys that can be hot because of their read rate.</summary>
    public const int MaxMeasured = 1024;

    /// <summary>The interval between updates of the measured hot keys, in milliseconds.</summary>
    private const long UpdateInterval = 1000;

    private const int MaxMarked = 1024;

    /// <summary>The bytes of a large value that count as one read.</summary>
    private const int BytesPerRead = 16 << 10;

    // Large values have their own sketch, because frequent small reads would displace them from that of the store.
    private readonly OrderedLock _largeLock = new();
    private readonly HotKeySketch _large = new();
    private readonly OrderedLock _markLock = new();
    private readonly Queue<KeyValuePair<ulong, long>> _markOrder = new();
    private readonly ConcurrentDictionary<ulong, long> _marked = new();
    private FrozenSet<ulong> _measured = [];
    private long _markSequence;
    private long _measuredAt = long.MinValue / 2;

    /// <summary>Whether no key counts as hot.</summary>
    public bool IsDisabled { get; init; }

    /// <summary>Returns whether a key is hot, either by its read rate or because its writer marked it.</summary>
    /// <param name="key">The hash of the key.</param>
    public bool Contains(ulong key) =>
        !IsDisabled && (minReadsPerSecond <= 0 || _measured.Contains(key) || _marked.ContainsKey(key));

    /// <summary>Records that another node has read a large value.</summary>
    /// <param name="key">The hash of the key.</param>
    /// <param name="length">The length of the value in bytes.</param>
    public void RecordLargeRead(ulong key, long length)
    {
        using (_largeLock.Enter()) _large.RecordReads(key, entry: 0, (int)(length / BytesPerRead));
    }

    /// <summary>Updates the set of hot keys from the read rates, at most once per second.</summary>
    public void Tick(long now)
    {
        if (now - _measuredAt < UpdateInterval) return;
        _measuredAt = now;
        if (_measured.Count == 0 && store.Statistics.Entries == 0) return;

        IReadOnlyList<HotEntry> large;
        using (_largeLock.Enter())
        {
            _large.Decay(now);
            large = _large.GetTop(MaxMeasured);
        }

        _measured = store.GetHotKeys(MaxMeasured, now)
            .TakeWhile(key => key.ReadsPerSecond >= minReadsPerSecond)
            .Select(key => new EntryKey(key.Key.Span).Hash)
            .Concat(large.TakeWhile(key => key.ReadsPerSecond >= minReadsPerSecond).Select(key => key.Hash))
            .ToFrozenSet();
    }

    /// <summary>
    /// Records whether the latest write of a key declared it hot, which makes it eligible for near caches regardless of
    /// its read rate. Only the 1,024 most recently marked keys are remembered.
    /// </summary>
    /// <param name="key">The hash of the key.</param>
    /// <param name="isHot">Whether the latest write marked the key as hot.</param>
    public void Mark(ulong key, bool isHot)
    {
        bool isMarked = Volatile.Read(ref _markSequence) > 0 && _marked.ContainsKey(key);
        if (isMarked != isHot) ChangeMark(key, isHot);
    }

    private void ChangeMark(ulong key, bool isHot)
    {
        if (!isHot)
        {
            _marked.TryRemove(key, out _);
            return;
        }

        using (_markLock.Enter())
        {
            var mark = KeyValuePair.Create(key, ++_markSequence);
            _marked[key] = mark.Value;
            _markOrder.Enqueue(mark);
            // If there are too many hot marks, remove the oldest. The removal must match both the key and the mark's
            // sequence number, so a key that has been marked again since then stays hot.
            if (_markOrder.Count > MaxMarked) _marked.TryRemove(_markOrder.Dequeue());
        }
    }
}
