using System.Runtime.CompilerServices;
using Pinyon.Placement;
using Pinyon.Values;

namespace Pinyon.Views.Slots;

/// <summary>
/// Numbers the events that end all cached copies in some slots, and records the latest event of each slot. This class
/// is thread-safe, and readers take no lock.
/// </summary>
/// <remarks>
/// A cache reads <see cref="Sequence"/> before it requests an entry, and its copy is valid until the entry's slot has
/// a higher number. An event therefore needs no scan of the copies, and also ends a copy that is still in transit.
/// </remarks>
internal sealed class SlotChangeTable
{
    private readonly OrderedLock _lock = new();
    private long _sequence;

    /// <summary>The latest event of each slot (128 KB), or null while every event counts for all slots.</summary>
    private volatile long[]? _changedAt;

    /// <summary>The number of the latest event.</summary>
    public long Sequence => Volatile.Read(ref _sequence);

    /// <summary>Starts distinguishing between slots. A node that caches no copies saves the memory for that.</summary>
    public void EnsureAllocated()
    {
        if (_changedAt is not null) return;
        using (_lock.Enter()) _changedAt ??= [.. Enumerable.Repeat(_sequence, KeySlot.Count)];
    }

    /// <summary>Ends the copies that have been requested so far in the given slots.</summary>
    public void Record(SlotSet slots)
    {
        if (slots.IsEmpty) return;
        using (_lock.Enter())
        {
            if (_changedAt is { } changedAt)
            {
                foreach (int slot in slots) Volatile.Write(ref changedAt[slot], _sequence + 1);
            }

            Interlocked.Increment(ref _sequence);
        }
    }

    /// <summary>Returns whether a slot has had an event since a reading of <see cref="Sequence"/>.</summary>
    /// <param name="slot">The slot.</param>
    /// <param name="since">The reading. It advances past other slots' events, so that the next call is faster.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool HasChanged(int slot, ref long since)
    {
        long sequence = Sequence;
        if (sequence == since) return false;
        if (_changedAt is not { } changedAt || Volatile.Read(ref changedAt[slot]) > since) return true;

        since = sequence;
        return false;
    }
}
