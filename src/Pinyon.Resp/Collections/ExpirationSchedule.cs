using Pinyon.Store;

namespace Pinyon.Resp.Collections;

/// <summary>
/// The hashes whose fields expire next, by Unix time in milliseconds. If they do not fit, the latest are forgotten, and
/// a scan must find them again. Thread-safe.
/// </summary>
internal sealed class ExpirationSchedule(long maxBytes)
{
    private const int BytesPerHash = 224;

    private readonly OrderedLock _lock = new();
    private readonly Dictionary<(string Group, ulong KeyHash), Entry> _entries = [];
    private readonly SortedSet<Entry> _order =
        new(Comparer<Entry>.Create(static (a, b) => (a.Time, a.Id).CompareTo((b.Time, b.Id))));

    private long _earliestForgotten = long.MaxValue;
    private long _lastId;
    private long _bytes;

    /// <summary>Makes a hash due at a time, unless it is due earlier.</summary>
    public void Add(string group, ReadOnlySpan<byte> key, long time)
    {
        (string, ulong) name = (group, new EntryKey(key).Hash);
        using (_lock.Enter())
        {
            Entry? known = _entries.GetValueOrDefault(name);
            if (known?.Time <= time) return;
            if (known is not null) RemoveLocked(known);

            _entries[name] = new Entry(time, ++_lastId, group, new CacheKey(key.ToArray()));
            _order.Add(_entries[name]);
            _bytes += BytesPerHash + key.Length;
            while (_bytes > maxBytes)
            {
                _earliestForgotten = Math.Min(_earliestForgotten, _order.Max!.Time);
                RemoveLocked(_order.Max);
            }
        }
    }

    public bool IsDue(long now)
    {
        using (_lock.Enter()) return _order.Min?.Time <= now;
    }

    /// <summary>Removes hashes that are due, and returns their keys by group.</summary>
    public ILookup<string, CacheKey> TakeDue(long now, int maxCount)
    {
        using (_lock.Enter())
        {
            Entry[] due = [.. _order.TakeWhile(entry => entry.Time <= now).Take(maxCount)];
            Array.ForEach(due, RemoveLocked);
            return due.ToLookup(static entry => entry.Group, static entry => entry.Key, StringComparer.Ordinal);
        }
    }

    /// <summary>Returns whether a forgotten hash is due. The caller must then scan.</summary>
    public bool TakeScanRequest(long now)
    {
        using (_lock.Enter())
        {
            if (now < _earliestForgotten) return false;
            _earliestForgotten = long.MaxValue;
            return true;
        }
    }

    private void RemoveLocked(Entry entry)
    {
        _entries.Remove((entry.Group, entry.Key.Hash));
        _order.Remove(entry);
        _bytes -= BytesPerHash + entry.Key.Bytes.Length;
    }

    private sealed record Entry(long Time, long Id, string Group, CacheKey Key);
}
