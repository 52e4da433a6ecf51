namespace Pinyon.Store.Eviction;

/// <summary>
/// Detects that the workload has shifted to a new working set, and identifies the entries of the previous working set
/// (stale entries), which <see cref="WTinyLfuPolicy"/> then evicts regardless of their request frequency.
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
    // never refault, and a loop that is larger than the cache leaves no entry idle, so neither makes an entry stale.
    //
    // Recent additions are remembered in a ring, in which each slot stands for an equal part of the cache's capacity.
    // A key is sampled with a probability proportional to its charge, and an entry that is larger than one part takes
    // several slots. The ring therefore covers one capacity of additions, whatever the sizes of the values.
    //
    // Sources: Jiang & Zhang, "LIRS", SIGMETRICS 2002 (comparing a new key's reuse distance with an old entry's idle
    // time). The term "refault" is from the page cache of Linux.
    private const int MinSlots = 64;
    private const int MaxSlots = 1024;
    private const uint HashMultiplier = 0x27D4_EB2F;

    // The score rises by one for each slot of a refault, and falls by NewKeyPenalty for each slot of another addition.
    // It therefore grows only while more than two thirds of the added bytes are refaults. MaxScore limits the idle
    // entries that one-time keys can evict after the refaults have stopped: to 16 slots, usually 1/64 of the capacity.
    private const int NewKeyPenalty = 2;
    private const int ThrashingScore = 8;
    private const int MaxScore = 32;

    private readonly LinkedQueue[] _queues;
    private readonly uint[] _ring;
    private int _nextSlot;
    private int _slotsSinceMarking;
    private int _score;
    private Phase _phase;

    /// <summary>Creates a detector that has seen no additions.</summary>
    /// <param name="queues">The policy's queues, in the order in which their stale entries are evicted.</param>
    /// <param name="expectedEntries">The estimated number of entries in the cache.</param>
    public StaleEntryDetector(LinkedQueue[] queues, long expectedEntries)
    {
        _queues = queues;
        _ring = new uint[Math.Clamp(expectedEntries, MinSlots, MaxSlots)];
    }

    private enum Phase
    {
        Watching,
        Marked,
        Confirmed,
    }

    public long Bytes => (long)_ring.Length * sizeof(uint);

    /// <summary>Returns the next stale entry to evict, or 0 if no entry is known to be stale.</summary>
    public uint FindStaleEntry() => _phase == Phase.Confirmed ? FindIdleEntry() : 0;

    /// <summary>Records that a key is about to be added to the cache.</summary>
    /// <param name="fingerprint">The key's fingerprint.</param>
    /// <param name="charge">The new entry's charge.</param>
    /// <param name="capacity">The cache's current capacity, in the same unit as <paramref name="charge"/>.</param>
    public void OnAdding(uint fingerprint, int charge, long capacity)
    {
        int slots = GetSlotCount(fingerprint, charge, capacity);
        if (slots == 0) return;
        bool isRefault = Forget(fingerprint);
        _score = Math.Clamp(_score + (isRefault ? slots : -NewKeyPenalty * slots), 0, MaxScore);
        UpdatePhase(slots);
        for (int i = 0; i < slots; i++)
        {
            _ring[_nextSlot] = i == 0 ? fingerprint : 0;
            _nextSlot = (_nextSlot + 1) % _ring.Length;
        }
    }

    /// <summary>Records that an entry was removed or has expired, so that adding its key again is no refault.</summary>
    /// <inheritdoc cref="OnAdding" path="/param"/>
    public void OnRemoved(uint fingerprint, int charge, long capacity)
    {
        if (GetSlotCount(fingerprint, charge, capacity) > 0) Forget(fingerprint);
    }

    // Returns the number of ring slots that an entry takes, which is 0 if its key is not sampled. The fraction is
    // rounded up or down depending on the key, so that the same keys are sampled in every pass of a loop.
    private int GetSlotCount(uint fingerprint, int charge, long capacity)
    {
        double slots = (double)charge * _ring.Length / Math.Max(capacity, charge);
        double rounding = fingerprint * HashMultiplier / (double)(1L << 32);
        return (int)(slots + rounding);
    }

    private bool Forget(uint fingerprint)
    {
        int slot = _ring.AsSpan().IndexOf(fingerprint);
        if (slot < 0) return false;
        _ring[slot] = 0;
        return true;
    }

    private void UpdatePhase(int slots)
    {
        switch (_phase)
        {
            case Phase.Watching when _score >= ThrashingScore:
                Mark();
                break;
            case Phase.Marked when _score >= ThrashingScore:
                _phase = Phase.Confirmed;
                break;
            case Phase.Marked:
                _slotsSinceMarking += slots;
                if (_slotsSinceMarking > _ring.Length + MaxScore || FindIdleEntry() == 0) Unmark();
                break;
            case Phase.Confirmed when _score == 0 || FindIdleEntry() == 0:
                Unmark();
                break;
        }
    }

    private void Mark()
    {
        foreach (LinkedQueue queue in _queues) queue.MarkAllIdle();
        Array.Clear(_ring);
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
