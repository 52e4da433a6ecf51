using System.Runtime.CompilerServices;

namespace Pinyon.Store.Eviction;

/// <summary>
/// The default eviction policy: W-TinyLFU with a window size and admission mode that adapt to the workload. It retains
/// frequently requested entries, resists scans, retains part of a loop that is larger than the cache, and falls back to
/// LRU when past frequency does not predict requests.
/// </summary>
internal sealed class WTinyLfuPolicy : IEvictionPolicy
{
    // A new entry enters the LRU window. When it reaches the back of the window, AdmissionPolicy compares it with the
    // next victim of the main region, and one of the two is evicted. The main region is a segmented LRU: an entry stays
    // in the probation queue until it is hit, and then moves to the protected queue.
    //
    //          ┌──────── window ────────┐  admission  ┌── probation ──┬─ protected, ≤ 80% of main ──┐
    //   new ──►│ front             back │─► admitted ►│ front   back  │ front                  back │
    //          └────────────────────────┘   rejected: └───────────┬───┴─────────────────────────────┘
    //            hit: to the front          evicted    hit: to protected, whose oldest entry returns to probation
    //                                                  back: the next victim
    //
    // A cached entry's request frequency is stored in its policy bits, next to its queue number, so a hit touches no
    // other memory. The frequency sketch is updated only when an entry is evicted, and a key that is added again starts
    // with the sketch's estimate. The sketch therefore covers only keys that are not cached, and needs half the memory
    // of a sketch that covers every key.
    //
    //     policy bits    [ 2 bits: queue │ 2 bits: request frequency, 1 to 3 ]
    //
    // While the cache is less than half full, hits are counted but move no entries, because no eviction is near.
    //
    // The best window size depends on the workload: about 20% of the capacity for databases, almost none for scans and
    // loops, and 100% (plain LRU) when past frequency does not predict requests. The best admission mode varies too.
    // WTinyLfuTuner simulates nine configurations on a sample of the keys to select both. When the window size
    // changes, each request moves at most four entries between queues, so there is no pause.
    //
    // Frequencies and tuning react too slowly when the workload shifts to another working set. StaleEntryDetector
    // recognizes a shift, and the entries of the previous working set are then evicted without an admission check. If
    // the new working set is larger than the cache, the policy switches to strict admission and a minimal window at
    // once, so that most of the working set stays cached.
    //
    // A large window helps new keys to get their first hits, but exposes its entries to scans. The tuner cannot see
    // that risk before a scan comes, and it favors a large window after a shift. The window is therefore minimal while
    // StabilityDetector finds that no new keys need it, which moves the working set to the protected queue.
    //
    // A small window would evict a new session or lock within milliseconds. The new entries that GracePolicy selects
    // therefore first wait in a FIFO queue, the grace queue. That queue takes its space from the window, and from the
    // main region only if the window is too small.
    //
    // Cost: 1.5 bytes of sketch per entry, 2 bytes per expected entry for GracePolicy, and at most 128 KB per shard for
    // the shadow caches and the detector.
    //
    // Source: Einziger, Eytan, Friedman & Manes, "Adaptive Software Cache Management", Middleware 2018.
    //
    // This policy differs from Caffeine's W-TinyLFU in the frequency that each entry stores, the shadow cache of plain
    // LRU, the detectors, the grace queue, and lenient admission. Lenient admission prevents formerly popular entries
    // from keeping new ones out. The detectors exist because faster tuning would follow noise.
    //
    // We designed the policy on eight public traces, and then compared it on two other sets of workloads. These are the
    // misses relative to LRU, so negative is better:
    //
    //                  47 cases: mean, worst    30 cases: mean, worst
    //   this policy    -7.1%    +8.3%           -4.8%    +1.4%
    //   S3-FIFO        -4.9%   +19.3%           -2.2%   +33.8%
    //   midpoint LRU   -1.8%   +24.1%           +3.6%   +39.2%
    //
    // See docs/internals/decisions.md#eviction-policy for why it is the default.

    /// <summary>
    /// The maximum fraction of the main region (probation plus protected) that the protected queue may occupy.
    /// </summary>
    public const double ProtectedFraction = 0.8;

    // Sizes the frequency sketch: it gets one 64-byte block for this many entries in the cache. A sketch of twice that
    // size barely improved the hit rate in benchmarks (by 1% of the gap to the optimal policy), and its extra memory
    // would displace entries.
    private const int EntriesPerBlock = 42;
    private const int QueueShift = 2;
    private const int FrequencyMask = (1 << QueueShift) - 1;
    private const int WindowQueue = 0;
    private const int ProbationQueue = 1;
    private const int ProtectedQueue = 2;
    private const int GraceQueue = 3;
    private const int MaxMovesPerRequest = 4;
    private const int MinEntriesForAverage = 64;
    private const double MinWindowFraction = 0.005;
    private const double SmallWindowFraction = 0.09;

    // The LRU window counts as full when its size is within (cache capacity / SlackDivisor) of its target size. The
    // margin is needed because a shard evicts before it adds an entry. A window that is not full keeps its oldest
    // entry, unless the main region's victim was requested more often. Without that exception, every value larger than
    // the margin would evict hot entries.
    private const int SlackDivisor = 128;

    private readonly PolicyEntryAccessor _entries;
    private readonly LinkedQueue[] _queues;
    private readonly LinkedQueue _window;
    private readonly LinkedQueue _probation;
    private readonly LinkedQueue _protected;
    private readonly LinkedQueue _grace;
    private readonly GracePolicy _gracePolicy;
    private readonly FrequencySketch _sketch;
    private readonly WTinyLfuTuner _tuner;
    private readonly StaleEntryDetector _staleDetector;
    private readonly long _expectedEntries;
    private long _capacity;
    private long _windowCapacity;
    private long _mainCapacity;
    private long _slack;
    private long _protectedCapacity;
    private long _requestsUntilTuning = 1;
    private AdmissionPolicy _admission;
    private StabilityDetector _stability;

    /// <summary>Creates an empty W-TinyLFU policy.</summary>
    /// <param name="entries">The accessor for the shard's entries.</param>
    /// <param name="capacity">The maximum total charge, in bytes or entries.</param>
    /// <param name="expectedEntries">
    /// The estimated number of entries. The frequency sketch grows if the estimate is too low.
    /// </param>
    public WTinyLfuPolicy(PolicyEntryAccessor entries, long capacity, long expectedEntries)
    {
        _entries = entries;
        _window = new LinkedQueue(entries, "window");
        _probation = new LinkedQueue(entries, "probation");
        _protected = new LinkedQueue(entries, "protected");
        _grace = new LinkedQueue(entries, "grace");
        _queues = [_window, _probation, _protected, _grace];
        _expectedEntries = Math.Max(expectedEntries, 1);
        _sketch = new FrequencySketch(_expectedEntries, EntriesPerBlock);
        _tuner = new WTinyLfuTuner(_expectedEntries, capacity);
        _staleDetector = new StaleEntryDetector([_probation, _window, _protected], _expectedEntries);
        _gracePolicy = new GracePolicy(entries, _grace, _expectedEntries);
        Capacity = capacity;
    }

    public long Capacity
    {
        get => _capacity;
        set
        {
            _capacity = value;
            _slack = value / SlackDivisor;
            DivideCapacity();
        }
    }

    public long TotalCharge => _grace.TotalCharge + _window.TotalCharge + MainCharge;

    public long OverheadBytes => _sketch.Bytes + _tuner.Bytes + _staleDetector.Bytes + _gracePolicy.Bytes;

    /// <summary>The fraction of the capacity that is currently assigned to the LRU window, from 0 to 1.</summary>
    public double WindowFraction =>
        _stability.IsStable || _staleDetector.IsOverloaded ? MinWindowFraction : _tuner.Parameters.WindowFraction;

    /// <summary>
    /// Whether the <see cref="AdmissionPolicy"/> currently uses strict mode, in which a new entry replaces an existing
    /// entry only if it was requested more often.
    /// </summary>
    public bool IsStrict => _admission.IsStrict;

    private long MainCharge => _probation.TotalCharge + _protected.TotalCharge;

    private bool IsMostlyEmpty => TotalCharge < _capacity / 2;

    private LinkedQueue VictimQueue => _probation.Back != 0 ? _probation : _protected;

    private int Count => _grace.Count + _window.Count + _probation.Count + _protected.Count;

    public void Add(uint entry, ulong hash, long now)
    {
        uint fingerprint = FrequencySketch.GetFingerprint(hash);
        int charge = _entries.GetCharge(entry);
        RecordRequest(fingerprint);
        _tuner.OnAdded(fingerprint);
        if (_staleDetector.OnAdding(hash, charge, _capacity)) RecordRefault();
        _sketch.EnsureCapacity(Count + 1);
        int frequency = Math.Min(_sketch.Estimate(fingerprint) + 1, FrequencySketch.MaxFrequency);
        bool getsGrace = _gracePolicy.OnAdding(entry, hash, charge, _capacity, now) && !IsMostlyEmpty;
        int queue = getsGrace ? GraceQueue : WindowQueue;
        _entries.SetBits(entry, EncodeBits(queue, frequency));
        _queues[queue].PushFront(entry, charge);
        ReleaseGraceEntries(now);
        Rebalance();
    }

    public void RecordHit(uint entry, ulong hash, long now)
    {
        RecordRequest(FrequencySketch.GetFingerprint(hash));
        int bits = _entries.GetBits(entry);
        if ((bits & FrequencyMask) < FrequencySketch.MaxFrequency)
        {
            _entries.SetBits(entry, ++bits);
            _stability.OnNewEntryHit();
        }
        else
        {
            _stability.OnPopularEntryHit();
        }

        if (IsMostlyEmpty) return;
        switch (bits >> QueueShift)
        {
            case WindowQueue:
                _window.MoveToFront(entry);
                break;
            case ProbationQueue:
                MoveToQueue(entry, _probation, ProtectedQueue);
                break;
            case ProtectedQueue:
                _protected.MoveToFront(entry);
                break;
        }

        Rebalance();
    }

    public void RecordMiss(ulong hash)
    {
        // Ignore the miss. The value is usually loaded and stored next, and Add counts that request, so counting it
        // here would count it twice.
    }

    public AccessFrequency GetAccessFrequency(uint entry)
    {
        // The request that added the entry is not a hit.
        int hits = GetFrequency(entry) - 1;
        return hits < HitCounts.Max && GetQueue(entry) == _grace ? AccessFrequency.New : HitCounts.ToFrequency(hits);
    }

    public void Promote(uint entry, AccessFrequency frequency)
    {
        int requests = Math.Max(GetFrequency(entry), HitCounts.FromFrequency(frequency) + 1);
        int queue = _entries.GetBits(entry) >> QueueShift;
        _entries.SetBits(entry, EncodeBits(queue, requests));
        if (queue == GraceQueue) return;

        // An entry that was accessed repeatedly in another store skips the window and the admission check.
        int target = frequency switch
        {
            AccessFrequency.Repeatedly => ProtectedQueue,
            AccessFrequency.New when queue != ProtectedQueue => GraceQueue,
            _ => queue,
        };
        MoveToQueue(entry, _queues[queue], target);
        Rebalance();
    }

    public void AddCopy(uint entry, ulong hash)
    {
        // Keep copies from the shadow caches. To them, slots that move away and back would look like a loop of reads.
        _tuner.OnAdded(FrequencySketch.GetFingerprint(hash));
        _sketch.EnsureCapacity(Count + 1);
        _entries.SetBits(entry, EncodeBits(WindowQueue, frequency: 1));
        _window.PushBack(entry, _entries.GetCharge(entry));
        Rebalance();
    }

    public void Remove(uint entry, ulong hash)
    {
        int charge = _entries.GetCharge(entry);
        _tuner.OnRemoved(FrequencySketch.GetFingerprint(hash));
        _staleDetector.OnRemoved(hash, charge, _capacity);
        GetQueue(entry).Remove(entry, charge);
    }

    public void Resize(uint entry, int oldCharge, ulong hash, long now)
    {
        GetQueue(entry).UpdateCharge(entry, oldCharge);
        RecordHit(entry, hash, now);
    }

    public void Move(uint from, uint to) => GetQueue(to).OnRelocated(to);

    public uint Evict(long now)
    {
        ReleaseGraceEntries(now);
        uint victim = SelectVictim();
        if (victim == 0) return 0;
        ulong hash = _entries.ComputeHash(victim);
        uint fingerprint = FrequencySketch.GetFingerprint(hash);
        _gracePolicy.OnEvicted(hash);
        _sketch.RaiseTo(fingerprint, GetFrequency(victim));
        _tuner.OnRemoved(fingerprint);
        GetQueue(victim).Remove(victim);
        _entries.Prefetch(_window.Back);
        _entries.Prefetch(_probation.Back);
        return victim;
    }

    public void TrimExcess() => _sketch.TrimExcess(Math.Max(Count, _expectedEntries));

    public int CopyEntries(Span<uint> target)
    {
        int count = 0;
        foreach (LinkedQueue queue in _queues) count += queue.CopyTo(target[count..]);
        return count;
    }

    public IReadOnlyCollection<uint> CheckConsistency(ICollection<string> errors)
    {
        HashSet<uint> seen = [];
        for (int i = 0; i < _queues.Length; i++)
        {
            HashSet<uint> before = [.. seen];
            _queues[i].CheckConsistency(seen, errors);
            bool hasWrongBits = seen.Except(before).Any(entry => GetQueue(entry) != _queues[i]);
            if (hasWrongBits) errors.Add($"queue {i} has an entry whose policy bits name another queue");
        }

        return seen;
    }

    private uint SelectVictim()
    {
        uint stale = _staleDetector.FindStaleEntry();
        if (stale != 0) return stale;
        uint victim = VictimQueue.Back;
        uint candidate = _window.Back;
        if (victim == 0) return candidate != 0 ? candidate : _grace.Back;
        if (candidate == 0) return victim;
        bool isWindowFull = _window.TotalCharge > _windowCapacity - _slack;
        if (!isWindowFull && GetFrequency(candidate) >= GetFrequency(victim)) return victim;
        switch (_admission.Decide(GetFrequency(candidate), GetFrequency(victim)))
        {
            case AdmissionDecision.Admit:
                MoveBackEntry(_window, ProbationQueue);
                return victim;
            case AdmissionDecision.RejectAndAge:
                Age(victim);
                break;
        }

        return candidate;
    }

    /// <summary>
    /// Decrements the request frequency of the main region's next victim, and moves that entry to the protected queue,
    /// where it has time to be hit again.
    /// </summary>
    private void Age(uint entry)
    {
        if (GetFrequency(entry) > 0) _entries.SetBits(entry, _entries.GetBits(entry) - 1);
        MoveBackEntry(GetQueue(entry), ProtectedQueue);
    }

    private static int EncodeBits(int queue, int frequency) => queue << QueueShift | frequency;

    private int GetFrequency(uint entry) => _entries.GetBits(entry) & FrequencyMask;

    private LinkedQueue GetQueue(uint entry) => _queues[_entries.GetBits(entry) >> QueueShift];

    private void MoveToQueue(uint entry, LinkedQueue from, int to)
    {
        int charge = _entries.GetCharge(entry);
        from.Remove(entry, charge);
        _queues[to].PushFront(entry, charge);
        _entries.SetBits(entry, EncodeBits(to, GetFrequency(entry)));
    }

    /// <summary>
    /// Moves the entry at the back of a queue to another queue. The move is not a hit, so an idle entry stays idle.
    /// </summary>
    private void MoveBackEntry(LinkedQueue from, int to)
    {
        uint entry = from.Back;
        bool isIdle = from.IsBackIdle;
        int charge = _entries.GetCharge(entry);
        from.Remove(entry, charge);
        if (isIdle) _queues[to].PushIdle(entry, charge);
        else _queues[to].PushFront(entry, charge);
        _entries.SetBits(entry, EncodeBits(to, GetFrequency(entry)));
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void RecordRequest(uint fingerprint)
    {
        _tuner.RecordRequest(fingerprint);
        if (--_requestsUntilTuning == 0) Tune();
    }

    private void RecordRefault()
    {
        _stability.OnRefault();
        ApplyParameters();
    }

    private void Tune()
    {
        // Estimate how many entries the cache can hold, by dividing its capacity by the average size of the current
        // entries. Use the initial estimate while a mostly empty cache has too few entries for an average.
        long entryCapacity = Count < MinEntriesForAverage && IsMostlyEmpty
            ? _expectedEntries
            : (long)((double)_capacity * Count / Math.Max(TotalCharge, 1));
        _requestsUntilTuning = Math.Max(Math.Min(entryCapacity, Count) / 4, 16);
        _tuner.Resize(entryCapacity);
        _tuner.Tune();
        _stability.Update(Count);
        ApplyParameters();
    }

    private void ApplyParameters()
    {
        _admission.IsStrict = _tuner.Parameters.IsStrict || _staleDetector.IsOverloaded;
        bool isTunedForLoop = _tuner.Parameters.IsStrict && WindowFraction < SmallWindowFraction;
        _gracePolicy.IsWindowSmall = isTunedForLoop || _stability.IsStable;
        DivideCapacity();
    }

    private void DivideCapacity()
    {
        double window = Math.Max(WindowFraction * _capacity - _grace.TotalCharge, MinWindowFraction * _capacity);
        _windowCapacity = Math.Max((long)Math.Round(window), 1);
        _mainCapacity = Math.Max(_capacity - _windowCapacity - _grace.TotalCharge, 0);
        _protectedCapacity = (long)(ProtectedFraction * _mainCapacity);
    }

    /// <summary>
    /// Moves a few entries whose grace has ended to the window. Entries that are in use skip the admission check, which
    /// they could not win in strict mode.
    /// </summary>
    private void ReleaseGraceEntries(long now)
    {
        if (_grace.Count == 0) return;
        for (int i = 0; i < MaxMovesPerRequest && _gracePolicy.MustReleaseOldest(_capacity, now); i++)
        {
            bool isInUse = GetFrequency(_grace.Back) == FrequencySketch.MaxFrequency;
            MoveToQueue(_grace.Back, _grace, isInUse ? ProbationQueue : WindowQueue);
        }

        DivideCapacity();
    }

    /// <summary>
    /// Moves a few entries between the window, probation and protected queues to bring each queue closer to its target
    /// size.
    /// </summary>
    private void Rebalance()
    {
        // Shrink an oversized LRU window by moving its oldest entries to the main region's probation queue. Stop
        // shortly (by _slack) before the main region is full, because further entries would displace existing ones
        // without passing the admission check. Test the main region's free space rather than the whole cache's, because
        // most hits are reported during a write, when the cache is one entry over capacity.
        for (int i = 0; i < MaxMovesPerRequest && _window.TotalCharge > _windowCapacity; i++)
        {
            // Keep the last entry, however large. With an empty window, the next eviction has no admission check.
            if (_window.Count == 1 || MainCharge >= _mainCapacity - _slack) break;
            MoveBackEntry(_window, ProbationQueue);
        }

        for (int i = 0; i < MaxMovesPerRequest && _window.TotalCharge < _windowCapacity; i++)
        {
            if (MainCharge <= _mainCapacity) break;
            MoveBackEntry(VictimQueue, WindowQueue);
        }

        for (int i = 0; i < MaxMovesPerRequest && _protected.TotalCharge > _protectedCapacity; i++)
        {
            MoveBackEntry(_protected, ProbationQueue);
        }
    }
}
