using System.Diagnostics.CodeAnalysis;

namespace Pinyon.KeyEvents;

/// <summary>A map of watched keys that counts its memory and chooses keys to evict. It is not thread-safe.</summary>
/// <typeparam name="TValue">The data of each key.</typeparam>
/// <param name="bytesPerKey">The memory of an entry apart from its key's bytes.</param>
internal sealed class WatchTable<TValue>(int bytesPerKey)
{
    /// <summary>The most keys that are evicted in advance, so that not every new key needs a scan.</summary>
    private const int MaxEvictedInAdvance = 1024;

    /// <summary>One key in this many is evicted in advance.</summary>
    private const int EvictionDivisor = 16;

    private readonly Dictionary<(string Group, CacheKey Key), TValue> _entries = [];
    private long _evictedKeys;

    public int Count => _entries.Count;

    public long Bytes { get; private set; }

    public bool TryGet(string group, CacheKey key, [MaybeNullWhen(false)] out TValue value) =>
        _entries.TryGetValue((group, key), out value);

    /// <summary>Adds a key unless the table has it. The table keeps the key's bytes.</summary>
    public void Add(string group, CacheKey key, TValue value)
    {
        if (_entries.TryAdd((group, key), value)) Bytes += bytesPerKey + key.Bytes.Length;
    }

    public bool Remove(string group, CacheKey key, [MaybeNullWhen(false)] out TValue value)
    {
        if (!_entries.Remove((group, key), out value)) return false;
        Bytes -= bytesPerKey + key.Bytes.Length;
        return true;
    }

    /// <summary>Removes the keys of one group, or all keys if <paramref name="group"/> is null.</summary>
    /// <param name="group">The group's name, or null.</param>
    /// <param name="onRemoved">Receives the value of each removed key.</param>
    public void Clear(string? group, Action<TValue>? onRemoved = null)
    {
        // A dictionary allows removals during an enumeration.
        foreach ((string keyGroup, CacheKey key) in _entries.Keys)
        {
            if ((group ?? keyGroup) == keyGroup && Remove(keyGroup, key, out TValue? value)) onRemoved?.Invoke(value);
        }

        if (_entries.Count == 0) _entries.TrimExcess();
    }

    /// <summary>
    /// Returns at least <paramref name="minCount"/> keys for the caller to remove. Successive calls move through the
    /// table, so that every key is evicted eventually.
    /// </summary>
    public (string Group, CacheKey Key)[] ChooseVictims(int minCount)
    {
        int count = Math.Min(Math.Max(minCount, Math.Min(Count / EvictionDivisor, MaxEvictedInAdvance)), Count);
        int start = (int)(_evictedKeys % (Count - count + 1));
        _evictedKeys += count;
        return [.. _entries.Keys.Skip(start).Take(count)];
    }
}
