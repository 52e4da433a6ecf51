using System.Runtime.InteropServices;
using Pinyon.Placement;
using Pinyon.Values;

namespace Pinyon.Entries;

/// <summary>
/// Stores one invalidation watermark per hash slot. Entries whose version is at or below their slot's watermark are
/// invalid. Reads are lock-free.
/// </summary>
internal sealed class SlotWatermarks
{
    // A membership change drops scattered slots of every group with one version. A version for each slot would then
    // take 128 KB in each group. Instead, each block of 64 slots lists its few distinct versions, with a mask of their
    // slots. A block is immutable, and its masks do not overlap.

    private const int BlockBits = 6;
    private const int BlockCount = KeySlot.Count >> BlockBits;

    /// <summary>The blocks, or null while no slot has a watermark.</summary>
    private Watermark[][]? _blocks;

    /// <summary>Whether any slot has a watermark: a version at or below which its entries count as removed.</summary>
    public bool Any => Volatile.Read(ref _blocks) is not null;

    public ulong Get(int slot)
    {
        if (Volatile.Read(ref _blocks) is not { } blocks) return 0;
        foreach (Watermark watermark in Volatile.Read(ref blocks[slot >> BlockBits]))
        {
            if ((watermark.Slots & (1UL << slot)) != 0) return watermark.Version;
        }

        return 0;
    }

    /// <summary>
    /// Invalidates the entries of some slots up to <paramref name="version"/>, by raising each slot's watermark to that
    /// version unless it is already higher. Calls must not run concurrently.
    /// </summary>
    public void Raise(SlotSet slots, ulong version)
    {
        Watermark[][] blocks = _blocks ?? [.. Enumerable.Repeat<Watermark[]>([], BlockCount)];
        ulong[] masks = ToMasks(slots.Where(slot => Get(slot) < version));
        for (int i = 0; i < BlockCount; i++)
        {
            if (masks[i] != 0) Volatile.Write(ref blocks[i], [new(version, masks[i]), .. Keep(blocks[i], ~masks[i])]);
        }

        Publish(blocks);
    }

    /// <summary>
    /// Resets the watermarks of all slots except those in <paramref name="except"/>. Calls must not run concurrently.
    /// </summary>
    public void Reset(SlotSet except)
    {
        if (_blocks is not { } blocks) return;
        ulong[] masks = ToMasks(except);
        for (int i = 0; i < BlockCount; i++) Volatile.Write(ref blocks[i], Keep(blocks[i], masks[i]));
        Publish(blocks);
    }

    private static ulong[] ToMasks(SlotSet slots)
    {
        ulong[] masks = new ulong[BlockCount];
        foreach (int slot in slots) masks[slot >> BlockBits] |= 1UL << slot;
        return masks;
    }

    /// <summary>Returns the watermarks of those slots of a block that are in a mask.</summary>
    private static Watermark[] Keep(Watermark[] block, ulong mask) => block.Length == 0 || mask == 0
        ? []
        : [.. block.Select(each => each with { Slots = each.Slots & mask }).Where(static each => each.Slots != 0)];

    private void Publish(Watermark[][] blocks) =>
        Volatile.Write(ref _blocks, Array.Exists(blocks, static block => block.Length > 0) ? blocks : null);

    /// <summary>A version, and the mask of the slots in one block whose watermark it is.</summary>
    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Watermark(ulong Version, ulong Slots);
}
