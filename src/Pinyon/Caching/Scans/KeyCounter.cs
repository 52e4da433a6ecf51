using Pinyon.Entries;
using Pinyon.Invalidation;
using Pinyon.Messages;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Scans;

/// <summary>Counts a group's keys from the store's counters, whenever a scan would give the same result.</summary>
internal sealed class KeyCounter(
    EntryStore store,
    EntryWriter writer,
    InvalidationWatermarks watermarks,
    InvalidationSweeper sweeper,
    SlotMapping mapping,
    MonotonicTime time)
{
    /// <summary>Returns the only page of a count, or null if the request needs a scan.</summary>
    /// <param name="scan">The request, limited to the slots that this node serves.</param>
    /// <param name="maxWork">The maximum number of steps in which expired entries are removed first.</param>
    public PeerScanPage? TryCount(PeerScan scan, int maxWork)
    {
        if (scan is not { CountOnly: true, Cursor: 0, Pattern.IsEmpty: true, Type: null }) return null;

        // The store has no counter for each slot.
        bool hasAllKeys =
            mapping.HasOneSlot ? scan.Slots.Contains(mapping.GroupSlot) : scan.Slots.Count == KeySlot.Count;
        if (!hasAllKeys) return null;

        // The store also counts stale entries, cached "not found" results, and invalidated entries until their sweep.
        if (writer.HasLoadedEntries || sweeper.SweptRaiseCount != watermarks.RaiseCount) return null;
        return store.TryCountUnexpired(time.Now, maxWork) is { } count and <= int.MaxValue
            ? new PeerScanPage(NextCursor: 0, count, Keys: [])
            : null;
    }
}
