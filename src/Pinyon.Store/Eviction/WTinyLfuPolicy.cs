using System.Runtime.CompilerServices;

namespace Pinyon.Store.Eviction;

/// <summary>
/// The default eviction policy: W-TinyLFU with a window size and admission mode that adapt to the workload. It retains
/// frequently requested entries, resists scans, retains part of a loop that is larger than the cache, and falls back to
/// LRU when past frequency does not predict requests.
/// </summary>
internal sealed class WTinyLfuPolicy : IEvictionPolicy
{
    // A new entry enters the LRU window. When it reaches the back of the window, AdmissionGate compares it with the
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
    // PolicySteering simulates nine configurations on a sample of the keys to select both. When the window size
    // changes, each request moves at most four entries between queues, so there is no pause.
    //
    // Cost: 1.5 bytes of sketch per entry, plus at most 120 KB per shard for the shadow caches.
    //
    // Source: Einziger, Eytan, Friedman & Manes, "Adaptive Software Cache Management", Middleware 2018. For the
    // differences from Caffeine's W-TinyLFU and their reasons, see docs/decisions/0005-default-eviction-policy.md.

    /// <summary>
    /// The maximum fraction of the main region (probation plus protected) that the protected queue may occupy.
    /// </summary>
    public const double ProtectedPart = 0.8;

    // The number of cache entries per 64-byte block of the frequency sketch. Doubling the sketch (21 entries per block)
    // closes only 1% more of the hit-rate gap to the optimal policy when the capacity is in entries. When the capacity
    // is in bytes, the extra memory displaces entries.
    private const int EntriesPerBlock = 42;
    private const int QueueShift = 2;
    private const int TimesMask = (1 << QueueShift) - 1;
    private const int InWindow = 0;
    private const int OnProbation = 1;
    private const int IsProtected = 2;
    private const int MovesPerRequest = 4;
    private const int FewestForAverage = 64;

    // Admission starts when the window is within capacity / SlackDivisor of its target size. The margin is needed
    // because a shard that is out of pages evicts before it adds: the window is still within its target at that moment,
    // but the new entry is about to overfill it.
    private const int SlackPart = 128;

    private readonly PolicyEntries _entries;
    private readonly LinkedQueue[] _queues;
    private readonly LinkedQueue _window;
    private readonly LinkedQueue _probation;
    private readonly LinkedQueue _protected;
    private readonly FrequencySketch _sketch;
    private readonly PolicySteering _steering;
    private readonly long _expected;
    private long _capacity;
    private long _windowRoom;
    private long _slack;
    private long _protectedRoom;
    private long _untilSteering = 1;
    private AdmissionGate _gate;

    /// <summary>Creates an empty W-TinyLFU policy.</summary>
    /// <param name="entries">The accessor for the shard's entries.</param>
    /// <param name="capacity">The maximum total charge, in bytes or entries.</param>
    /// <param name="expectedEntries">
    /// The estimated number of entries. The frequency sketch grows if the estimate is too low.
    /// </param>
    public WTinyLfuPolicy(PolicyEntries entries, long capacity, long expectedEntries)
    {
        _entries = entries;
        _window = new LinkedQueue(entries, "window");
        _probation = new LinkedQueue(entries, "probation");
        _protected = new LinkedQueue(entries, "protected");
        _queues = [_window, _probation, _protected];
        _expected = Math.Max(expectedEntries, 1);
        _sketch = new FrequencySketch(_expected, EntriesPerBlock);
        _steering = new PolicySteering(_expected, capacity);
        Capacity = capacity;
    }

    public long Capacity
    {
        get => _capacity;
        set
        {
            _capacity = value;
            _windowRoom = Math.Max((long)Math.Round(_steering.Setting.Window * value), 1);
            _slack = value / SlackPart;
            _protectedRoom = (long)(ProtectedPart * (value - _windowRoom));
        }
    }

    public long Charged => _window.Charged + MainCharged;

    public long OverheadBytes => _sketch.Bytes + _steering.Bytes;

    /// <summary>The fraction of the capacity that is currently assigned to the LRU window, from 0 to 1.</summary>
    public double WindowShare => _steering.Setting.Window;

    /// <summary>
    /// Whether the <see cref="AdmissionGate"/> currently uses strict mode, in which a candidate loses ties.
    /// </summary>
    public bool IsStrict => _gate.IsStrict;

    private long MainCharged => _probation.Charged + _protected.Charged;

    private int Count => _window.Count + _probation.Count + _protected.Count;

    public void Add(uint entry, ulong hash, long now)
    {
        uint print = FrequencySketch.Print(hash);
        Asked(print);
        _steering.Enter(print);
        _sketch.Fit(Count + 1);
        _entries.SetBits(entry, Bits(InWindow, Math.Min(_sketch.Estimate(print) + 1, FrequencySketch.Most)));
        _window.PushFront(entry);
        Settle();
    }

    public void Hit(uint entry, ulong hash, long now)
    {
        Asked(FrequencySketch.Print(hash));
        int bits = _entries.GetBits(entry);
        if ((bits & TimesMask) < FrequencySketch.Most) _entries.SetBits(entry, ++bits);
        if (Charged < _capacity / 2) return;
        switch (bits >> QueueShift)
        {
            case InWindow:
                _window.Touch(entry);
                break;
            case OnProbation:
                Pass(entry, _probation, IsProtected);
                break;
            default:
                _protected.Touch(entry);
                break;
        }

        Settle();
    }

    public void Miss(ulong hash)
    {
        // Misses are ignored. The value that is loaded after a miss arrives through Add, which counts the request once.
    }

    public void Remove(uint entry, ulong hash)
    {
        _steering.Leave(FrequencySketch.Print(hash));
        QueueOf(entry).Remove(entry);
    }

    public void Resize(uint entry, int oldCharge, ulong hash, long now)
    {
        QueueOf(entry).Recharge(entry, oldCharge);
        Hit(entry, hash, now);
    }

    public void Move(uint from, uint to) => QueueOf(to).Moved(to);

    public uint Evict(long now)
    {
        uint victim = Victim();
        if (victim == 0) return 0;
        ulong hash = _entries.Hash(victim);
        _sketch.Remember(FrequencySketch.Print(hash), TimesOf(victim));
        Remove(victim, hash);
        _entries.Prefetch(_window.Back);
        _entries.Prefetch(_probation.Back);
        return victim;
    }

    public IReadOnlyCollection<uint> Check(ICollection<string> faults)
    {
        HashSet<uint> seen = [];
        for (int i = 0; i < _queues.Length; i++)
        {
            HashSet<uint> before = [.. seen];
            _queues[i].Check(seen, faults);
            bool hasWrongBits = seen.Except(before).Any(entry => QueueOf(entry) != _queues[i]);
            if (hasWrongBits) faults.Add($"queue {i} has an entry whose policy bits name another queue");
        }

        return seen;
    }

    private uint Victim()
    {
        uint victim = _probation.Back != 0 ? _probation.Back : _protected.Back;
        uint candidate = _window.Back;
        if (victim == 0) return candidate;
        if (candidate == 0 || _window.Charged <= _windowRoom - _slack) return victim;
        switch (_gate.Hold(TimesOf(candidate), TimesOf(victim)))
        {
            case Contest.Admit:
                Pass(candidate, _window, OnProbation);
                return victim;
            case Contest.RejectAndAge:
                Age(victim);
                break;
        }

        return candidate;
    }

    /// <summary>
    /// Decrements the request frequency of an entry in the main region, and moves the entry to the front of the
    /// protected queue, where it has time to be hit again.
    /// </summary>
    private void Age(uint entry)
    {
        if (TimesOf(entry) > 0) _entries.SetBits(entry, _entries.GetBits(entry) - 1);
        Pass(entry, QueueOf(entry), IsProtected);
    }

    private static int Bits(int queue, int times) => queue << QueueShift | times;

    private int TimesOf(uint entry) => _entries.GetBits(entry) & TimesMask;

    private LinkedQueue QueueOf(uint entry) => _queues[_entries.GetBits(entry) >> QueueShift];

    private void Pass(uint entry, LinkedQueue from, int to)
    {
        int charge = _entries.Charge(entry);
        from.Remove(entry, charge);
        _queues[to].PushFront(entry, charge);
        _entries.SetBits(entry, Bits(to, TimesOf(entry)));
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void Asked(uint print)
    {
        _steering.Ask(print);
        if (--_untilSteering == 0) Steer();
    }

    private void Steer()
    {
        // Estimate the capacity in entries from the average charge of the current entries.
        long fit = Count < FewestForAverage ? _expected : (long)((double)_capacity * Count / Math.Max(Charged, 1));
        _untilSteering = Math.Max(Math.Min(fit, Count) / 4, 16);
        _steering.Fit(fit);
        _steering.Steer();
        _gate.IsStrict = _steering.Setting.IsStrict;
        Capacity = _capacity;
    }

    /// <summary>
    /// Moves a few entries between the window, probation and protected queues to bring each queue closer to its target
    /// size.
    /// </summary>
    private void Settle()
    {
        // Move the window's excess entries to probation only while the main region has free space. The shard reports
        // most hits while the policy is one entry over capacity, so this must work then too. The slack prevents an
        // entry from displacing a victim without an admission decision.
        long mainRoom = _capacity - _windowRoom;
        for (int i = 0; i < MovesPerRequest && _window.Charged > _windowRoom; i++)
        {
            if (MainCharged >= mainRoom - _slack) break;
            Pass(_window.Back, _window, OnProbation);
        }

        for (int i = 0; i < MovesPerRequest && _window.Charged < _windowRoom; i++)
        {
            if (MainCharged <= mainRoom) break;
            uint entry = _probation.Back != 0 ? _probation.Back : _protected.Back;
            Pass(entry, QueueOf(entry), InWindow);
        }

        for (int i = 0; i < MovesPerRequest && _protected.Charged > _protectedRoom; i++)
        {
            Pass(_protected.Back, _protected, OnProbation);
        }
    }
}
