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

    /// <summary>The most recently added or accessed entry, or 0 if the queue is empty.</summary>
    public uint Front { get; private set; }

    /// <summary>The oldest entry, which is the next eviction candidate, or 0 if the queue is empty.</summary>
    public uint Back { get; private set; }

    public int Count { get; private set; }

    /// <summary>The total charge of the entries in the queue, in bytes or entries.</summary>
    public long TotalCharge { get; private set; }

    public void PushFront(uint entry) => PushFront(entry, _entries.GetCharge(entry));

    public void PushFront(uint entry, int charge)
    {
        LinkFront(entry);
        Count++;
        TotalCharge += charge;
    }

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
        if (entry == Front) return;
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
        uint previous = _entries.Previous(to);
        uint next = _entries.Next(to);
        if (previous == 0) Front = to;
        else _entries.Next(previous) = to;
        if (next == 0) Back = to;
        else _entries.Previous(next) = to;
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
        for (uint entry = Front; entry != 0; previous = entry, entry = _entries.Next(entry))
        {
            if (!seen.Add(entry))
            {
                errors.Add($"{_name}: entry {entry} is linked twice, or is also in another queue");
                return;
            }

            if (_entries.Previous(entry) != previous) errors.Add($"{_name}: entry {entry} has a wrong back link");
            count++;
            totalCharge += _entries.GetCharge(entry);
        }

        if (previous != Back) errors.Add($"{_name}: the last linked entry is not the queue's back");
        if (count != Count) errors.Add($"{_name}: {count} entries are linked, but the count is {Count}");
        if (totalCharge != TotalCharge) errors.Add($"{_name}: the charges sum to {totalCharge}, not {TotalCharge}");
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
        if (previous == 0) Front = next;
        else _entries.Next(previous) = next;
        if (next == 0) Back = previous;
        else _entries.Previous(next) = previous;
    }
}
