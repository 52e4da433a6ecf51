using Pinyon.Placement;
using Pinyon.Values;

namespace Pinyon.Entries;

/// <summary>
/// Stores one invalidation watermark per hash slot. Entries whose version is at or below their slot's watermark are
/// invalid. Reads are lock-free.
/// </summary>
internal sealed class SlotWatermarks
{
    // The watermarks are allocated lazily in blocks of 128 slots, so a group whose slots never move uses only 1 KiB.

    private const int BlockBits = 7;
    private const int BlockLength = 1 << BlockBits;

    private readonly ulong[]?[] _blocks = new ulong[]?[KeySlot.Count >> BlockBits];
    private int _blockCount;

    /// <summary>Whether any slot has a watermark: a version at or below which its entries count as removed.</summary>
    public bool Any => Volatile.Read(ref _blockCount) > 0;

    public ulong Get(int slot) =>
        Volatile.Read(ref _blocks[slot >> BlockBits]) is { } block
            ? Volatile.Read(ref block[slot & (BlockLength - 1)])
            : 0;

    /// <summary>
    /// Invalidates a slot's entries up to <paramref name="version"/>, by raising the slot's watermark to that version
    /// unless it is already higher. Calls must not run concurrently.
    /// </summary>
    public void Raise(int slot, ulong version)
    {
        ref ulong[]? block = ref _blocks[slot >> BlockBits];
        if (block is null)
        {
            Volatile.Write(ref block, new ulong[BlockLength]);
            _blockCount++;
        }

        ref ulong watermark = ref block![slot & (BlockLength - 1)];
        if (version > watermark) Volatile.Write(ref watermark, version);
    }

    /// <summary>
    /// Resets the watermarks of all slots except those in <paramref name="except"/>, and frees empty blocks. Calls must
    /// not run concurrently.
    /// </summary>
    public void Reset(SlotSet except)
    {
        for (int i = 0; i < _blocks.Length; i++)
        {
            if (_blocks[i] is not { } block) continue;
            for (int j = 0; j < BlockLength; j++)
            {
                if (!except.Contains((i << BlockBits) + j)) Volatile.Write(ref block[j], 0);
            }

            if (block.AsSpan().ContainsAnyExcept(0UL)) continue;
            Volatile.Write(ref _blocks[i], null);
            _blockCount--;
        }
    }
}
