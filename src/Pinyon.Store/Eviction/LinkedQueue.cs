using System.Runtime.CompilerServices;

namespace Pinyon.Store.Eviction;

/// <summary>
/// An intrusive doubly linked list of entries, whose links are stored in the entries themselves. Entries are added at
/// the front and evicted from the back.
/// </summary>
internal sealed class LinkedQueue(PolicyEntryAccessor entries, string name)
{
    private readonly string _name = name;
    private readonly PolicyEntryAccessor _entries = entries;

    // The idle entry that is closest to the front, or 0. An entry is idle if it has not moved to the front since
    // MarkAllIdle. All entries from this one to the back are idle, so the mark needs no bit in the entries.
    private uint _firstIdle;

    /// <summary>The most recently added or accessed entry, or 0 if the queue is empty.</summary>
    public uint Front { get; private set; }

    /// <summary>The oldest entry, which is the next eviction candidate, or 0 if the queue is empty.</summary>
    public uint Back { get; private set; }

    public int Count { get; private set; }

    /// <summary>The total charge of the entries in the queue, in bytes or entries.</summary>
    public long TotalCharge { get; private set; }

    /// <summary>Whether <see cref="Back"/> has not moved to the front since <see cref="MarkAllIdle"/>.</summary>
    public bool IsBackIdle => _firstIdle != 0;

    /// <summary>Marks all entries as idle, in constant time. Moving an entry to the front clears its mark.</summary>
    public void MarkAllIdle() => _firstIdle = Front;

    /// <summary>Copies all entries to a buffer that has space for them, and returns their number.</summary>
    public int CopyTo(Span<uint> target)
    {
        int count = 0;
        for (uint entry = Front; entry != 0; entry = _entries.Next(entry)) target[count++] = entry;
        return count;
    }

    public void ClearIdleMarks() => _firstIdle = 0;

    public void PushFront(uint entry) => PushFront(entry, _entries.GetCharge(entry));

    public void PushFront(uint entry, int charge)
    {
        LinkFront(entry);
        Count++;
        TotalCharge += charge;
    }

    /// <summary>Adds an entry at the back. The entry is idle if the queue has other idle entries.</summary>
    public void PushBack(uint entry, int charge)
    {
        _entries.Previous(entry) = Back;
        _entries.Next(entry) = 0;
        if (Back == 0) Front = entry;
        else _entries.Next(Back) = entry;
        Back = entry;
        Count++;
        TotalCharge += charge;
    }

    /// <summary>Adds an idle entry in front of the other idle entries, and behind all remaining entries.</summary>
    public void PushIdle(uint entry, int charge)
    {
        uint next = _firstIdle;
        uint previous = next == 0 ? Back : _entries.Previous(next);
        _entries.Previous(entry) = previous;
        _entries.Next(entry) = next;
        LinkNeighborsTo(entry);
        _firstIdle = entry;
        Count++;
        TotalCharge += charge;
    }

    public void Remove(uint entry) => Remove(entry, _entries.GetCharge(entry));

    public void Remove(uint entry, int charge)
    {
        Unlink(entry);
        Count--;
        TotalCharge -= charge;
    }

    /// <summary>Moves an entry that is already in the queue to the front.</summary>
    public void MoveToFront(uint entry)
    {
        if (entry == Front && entry != _firstIdle) return;
        Unlink(entry);
        LinkFront(entry);
    }

    /// <summary>
    /// Updates the queue's total charge after the charge of one of its entries changed from
    /// <paramref name="oldCharge"/>.
    /// </summary>
    public void UpdateCharge(uint entry, int oldCharge) => TotalCharge += _entries.GetCharge(entry) - oldCharge;

    /// <summary>
    /// Updates the links of an entry's neighbors after the entry was copied, with its links, to the block
    /// <paramref name="to"/>.
    /// </summary>
    public void OnRelocated(uint to)
    {
        if (_firstIdle != 0 && GetLinkTo(to) == _firstIdle) _firstIdle = to;
        LinkNeighborsTo(to);
    }

    /// <summary>
    /// Verifies the queue's links and totals. Adds each entry to <paramref name="seen"/>, and adds a message to
    /// <paramref name="errors"/> for each inconsistency.
    /// </summary>
    public void CheckConsistency(HashSet<uint> seen, ICollection<string> errors)
    {
        int count = 0;
        long totalCharge = 0;
        uint previous = 0;
        bool hasIdleMark = _firstIdle == 0;
        for (uint entry = Front; entry != 0; previous = entry, entry = _entries.Next(entry))
        {
            if (!seen.Add(entry))
            {
                errors.Add($"{_name}: entry {entry} is linked twice, or is also in another queue");
                return;
            }

            if (_entries.Previous(entry) != previous) errors.Add($"{_name}: entry {entry} has a wrong back link");
            hasIdleMark |= entry == _firstIdle;
            count++;
            totalCharge += _entries.GetCharge(entry);
        }

        if (previous != Back) errors.Add($"{_name}: the last linked entry is not the queue's back");
        if (!hasIdleMark) errors.Add($"{_name}: the first idle entry is not in the queue");
        if (count != Count) errors.Add($"{_name}: {count} entries are linked, but the count is {Count}");
        if (totalCharge != TotalCharge) errors.Add($"{_name}: the charges sum to {totalCharge}, not {TotalCharge}");
    }

    // Returns the reference that the queue holds at an entry's position. For an entry that was just copied to another
    // block, that is still the old block.
    private uint GetLinkTo(uint entry)
    {
        uint previous = _entries.Previous(entry);
        return previous == 0 ? Front : _entries.Next(previous);
    }

    private void LinkNeighborsTo(uint entry)
    {
        uint previous = _entries.Previous(entry);
        uint next = _entries.Next(entry);
        if (previous == 0) Front = entry;
        else _entries.Next(previous) = entry;
        if (next == 0) Back = entry;
        else _entries.Previous(next) = entry;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void LinkFront(uint entry)
    {
        _entries.Previous(entry) = 0;
        _entries.Next(entry) = Front;
        if (Front == 0) Back = entry;
        else _entries.Previous(Front) = entry;
        Front = entry;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void Unlink(uint entry)
    {
        uint previous = _entries.Previous(entry);
        uint next = _entries.Next(entry);
        if (entry == _firstIdle) _firstIdle = next;
        if (previous == 0) Front = next;
        else _entries.Next(previous) = next;
        if (next == 0) Back = previous;
        else _entries.Previous(next) = previous;
    }
}
