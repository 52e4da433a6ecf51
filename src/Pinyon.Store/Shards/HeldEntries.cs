using Pinyon.Store.Budget;
using Pinyon.Store.Entries;

namespace Pinyon.Store.Shards;

/// <summary>
/// Tracks the entries of one shard whose memory callers access directly, and that therefore must not be moved or freed:
/// uncommitted entries and pinned values.
/// </summary>
/// <param name="slots">Pins and frees the entries' memory blocks.</param>
/// <param name="charge">Computes the size of an entry.</param>
/// <param name="shared">The store-wide quotas for uncommitted entries and pinned values.</param>
/// <param name="limit">
/// The maximum total size of held entries in this shard, in bytes, which leaves space for other writes. A single held
/// entry may exceed it.
/// </param>
internal sealed class HeldEntries(EntrySlots slots, Charge charge, SharedParts shared, long limit)
{
    // An uncommitted entry has memory but is not in the index yet. A pinned entry is in the index until it is evicted,
    // removed or replaced. From then on it is detached: new readers cannot find it, but its blocks are freed only when
    // the last pin is released.
    //
    //     uncommitted ── commit ──► entry ── pin (1, 2, …) ──► pinned ── last unpin ──► entry
    //       └── discard ──► free                                 └── removal ──► detached ── last unpin ──► free
    //
    // Any pinned entry can become detached at any time, so every pinned entry counts against the quota, once,
    // regardless of its number of pins.
    private readonly HashSet<uint> _drafts = [];
    private readonly Dictionary<uint, int> _pins = [];
    private readonly HashSet<uint> _gone = [];

    /// <summary>
    /// The size of the uncommitted entries and of removed entries that are still pinned, in bytes. These entries are
    /// not in the index, but count toward the budget.
    /// </summary>
    public long Bytes { get; private set; }

    /// <summary>The total size of all uncommitted and pinned entries, in bytes.</summary>
    public long BytesInPlace { get; private set; }

    public bool IsEmpty => _drafts.Count == 0 && _pins.Count == 0;

    /// <summary>
    /// The entries that have memory but are not in the index: uncommitted entries, and removed entries that are still
    /// pinned. Intended for consistency checks.
    /// </summary>
    public IEnumerable<uint> OutsideTheIndex => _drafts.Concat(_gone);

    public bool IsPinned(uint entry) => _pins.Count > 0 && _pins.ContainsKey(entry);

    /// <summary>
    /// Acquires quota for a new uncommitted entry of <paramref name="bytes"/> bytes. Returns false if the shard's or
    /// the store's limit would be exceeded.
    /// </summary>
    public bool TryTakeForDraft(long bytes) => TryTake(shared.Drafts, bytes);

    public void GiveBackOfDraft(long bytes) => GiveBack(shared.Drafts, bytes);

    public void AddDraft(uint entry)
    {
        _drafts.Add(entry);
        Bytes += charge.Bytes(entry);
        slots.KeepInPlace(entry, 1);
    }

    /// <summary>
    /// Stops tracking an uncommitted entry and releases its quota. The entry's blocks stay allocated.
    /// </summary>
    public void RemoveDraft(uint entry)
    {
        _drafts.Remove(entry);
        int bytes = charge.Bytes(entry);
        Bytes -= bytes;
        GiveBackOfDraft(bytes);
        slots.KeepInPlace(entry, -1);
    }

    /// <summary>
    /// Adds a pin to an entry in the index, which prevents the entry's memory from being moved or freed.
    /// </summary>
    /// <returns>False if pinning the entry would exceed the limit for pinned memory.</returns>
    public bool TryPin(uint entry)
    {
        if (_pins.TryGetValue(entry, out int readers))
        {
            _pins[entry] = readers + 1;
            return true;
        }

        if (!TryTake(shared.Pins, charge.Bytes(entry))) return false;
        _pins.Add(entry, 1);
        slots.KeepInPlace(entry, 1);
        return true;
    }

    public void Unpin(uint entry)
    {
        int readers = _pins[entry] - 1;
        if (readers > 0)
        {
            _pins[entry] = readers;
            return;
        }

        _pins.Remove(entry);
        int bytes = charge.Bytes(entry);
        GiveBack(shared.Pins, bytes);
        slots.KeepInPlace(entry, -1);
        if (!_gone.Remove(entry)) return;
        Bytes -= bytes;
        slots.Free(entry);
    }

    /// <summary>
    /// Frees the blocks of an entry that was removed from the index. If the entry is pinned, defers freeing until the
    /// last pin is released.
    /// </summary>
    public void Free(uint entry)
    {
        if (!IsPinned(entry))
        {
            slots.Free(entry);
            return;
        }

        _gone.Add(entry);
        Bytes += charge.Bytes(entry);
    }

    private bool TryTake(Allowance allowance, long bytes)
    {
        bool fitsInShard = BytesInPlace == 0 || BytesInPlace + bytes <= limit;
        if (!fitsInShard || !allowance.TryTake(bytes)) return false;
        BytesInPlace += bytes;
        return true;
    }

    private void GiveBack(Allowance allowance, long bytes)
    {
        BytesInPlace -= bytes;
        allowance.GiveBack(bytes);
    }
}
