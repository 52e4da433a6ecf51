using Pinyon.Store.Budget;
using Pinyon.Store.Entries;

namespace Pinyon.Store.Shards;

/// <summary>
/// Tracks the entries of one shard whose memory callers access directly, and that therefore must not be moved or freed:
/// uncommitted entries and pinned values.
/// </summary>
/// <param name="blocks">Pins and frees the entries' memory blocks.</param>
/// <param name="charge">Computes the size of an entry.</param>
/// <param name="shared">The store-wide quotas for uncommitted entries and pinned values.</param>
/// <param name="maxBytes">
/// The maximum total size of held entries in this shard, in bytes, which leaves space for other writes. A single held
/// entry may exceed it.
/// </param>
internal sealed class HeldEntryTracker(
    EntryBlocks blocks, ChargeCalculator charge, SharedShardState shared, long maxBytes)
{
    // An uncommitted entry is one whose value is still being written: it has memory but is not in the index yet. A
    // pinned entry is one whose memory a reader is accessing directly. If a pinned entry is evicted, removed or
    // replaced, it becomes detached: new readers cannot find it, but its memory is freed only when the last pin is
    // released.
    //
    //     uncommitted ── commit ──► entry ── pin (1, 2, …) ──► pinned ── last unpin ──► entry
    //       └── discard ──► free                                 └── removal ──► detached ── last unpin ──► free
    //
    // Any pinned entry can become detached at any time, so every pinned entry counts against the quota, once,
    // regardless of its number of pins.
    private readonly HashSet<uint> _uncommitted = [];
    private readonly Dictionary<uint, (int Count, bool IsDetached)> _pins = [];

    /// <summary>
    /// The size of the uncommitted entries and of removed entries that are still pinned, in bytes. These entries are
    /// not in the index, but count toward the budget.
    /// </summary>
    public long UnindexedBytes { get; private set; }

    /// <summary>The total size of all uncommitted and pinned entries, in bytes.</summary>
    public long ImmovableBytes { get; private set; }

    public bool IsEmpty => _uncommitted.Count == 0 && _pins.Count == 0;

    /// <summary>
    /// The entries that have memory but are not in the index: uncommitted entries, and removed entries that are still
    /// pinned. Intended for consistency checks.
    /// </summary>
    public IEnumerable<uint> UnindexedEntries =>
        _uncommitted.Concat(_pins.Where(static pin => pin.Value.IsDetached).Select(static pin => pin.Key));

    public bool IsPinned(uint entry) => _pins.Count > 0 && _pins.ContainsKey(entry);

    /// <summary>
    /// Reserves <paramref name="bytes"/> bytes of the memory quota for uncommitted entries (values that are still being
    /// written). Returns false if the shard's or the store's limit would be exceeded.
    /// </summary>
    public bool TryAcquireUncommittedQuota(long bytes, bool ignoresQuota)
    {
        _uncommitted.EnsureCapacity(_uncommitted.Count + 1); // AddUncommitted must not fail.
        return TryAcquire(shared.UncommittedQuota, bytes, ignoresQuota);
    }

    public void ReleaseUncommittedQuota(long bytes) => Release(shared.UncommittedQuota, bytes);

    public void AddUncommitted(uint entry)
    {
        bool isNew = _uncommitted.Add(entry);
        Invariant.Assert(isNew, "An uncommitted entry has one writer.");
        UnindexedBytes += charge.GetBytes(entry);
        blocks.AdjustPinCount(entry, 1);
    }

    /// <summary>
    /// Stops tracking an uncommitted entry and releases its quota. The entry's blocks stay allocated.
    /// </summary>
    public void RemoveUncommitted(uint entry)
    {
        bool wasUncommitted = _uncommitted.Remove(entry);
        Invariant.Assert(wasUncommitted, "An entry is committed or discarded once.");
        int bytes = charge.GetBytes(entry);
        UnindexedBytes -= bytes;
        ReleaseUncommittedQuota(bytes);
        blocks.AdjustPinCount(entry, -1);
    }

    /// <summary>
    /// Adds a pin to an entry in the index, which prevents the entry's memory from being moved or freed.
    /// </summary>
    /// <returns>False if pinning the entry would exceed the limit for pinned memory.</returns>
    public bool TryPin(uint entry, bool ignoresQuota)
    {
        if (_pins.TryGetValue(entry, out var pins))
        {
            _pins[entry] = pins with { Count = pins.Count + 1 };
            return true;
        }

        _pins.EnsureCapacity(_pins.Count + 1);
        if (!TryAcquire(shared.PinQuota, charge.GetBytes(entry), ignoresQuota)) return false;
        _pins.Add(entry, (Count: 1, IsDetached: false));
        blocks.AdjustPinCount(entry, 1);
        return true;
    }

    public void Unpin(uint entry)
    {
        bool isPinned = _pins.TryGetValue(entry, out var pins);
        Invariant.Assert(isPinned, "Each pin is released once.");
        if (pins.Count > 1)
        {
            _pins[entry] = pins with { Count = pins.Count - 1 };
            return;
        }

        _pins.Remove(entry);
        int bytes = charge.GetBytes(entry);
        Release(shared.PinQuota, bytes);
        blocks.AdjustPinCount(entry, -1);
        if (!pins.IsDetached) return;
        UnindexedBytes -= bytes;
        blocks.Free(entry);
    }

    /// <summary>
    /// Frees the blocks of an entry that was removed from the index. If the entry is pinned, defers freeing until the
    /// last pin is released. Allocates nothing, because it runs within a write of the sequence lock.
    /// </summary>
    public void Free(uint entry)
    {
        if (!IsPinned(entry))
        {
            blocks.Free(entry);
            return;
        }

        Invariant.Assert(!_pins[entry].IsDetached, "A pinned entry leaves the index once.");
        _pins[entry] = _pins[entry] with { IsDetached = true };
        UnindexedBytes += charge.GetBytes(entry);
    }

    private bool TryAcquire(ByteQuota quota, long bytes, bool ignoresQuota)
    {
        bool fitsInShard = ImmovableBytes == 0 || ImmovableBytes + bytes <= maxBytes;
        if (ignoresQuota) quota.Acquire(bytes);
        else if (!fitsInShard || !quota.TryAcquire(bytes)) return false;
        ImmovableBytes += bytes;
        return true;
    }

    private void Release(ByteQuota quota, long bytes)
    {
        ImmovableBytes -= bytes;
        quota.Release(bytes);
    }
}
