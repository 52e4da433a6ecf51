namespace Pinyon.Store.Eviction;

/// <summary>The least recently used (LRU) eviction policy: evicts the entry whose last access is oldest.</summary>
internal sealed class LruPolicy(PolicyEntryAccessor entries) : IEvictionPolicy
{
    // An entry's policy bits count its hits, only for GetAccessFrequency. The count does not affect the LRU order.
    private readonly PolicyEntryAccessor _entries = entries;
    private readonly LinkedQueue _queue = new(entries, "lru");

    public long Capacity { get; set; }

    public long TotalCharge => _queue.TotalCharge;

    public long OverheadBytes => 0;

    public void Add(uint entry, ulong hash, long now) => _queue.PushFront(entry);

    public void RecordHit(uint entry, ulong hash, long now)
    {
        int hits = _entries.GetBits(entry);
        if (hits < HitCounts.Max) _entries.SetBits(entry, hits + 1);
        _queue.MoveToFront(entry);
    }

    public void RecordMiss(ulong hash)
    {
        // Misses do not affect the LRU order.
    }

    public AccessFrequency GetAccessFrequency(uint entry) => HitCounts.ToFrequency(_entries.GetBits(entry));

    public void Promote(uint entry, AccessFrequency frequency)
    {
        _entries.SetBits(entry, Math.Max(_entries.GetBits(entry), HitCounts.FromFrequency(frequency)));
        _queue.MoveToFront(entry);
    }

    public void AddCopy(uint entry, ulong hash) => _queue.PushBack(entry, _entries.GetCharge(entry));

    public void Remove(uint entry, ulong hash) => _queue.Remove(entry);

    public void Resize(uint entry, int oldCharge, ulong hash, long now)
    {
        _queue.UpdateCharge(entry, oldCharge);
        RecordHit(entry, hash, now);
    }

    public void Move(uint from, uint to) => _queue.OnRelocated(to);

    public uint Evict(long now)
    {
        uint victim = _queue.Back;
        if (victim != 0) _queue.Remove(victim);
        return victim;
    }

    public void TrimExcess()
    {
        // The policy has no tables.
    }

    public int CopyEntries(Span<uint> target) => _queue.CopyTo(target);

    public IReadOnlyCollection<uint> CheckConsistency(ICollection<string> errors)
    {
        HashSet<uint> seen = [];
        _queue.CheckConsistency(seen, errors);
        return seen;
    }
}
