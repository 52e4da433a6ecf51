using Pinyon.Entries;
using Pinyon.Peers;

namespace Pinyon.Copies;

/// <summary>
/// Per-key change counters for validating L1 objects. A key's counter is incremented before a local write to the key,
/// and when the key's owner sends an invalidation.
/// </summary>
/// <param name="floors">
/// The group's invalidation watermarks. Raising any watermark counts as a change to every key.
/// </param>
internal sealed class KeyStamps(EntryFloors floors)
{
    // The node does not know which objects an L1 cache holds. Instead, the L1 cache reads the key's counter before
    // requesting the entry, and its object is valid while the counter is unchanged. An invalidation is therefore a
    // single increment, and works even if it overtakes the reply.
    //
    // Keys share 65,536 counters by hash. A collision costs one extra round trip that transfers no value. At 6,500
    // invalidations per second, collisions are as frequent as the normal expiration of cached objects.

    private const int Count = 1 << 16;

    /// <summary>
    /// The change counters, indexed by key hash. The 256 KB array is allocated when an L1 cache first reads a counter.
    /// </summary>
    private int[]? _keys;
    private int _all;

    /// <summary>
    /// Returns a key's current change count, which also increases with every group-wide invalidation.
    /// </summary>
    /// <param name="key">The hash of the key.</param>
    public long Of(ulong key) =>
        floors.Raises + Volatile.Read(ref _all) + Volatile.Read(ref (_keys ?? Allocate())[(ushort)key]);

    /// <summary>Increments the change counters of the given keys, which invalidates their L1 objects.</summary>
    /// <param name="items">The keys that are about to change. An empty array means all keys.</param>
    public void Raise(PeerItem[] items)
    {
        if (items.Length == 0) Interlocked.Increment(ref _all);
        for (int i = 0; i < items.Length; i++) Raise(items[i].Key);
    }

    public void Raise(in CacheKey key)
    {
        if (Volatile.Read(ref _keys) is { } keys) Interlocked.Increment(ref keys[(ushort)key.Hash]);
    }

    private int[] Allocate() => Interlocked.CompareExchange(ref _keys, new int[Count], null) ?? _keys;
}
