using System.Runtime.CompilerServices;

namespace Pinyon.AspNetCore.L1;

/// <summary>
/// The hash table of an L1 cache: one array with linear probing. The methods whose names end with <c>Locked</c> need
/// the lock, and all others are lock-free unless they meet a writer.
/// </summary>
/// <remarks>
/// A removal moves the following slots back into the gap (Knuth, TAOCP 6.4, algorithm R), so there are no tombstones.
/// The array is replaced by a half-full one when it is three quarters full, or only one third. An old array is never
/// changed again, so a reader that still has it sees the state from the start of its call.
/// </remarks>
/// <param name="writeLock">The lock of all writers.</param>
internal sealed class L1Table<TKey>(OrderedLock writeLock)
{
    private const int MinCapacity = 8;

    /// <summary>The most entries that are added to the count, so that a small table has short probes.</summary>
    private const int MaxSpareEntries = 512;

    private volatile L1Slot<TKey>[] _slots = new L1Slot<TKey>[MinCapacity];

    /// <summary>Counts the starts and the ends of removals, so it is odd while a probe can overlook a key.</summary>
    private int _removalEdges;
    private EvictionHand _hand;

    public int Count { get; private set; }

    private int PaddedCount => Count + Math.Min(2 * Count, MaxSpareEntries);

    /// <summary>
    /// Returns the slot of a key, or an empty slot. The caller must check <see cref="L1Slot{TKey}.IsUnchanged"/>, and
    /// even then may have overlooked a key that a concurrent removal has moved.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ref L1Slot<TKey> Probe(scoped L1Key key, out int sequence)
    {
        L1Slot<TKey>[] slots = _slots;
        for (int i = GetHome(key.Hash, slots); ; i = GetNext(i, slots))
        {
            ref L1Slot<TKey> slot = ref slots[i];
            sequence = Volatile.Read(ref slot.Sequence);
            if (slot.Hash == key.Hash && key.Matches(in slot.Key)) return ref slot;
            if (slot.Hash == 0) return ref slot;
        }
    }

    /// <summary>Returns the slot of a key and its entry, or null. Never overlooks a key.</summary>
    public ref L1Slot<TKey> Find(scoped L1Key key, out L1Entry? entry, out int sequence)
    {
        int removalEdges = Volatile.Read(ref _removalEdges);
        ref L1Slot<TKey> slot = ref Probe(key, out sequence);
        entry = slot.Entry;
        if (slot.IsUnchanged(sequence) && (entry is not null || _removalEdges == (removalEdges & ~1))) return ref slot;

        using (writeLock.Enter())
        {
            slot = ref Probe(key, out sequence);
            entry = slot.Entry;
            return ref slot;
        }
    }

    /// <summary>Stores an entry, and returns the one that it has replaced, or null.</summary>
    public L1Entry? PutLocked(TKey key, L1Entry entry)
    {
        var hashed = L1Key.Of(in key);
        ref L1Slot<TKey> slot = ref Probe(hashed, out _);
        L1Entry? old = slot.Entry;
        slot.Assign(new() { Hash = hashed.Hash, Key = key, Entry = entry, Uses = old is null ? default : slot.Uses });
        if (old is null) Count++;
        if (PaddedCount > _slots.Length * 3L / 4) Resize();
        return old;
    }

    /// <summary>Removes an entry whose key has the given hash. Returns false if the table does not have it.</summary>
    public bool RemoveLocked(uint hash, L1Entry entry)
    {
        L1Slot<TKey>[] slots = _slots;
        int gap = IndexOf(slots, hash, entry);
        if (slots[gap].Entry is null) return false;

        Interlocked.Increment(ref _removalEdges);
        for (int i = GetNext(gap, slots); slots[i].Hash != 0; i = GetNext(i, slots))
        {
            // A slot must not move to a position before its home.
            if (GetDistance(GetHome(slots[i].Hash, slots), i) < GetDistance(gap, i)) continue;
            slots[gap].Assign(slots[i]);
            gap = i;
        }

        slots[gap].Assign(default);
        Volatile.Write(ref _removalEdges, _removalEdges + 1);
        Count--;
        if (PaddedCount < slots.Length / 3 && slots.Length > MinCapacity) Resize();
        return true;

        int GetDistance(int from, int to) => to >= from ? to - from : to - from + slots.Length;
    }

    /// <summary>Advances the eviction hand to the next entry, and returns its slot. The table must have one.</summary>
    public ref L1Slot<TKey> AdvanceHandLocked()
    {
        while (true)
        {
            ref L1Slot<TKey> slot = ref _slots[_hand.Advance(_slots.Length)];
            if (slot.Entry is not null) return ref slot;
        }
    }

    /// <summary>Lists the entries and the hashes of their keys. Others may change the table meanwhile.</summary>
    public IEnumerable<(uint Hash, L1Entry Entry)> GetEntries()
    {
        // A removal moves entries backwards, but never past a slot that was empty while they were in the table. Going
        // backwards from an empty slot therefore overlooks none.
        L1Slot<TKey>[] slots = _slots;
        int start = 0;
        while (Read(ref slots[start]).Hash != 0) start = GetNext(start, slots);
        for (int i = start + slots.Length - 1; i > start; i--)
        {
            (uint hash, L1Entry? entry) = Read(ref slots[i % slots.Length]);
            if (entry is not null) yield return (hash, entry);
        }

        static (uint Hash, L1Entry? Entry) Read(ref L1Slot<TKey> slot) => (Volatile.Read(ref slot.Hash), slot.Entry);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int GetHome(uint hash, L1Slot<TKey>[] slots) => (int)((hash * (ulong)slots.Length) >> 32);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int GetNext(int index, L1Slot<TKey>[] slots) => index + 1 == slots.Length ? 0 : index + 1;

    // Returns the index of an entry, or of the empty slot at which the search has ended.
    private static int IndexOf(L1Slot<TKey>[] slots, uint hash, L1Entry entry)
    {
        int index = GetHome(hash, slots);
        while (slots[index].Entry is { } other && other != entry) index = GetNext(index, slots);
        return index;
    }

    private void Resize()
    {
        var resized = new L1Slot<TKey>[Math.Max(2 * PaddedCount, MinCapacity)];
        foreach (ref L1Slot<TKey> slot in _slots.AsSpan())
        {
            if (slot.Entry is { } entry) resized[IndexOf(resized, slot.Hash, entry)].Assign(slot);
        }

        _slots = resized;
    }
}
