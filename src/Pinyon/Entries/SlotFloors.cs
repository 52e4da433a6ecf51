using Pinyon.Routing;

namespace Pinyon.Entries;

/// <summary>
/// Stores one invalidation watermark per hash slot. Entries whose version is at or below their slot's watermark are
/// invalid. Reads are lock-free.
/// </summary>
internal sealed class SlotFloors
{
    // The watermarks are allocated lazily in blocks of 128 slots, so a group whose slots never move uses only 1 KiB.

    private const int PartBits = 7;
    private const int PartLength = 1 << PartBits;

    private readonly ulong[]?[] _parts = new ulong[]?[KeySlot.Count >> PartBits];
    private int _made;

    /// <summary>Whether any slot has a watermark.</summary>
    public bool Any => Volatile.Read(ref _made) > 0;

    public ulong At(int slot) =>
        Volatile.Read(ref _parts[slot >> PartBits]) is { } part
            ? Volatile.Read(ref part[slot & (PartLength - 1)])
            : 0;

    /// <summary>
    /// Raises a slot's watermark to <paramref name="version"/> unless it is already higher. Calls must not run
    /// concurrently.
    /// </summary>
    public void Raise(int slot, ulong version)
    {
        ref ulong[]? place = ref _parts[slot >> PartBits];
        if (place is null)
        {
            Volatile.Write(ref place, new ulong[PartLength]);
            _made++;
        }

        ref ulong floor = ref place![slot & (PartLength - 1)];
        if (version > floor) Volatile.Write(ref floor, version);
    }

    /// <summary>
    /// Resets the watermarks of all slots except those in <paramref name="except"/>, and frees empty blocks. Calls must
    /// not run concurrently.
    /// </summary>
    public void Forget(SlotSet except)
    {
        for (int i = 0; i < _parts.Length; i++)
        {
            if (_parts[i] is not { } part) continue;
            for (int j = 0; j < PartLength; j++)
            {
                if (!except.Contains((i << PartBits) + j)) Volatile.Write(ref part[j], 0);
            }

            if (part.AsSpan().ContainsAnyExcept(0UL)) continue;
            Volatile.Write(ref _parts[i], null);
            _made--;
        }
    }
}
