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
    private const int BucketsPerLevel = 1 << DigitBits;
    private const int Levels = 11;
    private const int BucketCount = Levels * BucketsPerLevel;

    /// <summary>The memory that the timer wheel's arrays use, in bytes.</summary>
    public const int Bytes = BucketCount * sizeof(uint) + Levels * sizeof(ulong);

    private readonly uint[] _buckets = new uint[BucketCount];
    private readonly ulong[] _occupied = new ulong[Levels];
    private ulong _time;

    /// <summary>The number of entries in the wheel.</summary>
    public int Count { get; private set; }

    /// <summary>
    /// Adds an entry to the wheel bucket for its expiration time. The entry must not be in the wheel already. An entry
    /// that never expires is not added. The timer fires at <paramref name="notBefore"/> if that is later.
    /// </summary>
    public void Schedule(uint entry, long notBefore = 0)
    {
        entries.PreviousInBucket(entry) = 0;
        long expirationTime = entries.ExpirationTime(entry);
        if (expirationTime == Expiry.Never) return;

        Count++;
        ulong dueTime = Math.Max((ulong)Math.Max(expirationTime, notBefore), _time);
        ulong differing = dueTime ^ _time;
        int level = differing == 0 ? 0 : BitOperations.Log2(differing) / DigitBits;
        Link(entry, level, (int)(dueTime >> (level * DigitBits)) & (BucketsPerLevel - 1));
    }

    /// <summary>Removes an entry from the timer wheel. Does nothing if the entry is not in the wheel.</summary>
    public void Unschedule(uint entry)
    {
        uint previous = entries.PreviousInBucket(entry);
        if (previous == 0) return;

        Count--;
        uint next = entries.NextInBucket(entry);
        if (next != 0) entries.PreviousInBucket(next) = previous;
        if (previous > BucketCount) entries.NextInBucket(previous) = next;
        else SetFirst((int)previous - 1, next);
        entries.PreviousInBucket(entry) = 0;
    }

    /// <summary>
    /// Updates the timer wheel's links to an entry after the entry was copied, with its links, to the block
    /// <paramref name="to"/>.
    /// </summary>
    public void OnRelocated(uint to)
    {
        uint previous = entries.PreviousInBucket(to);
        if (previous == 0) return;

        uint next = entries.NextInBucket(to);
        if (next != 0) entries.PreviousInBucket(next) = to;
        if (previous > BucketCount) entries.NextInBucket(previous) = to;
        else _buckets[previous - 1] = to;
    }

    /// <summary>Returns whether <see cref="Advance"/> has a step to take at <paramref name="now"/>.</summary>
    public bool IsDue(long now) => Count > 0 && FindEarliestBucket().Start <= (ulong)now;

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
        (int level, ulong start) = FindEarliestBucket();
        if (level < 0 || start > (ulong)now)
        {
            // Advance the wheel's time to now without moving any entry, because the wheel is empty or its earliest
            // non-empty bucket is not due yet.
            _time = Math.Max(_time, (ulong)now);
            return false;
        }

        _time = Math.Max(_time, start);
        uint entry = _buckets[level * BucketsPerLevel + BitOperations.TrailingZeroCount(_occupied[level])];
        Unschedule(entry);
        if (level == 0 || entries.ExpirationTime(entry) <= now) fired = entry;
        else Schedule(entry);
        return true;
    }

    /// <summary>
    /// Verifies the links and bitmap of every wheel bucket, and adds a message to <paramref name="errors"/> for each
    /// inconsistency. Intended for tests.
    /// </summary>
    /// <returns>All entries in the wheel.</returns>
    public IReadOnlyCollection<uint> CheckConsistency(ICollection<string> errors)
    {
        HashSet<uint> seen = [];
        for (int bucket = 0; bucket < BucketCount; bucket++)
        {
            bool used = (_occupied[bucket / BucketsPerLevel] & (1UL << bucket)) != 0;
            if (used != (_buckets[bucket] != 0)) errors.Add($"wheel bucket {bucket} has a wrong occupancy bit");
            uint previous = (uint)bucket + 1;
            for (uint entry = _buckets[bucket]; entry != 0 && seen.Add(entry); entry = entries.NextInBucket(entry))
            {
                if (entries.PreviousInBucket(entry) != previous) errors.Add($"wheel bucket {bucket}: wrong link");
                previous = entry;
            }
        }

        return seen;
    }

    /// <summary>
    /// Returns the level and start time of the earliest non-empty bucket, preferring the highest level in a tie. The
    /// level is −1 if the wheel is empty.
    /// </summary>
    private (int Level, ulong Start) FindEarliestBucket()
    {
        (int Level, ulong Start) first = (-1, ulong.MaxValue);
        for (int level = Levels - 1; level >= 0; level--)
        {
            if (_occupied[level] == 0) continue;

            int shift = level * DigitBits;
            // Compute the start time of this level's first non-empty bucket. The mask covers the time bits that this
            // wheel level and all lower levels represent. Those bits are cleared in the wheel's time, and the bucket
            // number is inserted.
            ulong lowerDigitsMask = ((ulong)BucketsPerLevel << shift) - 1;
            ulong start =
                (_time & ~lowerDigitsMask) | ((ulong)BitOperations.TrailingZeroCount(_occupied[level]) << shift);
            if (start < first.Start) first = (level, start);
        }

        return first;
    }

    private void Link(uint entry, int level, int bucket)
    {
        int index = level * BucketsPerLevel + bucket;
        uint next = _buckets[index];
        entries.NextInBucket(entry) = next;
        entries.PreviousInBucket(entry) = (uint)index + 1;
        if (next != 0) entries.PreviousInBucket(next) = entry;
        SetFirst(index, entry);
    }

    private void SetFirst(int index, uint entry)
    {
        _buckets[index] = entry;
        ulong bit = 1UL << index;
        if (entry == 0) _occupied[index / BucketsPerLevel] &= ~bit;
        else _occupied[index / BucketsPerLevel] |= bit;
    }
}
