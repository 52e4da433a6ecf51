using System.Numerics;
using Pinyon.Store;

namespace Pinyon.Resp.Collections;

/// <summary>
/// A hash table with linear probing that finds the items of a leaf by name. A slot holds one more than an item's
/// position in the leaf's bytes, or 0. The table is never stored, and is valid until the leaf changes.
/// </summary>
internal static class LeafIndex
{
    /// <summary>The length of the longest leaf whose positions fit in a slot.</summary>
    public const int MaxLeafLength = ushort.MaxValue;

    /// <summary>Returns the length of the table for a number of items.</summary>
    public static int GetSlotCount(int itemCount) => (int)BitOperations.RoundUpToPowerOf2((uint)(itemCount * 3 / 2));

    /// <summary>Fills an empty table with the encoded items of a leaf.</summary>
    public static void Fill(Span<ushort> slots, ReadOnlySpan<byte> items)
    {
        for (int offset = 0, next; offset < items.Length; offset = next)
        {
            next = Item.Skip(items, offset, out (int Start, int Length) name);
            ref ushort slot = ref slots[FindSlot(slots, items, items.Slice(name.Start, name.Length))];
            if (slot == 0) slot = (ushort)(offset + 1);
        }
    }

    /// <summary>Returns the position of the item with a name, or the leaf's length if there is none.</summary>
    public static int Find(ReadOnlySpan<ushort> slots, ReadOnlySpan<byte> items, ReadOnlySpan<byte> name) =>
        slots[FindSlot(slots, items, name)] is > 0 and var slot ? slot - 1 : items.Length;

    private static int FindSlot(ReadOnlySpan<ushort> slots, ReadOnlySpan<byte> items, ReadOnlySpan<byte> name)
    {
        int mask = slots.Length - 1;
        int index = (int)KeyHash.Compute(name) & mask;
        for (; slots[index] != 0; index = (index + 1) & mask)
        {
            Item.Skip(items, slots[index] - 1, out (int Start, int Length) stored);
            if (items.Slice(stored.Start, stored.Length).SequenceEqual(name)) break;
        }

        return index;
    }
}
