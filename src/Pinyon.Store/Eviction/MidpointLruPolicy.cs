namespace Pinyon.Store.Eviction;

/// <summary>
/// An LRU eviction policy with midpoint insertion, modeled on InnoDB's buffer pool. New entries start in the middle of
/// the list, so a scan does not evict frequently used entries.
/// </summary>
internal sealed class MidpointLruPolicy : IEvictionPolicy
{
    // The LRU list has a young and an old sublist. The old sublist holds 3/8 of the entries, within a tolerance. New
    // entries are inserted at the midpoint, so a scan passes through the old sublist only. A hit promotes an old entry
    // to the front of the young sublist, but only after a minimum age, because a scan often reads the same item several
    // times in quick succession. A hit moves a young entry to the front only if the entry has drifted out of the first
    // quarter of the young sublist, which is estimated from the number of evictions since its last move. Until the
    // first eviction, all entries fit and hits move nothing (see MidpointSettings.MovesWhileFilling).
    //
    //        ┌─────────────── young (5/8) ───────────────┬─────── old (3/8) ───────┐
    //   front│ first quarter │                           │                         │ back ──► victim
    //        └───────────────┴───────────────────────────┴─────────────────────────┘
    //          hit: stays      hit: to the front           hit: to the front if older than PromotionMilliseconds
    //                                                    ▲
    //                                                new entries
    //
    // Each sublist is a separate queue, and the midpoint moves by transferring entries between their adjacent ends. The
    // midpoint is rebalanced after an entry is added, removed or promoted. While the policy is over capacity,
    // rebalancing waits until the victim is evicted. Insertion times and eviction counts do not fit in an entry's
    // policy bits, so they are stored in MidpointStampTable.
    //
    //     policy bits    [ 2 bits: hits, only for GetAccessFrequency │ 1 bit: in the old sublist ]
    //
    // Sources: mysql/mysql-server storage/innobase/buf/buf0lru.cc and buf0buf.cc; "Making the Buffer Pool Scan
    // Resistant" in the MySQL manual.
    private const int OldBit = 1;
    private const int HitsShift = 1;
    private const int MaxTolerance = 20;

    private readonly PolicyEntryAccessor _entries;
    private readonly MidpointSettings _settings;
    private readonly LinkedQueue _young;
    private readonly LinkedQueue _old;
    private readonly MidpointStampTable _stamps;
    private long _evictions;
    private int _tolerance = 1;

    /// <summary>Creates an empty midpoint LRU policy.</summary>
    /// <param name="entries">The accessor for the shard's entries.</param>
    /// <param name="capacity">The maximum total charge, in bytes or entries.</param>
    /// <param name="expectedEntries">
    /// The estimated number of entries. The stamp table grows if the estimate is too low.
    /// </param>
    /// <param name="settings">The size of the old sublist and the minimum age for promotion.</param>
    public MidpointLruPolicy(
        PolicyEntryAccessor entries, long capacity, long expectedEntries, MidpointSettings settings)
    {
        _entries = entries;
        _settings = settings;
        _young = new LinkedQueue(entries, "young");
        _old = new LinkedQueue(entries, "old");
        _stamps = new MidpointStampTable(expectedEntries, settings);
        Capacity = capacity;
    }

    public long Capacity
    {
        get;
        set
        {
            field = value;
            // If the entries fit the new capacity, rebalance the young and old sublists now. Add may have skipped
            // rebalancing, because the entries exceeded the previous capacity.
            if (TotalCharge <= value) Rebalance();
        }
    }

    public long TotalCharge => _young.TotalCharge + _old.TotalCharge;

    public long OverheadBytes => _stamps.Bytes;

    /// <summary>
    /// The number of hits that promoted an entry from the old sublist to the front of the young sublist.
    /// </summary>
    public long MadeYoung { get; private set; }

    /// <summary>The number of hits on entries in the old sublist that were added too recently to be promoted.</summary>
    public long NotMadeYoung { get; private set; }

    /// <summary>The number of entries in the old sublist.</summary>
    public int OldCount => _old.Count;

    private int Count => _young.Count + _old.Count;

    public void Add(uint entry, ulong hash, long now)
    {
        _old.PushFront(entry);
        _entries.SetBits(entry, OldBit);
        _stamps.Sweep(now, _evictions, Count / 4);
        _stamps.RecordAdded(entry, now);
        double entryCapacity = (double)Capacity * Count / Math.Max(TotalCharge, 1);
        _tolerance = (int)Math.Clamp(entryCapacity / 50, 1, MaxTolerance);

        // Rebalance the young and old sublists only if no eviction is due. The old sublist is too long until one of its
        // entries is evicted, so rebalancing now would wrongly move the new entry into the young sublist.
        if (TotalCharge <= Capacity) Rebalance();
    }

    public void RecordHit(uint entry, ulong hash, long now)
    {
        RaiseHits(entry, Math.Min(GetHits(entry) + 1, HitCounts.Max));
        if (_evictions == 0 && !_settings.MovesWhileFilling) return;
        if (GetSublist(entry) == _young)
        {
            if (_stamps.EvictionsSince(entry, _evictions) <= _young.Count / 4) return;
            _young.MoveToFront(entry);
        }
        else if (_stamps.CanPromote(entry, now))
        {
            MoveToYoungFront(entry);
            MadeYoung++;
        }
        else
        {
            NotMadeYoung++;
            return;
        }

        _stamps.Sweep(now, _evictions, Count / 4);
        _stamps.RecordMoved(entry, _evictions);
        Rebalance();
    }

    public void RecordMiss(ulong hash)
    {
        // Misses do not affect the LRU order.
    }

    public AccessFrequency GetAccessFrequency(uint entry) => HitCounts.ToFrequency(GetHits(entry));

    public void Promote(uint entry, AccessFrequency frequency)
    {
        RaiseHits(entry, HitCounts.FromFrequency(frequency));
        if (frequency is not AccessFrequency.Repeatedly)
        {
            // A single access may belong to a scan, so the entry stays in its sublist.
            GetSublist(entry).MoveToFront(entry);
            return;
        }

        MoveToYoungFront(entry);
        Rebalance();
    }

    public void AddCopy(uint entry, ulong hash)
    {
        _old.PushBack(entry, _entries.GetCharge(entry));
        _entries.SetBits(entry, OldBit);
        Rebalance();
    }

    public void Remove(uint entry, ulong hash) => Remove(entry);

    private void Remove(uint entry)
    {
        GetSublist(entry).Remove(entry);
        _stamps.Remove(entry);
        Rebalance();
    }

    public void Resize(uint entry, int oldCharge, ulong hash, long now)
    {
        GetSublist(entry).UpdateCharge(entry, oldCharge);
        RecordHit(entry, hash, now);
    }

    public void Move(uint from, uint to)
    {
        GetSublist(to).OnRelocated(to);
        _stamps.OnRelocated(from, to);
    }

    public uint Evict(long now)
    {
        uint victim = _old.Back != 0 ? _old.Back : _young.Back;
        if (victim == 0) return 0;
        _evictions++;
        Remove(victim);
        return victim;
    }

    public void TrimExcess() => _stamps.TrimExcess();

    public int CopyEntries(Span<uint> target) => _young.CopyTo(target) + _old.CopyTo(target[_young.Count..]);

    public IReadOnlyCollection<uint> CheckConsistency(ICollection<string> errors)
    {
        HashSet<uint> seen = [];
        _young.CheckConsistency(seen, errors);
        if (seen.Any(entry => GetSublist(entry) == _old)) errors.Add("the young sublist has an entry marked as old");
        _old.CheckConsistency(seen, errors);
        int markedOld = seen.Count(entry => GetSublist(entry) == _old);
        if (markedOld != _old.Count) errors.Add("the old sublist has an entry marked as young");
        _stamps.CheckConsistency(seen, errors);
        int deviation = Math.Abs(_old.Count - _settings.GetTargetOldCount(seen.Count));
        if (deviation > _tolerance) errors.Add("the length of the old sublist is outside its tolerance");
        return seen;
    }

    private LinkedQueue GetSublist(uint entry) => (_entries.GetBits(entry) & OldBit) != 0 ? _old : _young;

    private int GetHits(uint entry) => _entries.GetBits(entry) >> HitsShift;

    private void RaiseHits(uint entry, int hits)
    {
        if (hits > GetHits(entry)) _entries.SetBits(entry, (hits << HitsShift) | (_entries.GetBits(entry) & OldBit));
    }

    private void MoveToYoungFront(uint entry)
    {
        int charge = _entries.GetCharge(entry);
        GetSublist(entry).Remove(entry, charge);
        _young.PushFront(entry, charge);
        _entries.SetBits(entry, _entries.GetBits(entry) & ~OldBit);
    }

    /// <summary>
    /// Moves entries between the young and old sublists until the old sublist's length is within the tolerance of its
    /// target.
    /// </summary>
    private void Rebalance()
    {
        int targetOldCount = _settings.GetTargetOldCount(Count);
        while (_old.Count > targetOldCount + _tolerance)
        {
            uint entry = _old.Front;
            int charge = _entries.GetCharge(entry);
            _old.Remove(entry, charge);
            _young.PushBack(entry, charge);
            _entries.SetBits(entry, _entries.GetBits(entry) & ~OldBit);
        }

        while (_old.Count + _tolerance < targetOldCount)
        {
            uint entry = _young.Back;
            int charge = _entries.GetCharge(entry);
            _young.Remove(entry, charge);
            _old.PushFront(entry, charge);
            _entries.SetBits(entry, _entries.GetBits(entry) | OldBit);
        }
    }
}
