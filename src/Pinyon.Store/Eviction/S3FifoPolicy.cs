namespace Pinyon.Store.Eviction;

/// <summary>
/// The S3-FIFO eviction policy: a small FIFO queue filters out entries that are rarely requested, a main FIFO queue
/// holds the rest, and a ghost queue records recently evicted keys.
/// </summary>
internal sealed class S3FifoPolicy : IEvictionPolicy
{
    // Most new entries are never requested again. New entries therefore enter a small queue that has 10% of the
    // capacity. An entry with enough hits moves from the small queue to the main queue. Any other entry is evicted, and
    // its key is recorded in the ghost queue. If a key in the ghost queue is added again, it goes directly to the main
    // queue. A hit only increments a counter (up to three) and moves nothing. The main queue reinserts an entry once
    // for each counted hit.
    //
    //     new ──► small (1/10) ──hits ≥ threshold──► main (9/10) ◄──┐
    //               │                                  │   └── hits > 0: decrement and reinsert
    //               ▼ otherwise                        ▼ 0 hits
    //             ghost (keys of 9/10 of the entries)  evicted
    //                └── added again: to main
    //
    // A new entry stays outside both queues (pending) until the next call other than Evict. This keeps a caller that
    // adds first and evicts afterwards, such as a cache simulator, from evicting the new entry itself.
    //
    // Source: Yang et al., "FIFO queues are all you need for cache eviction", SOSP 2023.
    private const int MaxHits = 3;
    private const int MainBit = 4;

    private readonly PolicyEntryAccessor _entries;
    private readonly LinkedQueue _small;
    private readonly LinkedQueue _main;
    private readonly GhostQueue _ghosts;
    private readonly int _threshold;
    private readonly long _expectedEntries;
    private uint _pending;
    private int _pendingCharge;

    /// <summary>Creates an empty S3-FIFO policy.</summary>
    /// <param name="entries">The accessor for the shard's entries.</param>
    /// <param name="capacity">The maximum total charge, in bytes or entries.</param>
    /// <param name="expectedEntries">
    /// The estimated number of entries. The ghost queue grows if the estimate is too low.
    /// </param>
    /// <param name="threshold">
    /// The number of hits, 1 to 3, that an entry needs to move from the small queue to the main queue.
    /// </param>
    public S3FifoPolicy(PolicyEntryAccessor entries, long capacity, long expectedEntries, int threshold = 2)
    {
        _entries = entries;
        _small = new LinkedQueue(entries, "small");
        _main = new LinkedQueue(entries, "main");
        _ghosts = new GhostQueue(GetGhostCapacity(expectedEntries));
        _threshold = threshold;
        _expectedEntries = expectedEntries;
        Capacity = capacity;
    }

    public long Capacity { get; set; }

    public long TotalCharge => _small.TotalCharge + _main.TotalCharge + _pendingCharge;

    public long OverheadBytes => _ghosts.Bytes;

    public void Add(uint entry, ulong hash, long now)
    {
        EnqueuePending();
        _pending = entry;
        _pendingCharge = _entries.GetCharge(entry);
        _entries.SetBits(entry, _ghosts.Remove(hash) ? MainBit : 0);
    }

    public void RecordHit(uint entry, ulong hash, long now)
    {
        EnqueuePending();
        int bits = _entries.GetBits(entry);
        if ((bits & MaxHits) < MaxHits) _entries.SetBits(entry, bits + 1);
    }

    public void RecordMiss(ulong hash)
    {
        // Ignore the miss. Whether the key was evicted recently matters only when it is stored again, and Add checks
        // that.
    }

    // An entry in the main queue has had repeated requests, although its counter was reset when it moved there.
    public AccessFrequency GetAccessFrequency(uint entry) =>
        GetQueue(entry) == _main ? AccessFrequency.Repeatedly : HitCounts.ToFrequency(_entries.GetBits(entry));

    public void Promote(uint entry, AccessFrequency frequency)
    {
        EnqueuePending();
        int bits = _entries.GetBits(entry);
        int hits = Math.Max(bits & MaxHits, HitCounts.FromFrequency(frequency));
        _entries.SetBits(entry, (bits & MainBit) | hits);
        GetQueue(entry).MoveToFront(entry);
    }

    public void AddCopy(uint entry, ulong hash)
    {
        EnqueuePending();
        _small.PushBack(entry, _entries.GetCharge(entry));
    }

    public void Remove(uint entry, ulong hash)
    {
        EnqueuePending();
        GetQueue(entry).Remove(entry);
    }

    public void Resize(uint entry, int oldCharge, ulong hash, long now)
    {
        if (entry == _pending) _pendingCharge = oldCharge;
        EnqueuePending();
        GetQueue(entry).UpdateCharge(entry, oldCharge);
        RecordHit(entry, hash, now);
    }

    public void Move(uint from, uint to)
    {
        if (from == _pending) _pending = to;
        else GetQueue(to).OnRelocated(to);
    }

    public uint Evict(long now)
    {
        long mainCapacity = Capacity - Capacity / 10;
        while (_small.Count + _main.Count > 0)
        {
            bool fromMain = _main.TotalCharge > mainCapacity || _small.Count == 0;
            uint victim = fromMain ? EvictFromMain() : EvictFromSmall();
            if (victim != 0) return victim;
        }

        EnqueuePending();
        uint lastEntry = _small.Back != 0 ? _small.Back : _main.Back;
        if (lastEntry != 0) GetQueue(lastEntry).Remove(lastEntry);
        return lastEntry;
    }

    public void TrimExcess() =>
        _ghosts.TrimExcess(GetGhostCapacity(Math.Max(_small.Count + _main.Count, _expectedEntries)));

    public IReadOnlyCollection<uint> CheckConsistency(ICollection<string> errors)
    {
        EnqueuePending();
        HashSet<uint> seen = [];
        _small.CheckConsistency(seen, errors);
        if (seen.Any(entry => GetQueue(entry) != _small)) errors.Add("the small queue has an entry marked as main");
        _main.CheckConsistency(seen, errors);
        int markedMain = seen.Count(entry => GetQueue(entry) == _main);
        if (markedMain != _main.Count) errors.Add("the main queue has an entry marked as small");
        return seen;
    }

    private static long GetGhostCapacity(long entries) => entries * 9 / 10;

    private LinkedQueue GetQueue(uint entry) => (_entries.GetBits(entry) & MainBit) != 0 ? _main : _small;

    private void EnqueuePending()
    {
        if (_pending == 0) return;
        GetQueue(_pending).PushFront(_pending, _pendingCharge);
        _pending = 0;
        _pendingCharge = 0;
        int entries = _small.Count + _main.Count;
        if (GetGhostCapacity(entries) > _ghosts.Capacity) _ghosts.Resize(GetGhostCapacity(entries + entries / 4));
    }

    /// <summary>
    /// Removes and returns the oldest entry without hits from the main queue. Older entries that have hits are
    /// reinserted with one hit fewer.
    /// </summary>
    private uint EvictFromMain()
    {
        while (true)
        {
            uint entry = _main.Back;
            int bits = _entries.GetBits(entry);
            if ((bits & MaxHits) == 0)
            {
                _main.Remove(entry);
                return entry;
            }

            _main.MoveToFront(entry);
            _entries.SetBits(entry, bits - 1);
        }
    }

    /// <summary>
    /// Evicts the oldest entry of the small queue that has too few hits, and records its key in the ghost queue. Older
    /// entries that have enough hits move to the main queue.
    /// </summary>
    /// <returns>The evicted entry, or 0 if all entries moved to the main queue.</returns>
    private uint EvictFromSmall()
    {
        for (uint entry = _small.Back; entry != 0; entry = _small.Back)
        {
            int charge = _entries.GetCharge(entry);
            _small.Remove(entry, charge);
            if (_entries.GetBits(entry) < _threshold)
            {
                _ghosts.Add(_entries.ComputeHash(entry));
                return entry;
            }

            _entries.SetBits(entry, MainBit);
            _main.PushFront(entry, charge);
        }

        return 0;
    }
}
