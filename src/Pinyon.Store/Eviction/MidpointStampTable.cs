namespace Pinyon.Store.Eviction;

/// <summary>
/// Stores one value (a stamp) per entry for <see cref="MidpointLruPolicy"/>: either the time when the entry was added,
/// or the number of evictions so far when the entry last moved to the front of the LRU list. A stamp is dropped once it
/// is too old to affect the policy's decisions.
/// </summary>
internal sealed class MidpointStampTable(long expectedEntries, MidpointSettings settings)
{
    // Each entry has at most one 32-bit value, called its stamp. At first, the stamp is the time when the entry was
    // added, which determines when the entry is old enough to be promoted. Once the entry has moved to the front of the
    // LRU list, that time no longer matters. The stamp then holds the number of evictions at the entry's last move,
    // which indicates how far the entry has since drifted from the front.
    //
    //     stamp    [ 31 bits: milliseconds or evictions │ 1 bit: moved ]    both values wrap; only differences are used
    //
    // An entry without a stamp is treated as added or moved long ago, so a stamp can be dropped once it is old enough.
    // Each time a stamp is set, Sweep examines the next few table positions and drops such obsolete stamps.
    private const uint MovedBit = 1;
    private const int PositionsPerSweep = 4;
    private const int InitialCapacityDivisor = 8;

    private readonly FlatTable<uint> _stamps = new(expectedEntries / InitialCapacityDivisor);
    private readonly uint _promotionMilliseconds = (uint)settings.PromotionMilliseconds;
    private int _hand;

    public long Bytes => _stamps.Bytes;

    public void RecordAdded(uint entry, long now) => _stamps.Set(entry, (uint)now << 1);

    public void RecordMoved(uint entry, long evictions) => _stamps.Set(entry, (uint)evictions << 1 | MovedBit);

    public void TrimExcess() => _stamps.TrimExcess();

    public void Remove(uint entry) => _stamps.Remove(entry, out _);

    /// <summary>
    /// Transfers an entry's stamp (the record of when it was added or last moved to the front) to the entry's new
    /// reference, after the entry was moved in memory.
    /// </summary>
    public void OnRelocated(uint from, uint to)
    {
        if (_stamps.Remove(from, out uint stamp)) _stamps.Set(to, stamp);
    }

    /// <summary>
    /// Returns whether an entry in the old sublist was added long enough ago to be promoted to the young sublist.
    /// </summary>
    public bool CanPromote(uint entry, long now) => !_stamps.TryGet(entry, out uint stamp) || IsOldEnough(stamp, now);

    /// <summary>
    /// Returns the number of evictions since the entry last moved to the front of the list, or the total number of
    /// evictions if no move is recorded.
    /// </summary>
    public long EvictionsSince(uint entry, long evictions) =>
        _stamps.TryGet(entry, out uint stamp) && IsMoved(stamp) ? GetElapsed(stamp, evictions) : evictions;

    /// <summary>
    /// Examines the next few positions of the stamp table, and drops the stamps that are too old to affect whether a
    /// hit moves their entry to the front of the LRU list.
    /// </summary>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    /// <param name="evictions">The total number of evictions so far.</param>
    /// <param name="maxDrift">
    /// The number of evictions after which an entry that moved to the front has certainly left the first quarter of the
    /// young sublist.
    /// </param>
    public void Sweep(long now, long evictions, int maxDrift)
    {
        for (int i = 0; i < PositionsPerSweep; i++)
        {
            if (_hand >= _stamps.Capacity) _hand = 0;
            if (!_stamps.TryGetAt(_hand, out uint entry, out uint stamp)
                || !IsObsolete(stamp, now, evictions, maxDrift))
            {
                _hand++;
            }
            else
            {
                // Remove the obsolete stamp but stay at this table position, because the removal may shift another
                // stamp into it.
                _stamps.Remove(entry, out _);
            }
        }
    }

    /// <summary>
    /// Adds a message to <paramref name="errors"/> for each stamp whose entry is not in <paramref name="liveEntries"/>.
    /// Intended for tests.
    /// </summary>
    public void CheckConsistency(IReadOnlySet<uint> liveEntries, ICollection<string> errors)
    {
        for (int index = 0; index < _stamps.Capacity; index++)
        {
            if (_stamps.TryGetAt(index, out uint entry, out _) && !liveEntries.Contains(entry))
            {
                errors.Add($"entry {entry} was removed but still has a stamp");
            }
        }
    }

    private static bool IsMoved(uint stamp) => (stamp & MovedBit) != 0;

    private static uint GetElapsed(uint stamp, long clock) => (((uint)clock << 1) - (stamp & ~MovedBit)) >> 1;

    private bool IsOldEnough(uint stamp, long now) =>
        IsMoved(stamp) || GetElapsed(stamp, now) >= _promotionMilliseconds;

    private bool IsObsolete(uint stamp, long now, long evictions, int maxDrift) =>
        IsMoved(stamp) ? GetElapsed(stamp, evictions) > maxDrift : IsOldEnough(stamp, now);
}
