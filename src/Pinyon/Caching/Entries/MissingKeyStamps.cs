using System.Collections.Concurrent;

namespace Pinyon.Entries;

/// <summary>
/// Remembers a stamp for each missing key that a caller watches, until the key is written. A caller that finds the same
/// stamp later knows that the key has been missing all the time. Use a key only while holding its lock.
/// </summary>
/// <param name="capacity">The maximum number of stamps. Beyond it, the oldest stamp is forgotten.</param>
internal sealed class MissingKeyStamps(int capacity)
{
    private readonly OrderedLock _lock = new();
    private readonly Queue<KeyValuePair<ulong, ulong>> _order = new();

    /// <summary>The stamps by key hash. Null until a key is watched, so that writes skip the lookup.</summary>
    private volatile ConcurrentDictionary<ulong, ulong>? _stamps;

    /// <summary>Returns a key's stamp, and makes it <paramref name="newStamp"/> if the key has none.</summary>
    public ulong GetOrAdd(ulong keyHash, ulong newStamp)
    {
        using (_lock.Enter())
        {
            ConcurrentDictionary<ulong, ulong> stamps = _stamps ??= new();
            if (!stamps.TryAdd(keyHash, newStamp)) return stamps[keyHash];
            _order.Enqueue(new(keyHash, newStamp));
            if (_order.Count > capacity) stamps.TryRemove(_order.Dequeue());
            return newStamp;
        }
    }

    /// <summary>Forgets the stamp of a key that is being written.</summary>
    public void Remove(ulong keyHash)
    {
        if (_stamps is { } stamps && stamps.ContainsKey(keyHash)) stamps.TryRemove(keyHash, out _);
    }
}
