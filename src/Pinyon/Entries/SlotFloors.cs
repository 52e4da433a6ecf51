using Pinyon.Routing;

namespace Pinyon.Entries;

/// <summary>A version for each slot at or below which no entry of the slot counts. Readers take no lock.</summary>
internal sealed class SlotFloors
{
    // Made in parts of 128 slots when the first of them is raised: a group whose slots never move pays 1 KiB.

    private const int PartBits = 7;
    private const int PartLength = 1 << PartBits;

    private readonly ulong[]?[] _parts = new ulong[]?[KeySlot.Count >> PartBits];
    private int _made;

    /// <summary>Whether there is a floor.</summary>
    public bool Any => Volatile.Read(ref _made) > 0;

    public ulong At(int slot) =>
        Volatile.Read(ref _parts[slot >> PartBits]) is { } part
            ? Volatile.Read(ref part[slot & (PartLength - 1)])
            : 0;

    /// <summary>Raises a slot's floor. One caller at a time; a floor never falls, but is forgotten.</summary>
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

    /// <summary>Forgets the floors of all slots but some. One caller at a time.</summary>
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
