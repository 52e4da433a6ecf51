using Pinyon.Store.Budget;
using Pinyon.Store.Entries;
using Pinyon.Store.Eviction;

namespace Pinyon.Store.Removals;

/// <summary>A shard's tombstones (records of removed keys) in FIFO order, with a limit on their total size.</summary>
/// <param name="entries">
/// The accessor for the shard's entries. A tombstone is stored as an entry without a value.
/// </param>
/// <param name="watermarks">The watermarks to raise when a tombstone expires or is dropped early.</param>
/// <param name="maxBytes">The maximum total size of the tombstones, in bytes.</param>
internal sealed unsafe class TombstoneQueue(EntryMemory entries, TombstoneWatermarks watermarks, long maxBytes)
{
    // A tombstone records the key and version of a removal, so that a delayed older write cannot restore the value. It
    // is stored as an entry that readers do not see and that the timer wheel expires. The eviction policy does not
    // track tombstones, so this queue can reuse the policy's link fields in each entry.
    //
    // When a tombstone expires or is dropped for lack of space, the key's tombstone watermark is raised to its
    // version, and writes at or below that version are rejected. Many keys share one watermark, so it may reject more
    // writes than the tombstone would have, but never fewer.
    private readonly LinkedQueue _queue =
        new(new PolicyEntryAccessor(entries.Origin, new ChargeCalculator(entries, countsEntries: false)), "tombstones");

    public int Count => _queue.Count;

    /// <summary>
    /// The oldest tombstone, which is dropped first when space is needed, or 0 if there are no tombstones.
    /// </summary>
    public uint Oldest => _queue.Back;

    /// <summary>
    /// Returns whether a tombstone of <paramref name="charge"/> bytes would fit within the size limit if the queue were
    /// empty.
    /// </summary>
    public bool CanHold(long charge) => charge <= maxBytes;

    /// <summary>
    /// Returns whether a tombstone of <paramref name="charge"/> bytes fits within the size limit without dropping other
    /// tombstones.
    /// </summary>
    public bool HasSpaceFor(long charge) => _queue.TotalCharge + charge <= maxBytes;

    public void Add(uint entry) => _queue.PushFront(entry);

    public void Remove(uint entry) => _queue.Remove(entry);

    public void OnRelocated(uint to) => _queue.OnRelocated(to);

    /// <summary>
    /// Raises the watermark of a tombstone's key to the tombstone's version, so that older writes are still rejected
    /// after the tombstone is dropped.
    /// </summary>
    public void RaiseWatermark(uint entry)
    {
        EntryShape shape = entries.ReadShape(entry);
        Span<byte> key = stackalloc byte[shape.KeyLength];
        _ = new PayloadReader(entries, entry, in shape).TryCopyTo(key);
        watermarks.Raise(watermarks.GetIndex(key), entries.Version(entry));
    }

    /// <summary>
    /// Verifies the tombstone queue, and adds a message to <paramref name="errors"/> for each inconsistency. Intended
    /// for tests.
    /// </summary>
    /// <returns>All tombstones in the queue.</returns>
    public IReadOnlyCollection<uint> CheckConsistency(ICollection<string> errors)
    {
        HashSet<uint> seen = [];
        _queue.CheckConsistency(seen, errors);
        if (_queue.TotalCharge > maxBytes)
        {
            errors.Add($"tombstones use {_queue.TotalCharge} bytes, more than {maxBytes}");
        }

        if (!seen.All(entries.IsTombstone)) errors.Add("the tombstone queue contains a live entry");
        return seen;
    }
}
