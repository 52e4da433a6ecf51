using Pinyon.Entries;
using Pinyon.Peers;

namespace Pinyon.Copies;

/// <summary>A number for each key that grows before the key changes, here or at an owner that revokes here (R4).
/// </summary>
/// <param name="floors">What was cleared.</param>
internal sealed class KeyStamps(EntryFloors floors)
{
    // A first level keeps objects, of which the node knows nothing. It reads the key's stamp before it asks for the
    // entry, and its object is current while the stamp is the same. So a revocation is one increment, also if it
    // overtakes the answer, and there is no list of objects.
    //
    // Keys share stamps. A collision costs one round trip without a value; at 6,500
    // revocations a second that happens as often as copies end by themselves.

    private const int Count = 1 << 16;

    /// <summary>Null until a first level asks: 256 KB.</summary>
    private int[]? _keys;
    private int _all;

    /// <param name="key">The key's hash.</param>
    public long Of(ulong key) =>
        floors.Raises + Volatile.Read(ref _all) + Volatile.Read(ref (_keys ?? Allocate())[(ushort)key]);

    /// <param name="items">The keys that are about to change; none = all.</param>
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
