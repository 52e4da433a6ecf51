namespace Pinyon.Store.Eviction;

/// <summary>
/// Detects that the workload has shifted to a new working set, and identifies the entries of the previous working set
/// (stale entries), which <see cref="WTinyLfuPolicy"/> then evicts regardless of their request frequency. Also detects
/// that the new working set does not fit in the cache.
/// </summary>
internal sealed class StaleEntryDetector
{
    // Request frequencies cannot reveal a shift: the previous working set keeps its counts and its place in the
    // protected queue, while the new keys evict each other before their first hit. The detector looks for that
    // thrashing. A "refault" is the addition of a key that was already added recently, and has been evicted since.
    //
    //     Watching ── most additions ──► Marked ── most additions are refaults of keys ──► Confirmed
    //                 are refaults                 that were added after the marking
    //
    // On entering Marked, all cached entries are marked as idle, and a hit clears an entry's mark. An entry that is
    // still idle in Confirmed had no request while the new keys had two each, so it is stale. The detector returns to
    // Watching when no entry is idle, when the refaults stop, or when the confirmation does not come. One-time keys
    // never refault, so they make no entry stale. If no entry is idle in Confirmed, the keys in use do not fit in the
    // cache (see IsOverloaded).
    //
    // Recent additions are remembered in a ring, in which each slot stands for an equal part of the cache's capacity.
    // A key is sampled with a probability proportional to its charge, and an entry that is larger than one part takes
    // several slots. The ring therefore covers additions of 1.5 times the capacity, whatever the sizes of the values.
    // It must cover more than the capacity to see the refaults of a loop that does not quite fit.
    //
    // Sources: Jiang & Zhang, "LIRS", SIGMETRICS 2002 (comparing a new key's reuse distance with an old entry's idle
    // time). The term "refault" is from the page cache of Linux.
    private const int MinSlotsPerCapacity = 64;
    private const int MaxSlotsPerCapacity = 1024;
    private const double CoveredCapacities = 1.5;
    private const uint HashMultiplier = 0x27D4_EB2F;

    // The score rises by one for each slot of a refault, and falls by NewKeyPenalty for each slot of another addition.
    // It therefore grows only while more than two thirds of the added bytes are refaults. MaxScore limits the idle
    // entries that one-time keys can evict after the refaults have stopped: to 16 slots, usually 1/64 of the capacity.
    private const int NewKeyPenalty = 2;
    private const int ThrashingScore = 8;
    private const int MaxScore = 32;

    private readonly LinkedQueue[] _queues;

    // The low halves of the sampled keys' hashes. Their fingerprints select the sample, so those would collide often.
    private readonly uint[] _ring;
    private readonly int _slotsPerCapacity;
    private int _nextSlot;
    private long _slotsSinceMarking;

    // Counts only the refaults of keys that were added after the last marking.
    private int _score;

    // Counts all refaults, and is not reset by a marking.
    private int _overloadScore;
    private Phase _phase;

    /// <summary>Creates a detector that has seen no additions.</summary>
    /// <param name="queues">The policy's queues, in the order in which their stale entries are evicted.</param>
    /// <param name="expectedEntries">The estimated number of entries in the cache.</param>
    public StaleEntryDetector(LinkedQueue[] queues, long expectedEntries)
    {
        _queues = queues;
        _slotsPerCapacity = (int)Math.Clamp(expectedEntries, MinSlotsPerCapacity, MaxSlotsPerCapacity);
        _ring = new uint[(int)(_slotsPerCapacity * CoveredCapacities)];
    }

    private enum Phase
    {
        Watching,
        Marked,
        Confirmed,
    }

    public long Bytes => (long)_ring.Length * sizeof(uint);

    /// <summary>
    /// Whether keys keep refaulting although all cached entries are in use, as in a loop that is larger than the cache.
    /// </summary>
    public bool IsOverloaded { get; private set; }

    /// <summary>Returns the next stale entry to evict, or 0 if no entry is known to be stale.</summary>
    public uint FindStaleEntry() => _phase == Phase.Confirmed ? FindIdleEntry() : 0;

    /// <summary>Records that a key is about to be added to the cache.</summary>
    /// <param name="hash">The key's hash.</param>
    /// <param name="charge">The new entry's charge.</param>
    /// <param name="capacity">The cache's current capacity, in the same unit as <paramref name="charge"/>.</param>
    /// <returns>True if the key is sampled and the addition is a refault.</returns>
    public bool OnAdding(ulong hash, int charge, long capacity)
    {
        int slots = GetSlotCount(hash, charge, capacity);
        return slots > 0 && RecordAddition(hash, slots);
    }

    /// <summary>Records that an entry was removed or has expired, so that adding its key again is no refault.</summary>
    /// <inheritdoc cref="OnAdding" path="/param"/>
    public void OnRemoved(ulong hash, int charge, long capacity)
    {
        if (GetSlotCount(hash, charge, capacity) > 0) Forget(hash);
    }

    // Returns the number of ring slots that an entry takes, which is 0 if its key is not sampled. The fraction is
    // rounded up or down depending on the key, so that the same keys are sampled in every pass of a loop.
    private int GetSlotCount(ulong hash, int charge, long capacity)
    {
        capacity = Math.Max(capacity, charge);
        uint random = FrequencySketch.GetFingerprint(hash) * HashMultiplier;
        long rounding = (long)Math.BigMul((ulong)random << 32, (ulong)capacity, out _);
        long scaledCharge = (long)charge * _slotsPerCapacity + rounding;

        // Most keys are not sampled. Skip the division for them.
        return scaledCharge < capacity ? 0 : (int)(scaledCharge / capacity);
    }

    private bool RecordAddition(ulong hash, int slots)
    {
        int age = Forget(hash);
        bool isRefault = age > 0;
        _score = AddToScore(_score, slots, isRefault && age <= _slotsSinceMarking);
        _overloadScore = AddToScore(_overloadScore, slots, isRefault);
        if (_overloadScore == 0) IsOverloaded = false;
        UpdatePhase();
        _slotsSinceMarking += slots;
        for (int i = 0; i < slots; i++)
        {
            _ring[_nextSlot] = i == 0 ? (uint)hash : 0;
            _nextSlot = (_nextSlot + 1) % _ring.Length;
        }

        return isRefault;
    }

    private static int AddToScore(int score, int slots, bool isRefault) =>
        Math.Clamp(score + (isRefault ? slots : -NewKeyPenalty * slots), 0, MaxScore);

    // Removes a key from the ring. Returns how many slots ago the key was added, or 0 if it is not in the ring.
    private int Forget(ulong hash)
    {
        int slot = _ring.AsSpan().IndexOf((uint)hash);
        if (slot < 0) return 0;
        _ring[slot] = 0;
        return slot < _nextSlot ? _nextSlot - slot : _nextSlot - slot + _ring.Length;
    }

    private void UpdatePhase()
    {
        switch (_phase)
        {
            case Phase.Watching when _score >= ThrashingScore:
                Mark();
                break;
            case Phase.Marked when _score >= ThrashingScore:
                _phase = Phase.Confirmed;
                break;
            case Phase.Marked when _slotsSinceMarking > _ring.Length + MaxScore:
            case Phase.Confirmed when _score == 0:
                Unmark();
                break;
            case Phase.Confirmed when FindIdleEntry() == 0:
                IsOverloaded = true;
                Unmark();
                break;
        }
    }

    private void Mark()
    {
        foreach (LinkedQueue queue in _queues) queue.MarkAllIdle();
        _score = 0;
        _slotsSinceMarking = 0;
        _phase = Phase.Marked;
    }

    private void Unmark()
    {
        foreach (LinkedQueue queue in _queues) queue.ClearIdleMarks();
        _phase = Phase.Watching;
    }

    private uint FindIdleEntry()
    {
        foreach (LinkedQueue queue in _queues)
        {
            if (queue.IsBackIdle) return queue.Back;
        }

        return 0;
    }
}
