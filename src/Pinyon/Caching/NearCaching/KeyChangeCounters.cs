using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Views.Slots;

namespace Pinyon.NearCaching;

/// <summary>
/// Counts the changes of each key, so that an in-process object cache (L1) can tell whether its copy is still current.
/// A key's counter is incremented before a local write to the key, and when the key's owner sends an invalidation.
/// </summary>
/// <param name="watermarks">Records the group's clears, each of which counts as a change to every key.</param>
internal sealed class KeyChangeCounters(InvalidationWatermarks watermarks)
{
    // The node does not know which objects an L1 cache holds. Instead, the L1 cache reads the key's counter before
    // requesting the entry, and its object is valid while the counter is unchanged. An invalidation is therefore a
    // single increment, and works even if it arrives before the requested entry.
    //
    // Keys share 65,536 counters by hash, so an invalidation also affects unrelated keys. Each of those costs one round
    // trip, in which the owner confirms that the value is unchanged. At 200 invalidations per second, that happens to
    // an object about every five minutes.

    private const int CounterCount = 1 << 16;

    /// <summary>
    /// The change counters, indexed by key hash. The 256 KB array is allocated when an L1 cache first reads a counter.
    /// </summary>
    private int[]? _counters;

    /// <summary>Records the invalidations of whole slots, which the counters of their keys do not include.</summary>
    public SlotChangeTable Slots { get; } = new();

    /// <summary>Returns a key's current change count, which also increases with every clear.</summary>
    /// <param name="key">The hash of the key.</param>
    public long GetCount(ulong key) =>
        watermarks.ClearCount + Volatile.Read(ref (_counters ?? Allocate())[(ushort)key]);

    /// <summary>Increments the change counters of the given keys, which invalidates their L1 objects.</summary>
    public void Increment(PeerItem[] items)
    {
        for (int i = 0; i < items.Length; i++) Increment(items[i].Key.Hash);
    }

    public void Increment(ulong keyHash)
    {
        if (Volatile.Read(ref _counters) is { } counters) Interlocked.Increment(ref counters[(ushort)keyHash]);
    }

    private int[] Allocate() => Interlocked.CompareExchange(ref _counters, new int[CounterCount], null) ?? _counters;
}
