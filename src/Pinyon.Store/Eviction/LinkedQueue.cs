using System.Runtime.CompilerServices;

namespace Pinyon.Store.Eviction;

/// <summary>
/// An intrusive doubly linked list of entries, whose links are stored in the entries themselves. Entries are added at
/// the front and evicted from the back.
/// </summary>
internal sealed class LinkedQueue(PolicyEntries entries, string name)
{
    private readonly string _name = name;
    private readonly PolicyEntries _entries = entries;

    /// <summary>The most recently added or accessed entry, or 0 if the queue is empty.</summary>
    public uint Front { get; private set; }

    /// <summary>The oldest entry, which is the next eviction candidate, or 0 if the queue is empty.</summary>
    public uint Back { get; private set; }

    public int Count { get; private set; }

    /// <summary>The total charge of the entries in the queue, in bytes or entries.</summary>
    public long Charged { get; private set; }

    public void PushFront(uint entry) => PushFront(entry, _entries.Charge(entry));

    public void PushFront(uint entry, int charge)
    {
        LinkFront(entry);
        Count++;
        Charged += charge;
    }

    public void PushBack(uint entry, int charge)
    {
        _entries.Previous(entry) = Back;
        _entries.Next(entry) = 0;
        if (Back == 0) Front = entry;
        else _entries.Next(Back) = entry;
        Back = entry;
        Count++;
        Charged += charge;
    }

    public void Remove(uint entry) => Remove(entry, _entries.Charge(entry));

    public void Remove(uint entry, int charge)
    {
        Unlink(entry);
        Count--;
        Charged -= charge;
    }

    /// <summary>Moves an entry that is already in the queue to the front.</summary>
    public void Touch(uint entry)
    {
        if (entry == Front) return;
        Unlink(entry);
        LinkFront(entry);
    }

    /// <summary>
    /// Updates the queue's total charge after the charge of one of its entries changed from
    /// <paramref name="oldCharge"/>.
    /// </summary>
    public void Recharge(uint entry, int oldCharge) => Charged += _entries.Charge(entry) - oldCharge;

    /// <summary>
    /// Updates the links of an entry's neighbors after the entry was copied, with its links, to the block
    /// <paramref name="to"/>.
    /// </summary>
    public void Moved(uint to)
    {
        uint before = _entries.Previous(to);
        uint after = _entries.Next(to);
        if (before == 0) Front = to;
        else _entries.Next(before) = to;
        if (after == 0) Back = to;
        else _entries.Previous(after) = to;
    }

    /// <summary>
    /// Verifies the queue's links and totals. Adds each entry to <paramref name="seen"/>, and adds a message to
    /// <paramref name="faults"/> for each inconsistency.
    /// </summary>
    public void Check(HashSet<uint> seen, ICollection<string> faults)
    {
        int count = 0;
        long charged = 0;
        uint before = 0;
        for (uint entry = Front; entry != 0; before = entry, entry = _entries.Next(entry))
        {
            if (!seen.Add(entry))
            {
                faults.Add($"{_name}: entry {entry} is linked twice, or is also in another queue");
                return;
            }

            if (_entries.Previous(entry) != before) faults.Add($"{_name}: entry {entry} has a wrong back link");
            count++;
            charged += _entries.Charge(entry);
        }

        if (before != Back) faults.Add($"{_name}: the last linked entry is not the queue's back");
        if (count != Count) faults.Add($"{_name}: {count} entries are linked, but the count is {Count}");
        if (charged != Charged) faults.Add($"{_name}: the charges sum to {charged}, not {Charged}");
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
        uint before = _entries.Previous(entry);
        uint after = _entries.Next(entry);
        if (before == 0) Front = after;
        else _entries.Next(before) = after;
        if (after == 0) Back = before;
        else _entries.Previous(after) = before;
    }
}
