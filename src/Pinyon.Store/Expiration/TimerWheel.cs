using System.Numerics;
using Pinyon.Store.Entries;

namespace Pinyon.Store.Expiration;

/// <summary>
/// A hierarchical timer wheel with millisecond resolution, which finds expired entries without examining the other
/// entries.
/// </summary>
/// <param name="entries">
/// The accessor for the shard's entries. The wheel's links are stored in each entry's timer section, which only
/// expiring entries have.
/// </param>
internal sealed class TimerWheel(EntryMemory entries)
{
    // A time is treated as a base-64 number; 11 digits cover every 63-bit millisecond value. Level L of the wheel has
    // 64 buckets, one for each value of digit L. An entry is stored at the level of the highest digit in which its
    // expiration time differs from the wheel's time, in the bucket for its own value of that digit:
    //
    //     time         … 0 17 05     level 0: one bucket per millisecond, level 1: per 64 ms, level 2: per 4096 ms, …
    //     expiration   … 0 17 42  →  level 0, bucket 42
    //     expiration   … 0 63 01  →  level 1, bucket 63
    //
    // When the time reaches the start of a bucket above level 0, the bucket's entries cascade to lower levels, one
    // entry per step. Entries in a level-0 bucket are due. One 64-bit bitmap per level marks the non-empty buckets, so
    // only those are visited, even if the clock jumps by years. Selecting buckets by digit needs neither wraparound nor
    // round counters. Source: Varghese and Lauck 1987, scheme 7.
    //
    // If an entry's expiration is extended, the entry stays in its bucket and is rescheduled when that bucket is due.
    // An access therefore costs the wheel nothing.
    //
    // Each bucket is a doubly linked list whose links are stored in the entries. The "previous" link of a bucket's
    // first entry is the bucket's index plus one. No entry reference is that small, because a region's first page holds
    // no entries. A "previous" link of 0 means that the entry is not in the wheel.
    private const int DigitBits = 6;
    private const int SlotsPerLevel = 1 << DigitBits;
    private const int Levels = 11;
    private const int Slots = Levels * SlotsPerLevel;

    /// <summary>The memory that the timer wheel's arrays use, in bytes.</summary>
    public const int Bytes = Slots * sizeof(uint) + Levels * sizeof(ulong);

    private readonly uint[] _slots = new uint[Slots];
    private readonly ulong[] _used = new ulong[Levels];
    private ulong _time;

    /// <summary>
    /// Adds an entry to the wheel bucket for its expiration time. The entry must not be in the wheel already. An entry
    /// that never expires is not added.
    /// </summary>
    public void Arm(uint entry)
    {
        entries.PreviousInSlot(entry) = 0;
        long endsAt = entries.EndsAt(entry);
        if (endsAt == Expiry.Never) return;

        ulong end = Math.Max((ulong)endsAt, _time);
        ulong differing = end ^ _time;
        int level = differing == 0 ? 0 : BitOperations.Log2(differing) / DigitBits;
        Link(entry, level, (int)(end >> (level * DigitBits)) & (SlotsPerLevel - 1));
    }

    /// <summary>Removes an entry from the timer wheel. Does nothing if the entry is not in the wheel.</summary>
    public void Disarm(uint entry)
    {
        uint previous = entries.PreviousInSlot(entry);
        if (previous == 0) return;

        uint next = entries.NextInSlot(entry);
        if (next != 0) entries.PreviousInSlot(next) = previous;
        if (previous > Slots) entries.NextInSlot(previous) = next;
        else SetFirst((int)previous - 1, next);
        entries.PreviousInSlot(entry) = 0;
    }

    /// <summary>
    /// Updates the timer wheel's links to an entry after the entry was copied, with its links, to the block
    /// <paramref name="to"/>.
    /// </summary>
    public void Move(uint to)
    {
        uint previous = entries.PreviousInSlot(to);
        if (previous == 0) return;

        uint next = entries.NextInSlot(to);
        if (next != 0) entries.PreviousInSlot(next) = to;
        if (previous > Slots) entries.NextInSlot(previous) = to;
        else _slots[previous - 1] = to;
    }

    /// <summary>
    /// Advances the timer wheel one step toward <paramref name="now"/>. A step either removes one due entry or cascades
    /// one entry to a lower level.
    /// </summary>
    /// <param name="now">
    /// The time to advance to, in milliseconds. A time before the wheel's current time has no effect.
    /// </param>
    /// <param name="fired">
    /// The due entry that was removed from the wheel, or 0 if the step only cascaded an entry. The caller must recheck
    /// the entry's expiration time, which may have been extended since the entry was scheduled.
    /// </param>
    /// <returns>False if no bucket is due at <paramref name="now"/>.</returns>
    public bool Advance(long now, out uint fired)
    {
        fired = 0;
        (int level, ulong start) = FirstSlot();
        if (level < 0 || start > (ulong)now)
        {
            // No non-empty bucket is due yet, so the wheel's time can advance without moving any entry.
            _time = Math.Max(_time, (ulong)now);
            return false;
        }

        _time = Math.Max(_time, start);
        uint entry = _slots[level * SlotsPerLevel + BitOperations.TrailingZeroCount(_used[level])];
        Disarm(entry);
        if (level == 0) fired = entry;
        else Arm(entry);
        return true;
    }

    /// <summary>
    /// Verifies the links and bitmap of every wheel bucket, and adds a message to <paramref name="faults"/> for each
    /// inconsistency. Intended for tests.
    /// </summary>
    /// <returns>All entries in the wheel.</returns>
    public IReadOnlyCollection<uint> Check(ICollection<string> faults)
    {
        HashSet<uint> seen = [];
        for (int slot = 0; slot < Slots; slot++)
        {
            bool used = (_used[slot / SlotsPerLevel] & (1UL << slot)) != 0;
            if (used != (_slots[slot] != 0)) faults.Add($"wheel bucket {slot} has a wrong occupancy bit");
            uint previous = (uint)slot + 1;
            for (uint entry = _slots[slot]; entry != 0 && seen.Add(entry); entry = entries.NextInSlot(entry))
            {
                if (entries.PreviousInSlot(entry) != previous) faults.Add($"wheel bucket {slot}: wrong link");
                previous = entry;
            }
        }

        return seen;
    }

    /// <summary>
    /// Returns the level and start time of the earliest non-empty bucket, preferring the highest level in a tie. The
    /// level is −1 if the wheel is empty.
    /// </summary>
    private (int Level, ulong Start) FirstSlot()
    {
        (int Level, ulong Start) first = (-1, ulong.MaxValue);
        for (int level = Levels - 1; level >= 0; level--)
        {
            if (_used[level] == 0) continue;

            int shift = level * DigitBits;
            // A mask of the bits of this level's digit and all lower digits. At the top level, all bits are set.
            ulong below = ((ulong)SlotsPerLevel << shift) - 1;
            ulong start = (_time & ~below) | ((ulong)BitOperations.TrailingZeroCount(_used[level]) << shift);
            if (start < first.Start) first = (level, start);
        }

        return first;
    }

    private void Link(uint entry, int level, int slot)
    {
        int place = level * SlotsPerLevel + slot;
        uint next = _slots[place];
        entries.NextInSlot(entry) = next;
        entries.PreviousInSlot(entry) = (uint)place + 1;
        if (next != 0) entries.PreviousInSlot(next) = entry;
        SetFirst(place, entry);
    }

    private void SetFirst(int place, uint entry)
    {
        _slots[place] = entry;
        ulong bit = 1UL << place;
        if (entry == 0) _used[place / SlotsPerLevel] &= ~bit;
        else _used[place / SlotsPerLevel] |= bit;
    }
}
