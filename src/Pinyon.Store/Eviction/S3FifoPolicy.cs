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
    // A simulator may add an entry first and evict afterwards. To ensure that the victim is one of the earlier entries,
    // a new entry stays pending, outside both queues, until the next call other than Evict.
    //
    // Source: Yang et al., "FIFO queues are all you need for cache eviction", SOSP 2023.
    private const int MostHits = 3;
    private const int MainBit = 4;

    private readonly PolicyEntries _entries;
    private readonly LinkedQueue _small;
    private readonly LinkedQueue _main;
    private readonly GhostQueue _ghosts;
    private readonly int _threshold;
    private uint _arriving;
    private int _arrivingCharge;

    /// <summary>Creates an empty S3-FIFO policy.</summary>
    /// <param name="entries">The accessor for the shard's entries.</param>
    /// <param name="capacity">The maximum total charge, in bytes or entries.</param>
    /// <param name="expectedEntries">
    /// The estimated number of entries. The ghost queue grows if the estimate is too low.
    /// </param>
    /// <param name="threshold">
    /// The number of hits, 1 to 3, that an entry needs to move from the small queue to the main queue.
    /// </param>
    public S3FifoPolicy(PolicyEntries entries, long capacity, long expectedEntries, int threshold = 2)
    {
        _entries = entries;
        _small = new LinkedQueue(entries, "small");
        _main = new LinkedQueue(entries, "main");
        _ghosts = new GhostQueue(GhostsFor(expectedEntries));
        _threshold = threshold;
        Capacity = capacity;
    }

    public long Capacity { get; set; }

    public long Charged => _small.Charged + _main.Charged + _arrivingCharge;

    public long OverheadBytes => _ghosts.Bytes;

    public void Add(uint entry, ulong hash, long now)
    {
        LetIn();
        _arriving = entry;
        _arrivingCharge = _entries.Charge(entry);
        _entries.SetBits(entry, _ghosts.Take(hash) ? MainBit : 0);
    }

    public void Hit(uint entry, ulong hash, long now)
    {
        LetIn();
        int bits = _entries.GetBits(entry);
        if ((bits & MostHits) < MostHits) _entries.SetBits(entry, bits + 1);
    }

    public void Miss(ulong hash)
    {
        // Misses are ignored. The ghost queue is checked later, when the key is added.
    }

    public void Remove(uint entry, ulong hash)
    {
        LetIn();
        QueueOf(entry).Remove(entry);
    }

    public void Resize(uint entry, int oldCharge, ulong hash, long now)
    {
        if (entry == _arriving) _arrivingCharge = oldCharge;
        LetIn();
        QueueOf(entry).Recharge(entry, oldCharge);
        Hit(entry, hash, now);
    }

    public void Move(uint from, uint to)
    {
        if (from == _arriving) _arriving = to;
        else QueueOf(to).Moved(to);
    }

    public uint Evict(long now)
    {
        long mainShare = Capacity - Capacity / 10;
        while (_small.Count + _main.Count > 0)
        {
            bool fromMain = _main.Charged > mainShare || _small.Count == 0;
            uint victim = fromMain ? LeaveMain() : LeaveSmall();
            if (victim != 0) return victim;
        }

        LetIn();
        uint only = _small.Back != 0 ? _small.Back : _main.Back;
        if (only != 0) QueueOf(only).Remove(only);
        return only;
    }

    public IReadOnlyCollection<uint> Check(ICollection<string> faults)
    {
        LetIn();
        HashSet<uint> seen = [];
        _small.Check(seen, faults);
        if (seen.Any(entry => QueueOf(entry) != _small)) faults.Add("the small queue has an entry marked as main");
        _main.Check(seen, faults);
        int markedMain = seen.Count(entry => QueueOf(entry) == _main);
        if (markedMain != _main.Count) faults.Add("the main queue has an entry marked as small");
        return seen;
    }

    private static long GhostsFor(long entries) => entries * 9 / 10;

    private LinkedQueue QueueOf(uint entry) => (_entries.GetBits(entry) & MainBit) != 0 ? _main : _small;

    private void LetIn()
    {
        if (_arriving == 0) return;
        QueueOf(_arriving).PushFront(_arriving, _arrivingCharge);
        _arriving = 0;
        _arrivingCharge = 0;
        int entries = _small.Count + _main.Count;
        if (GhostsFor(entries) > _ghosts.Room) _ghosts.Resize(GhostsFor(entries + entries / 4));
    }

    /// <summary>
    /// Removes and returns the oldest entry without hits from the main queue. Older entries that have hits are
    /// reinserted with one hit fewer.
    /// </summary>
    private uint LeaveMain()
    {
        while (true)
        {
            uint entry = _main.Back;
            int bits = _entries.GetBits(entry);
            if ((bits & MostHits) == 0)
            {
                _main.Remove(entry);
                return entry;
            }

            _main.Touch(entry);
            _entries.SetBits(entry, bits - 1);
        }
    }

    /// <summary>
    /// Evicts the oldest entry of the small queue that has too few hits, and records its key in the ghost queue. Older
    /// entries that have enough hits move to the main queue.
    /// </summary>
    /// <returns>The evicted entry, or 0 if all entries moved to the main queue.</returns>
    private uint LeaveSmall()
    {
        for (uint entry = _small.Back; entry != 0; entry = _small.Back)
        {
            int charge = _entries.Charge(entry);
            _small.Remove(entry, charge);
            if (_entries.GetBits(entry) < _threshold)
            {
                _ghosts.Add(_entries.Hash(entry));
                return entry;
            }

            _entries.SetBits(entry, MainBit);
            _main.PushFront(entry, charge);
        }

        return 0;
    }
}
