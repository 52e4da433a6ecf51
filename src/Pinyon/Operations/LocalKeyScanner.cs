using Pinyon.Cluster;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Store;
using Pinyon.Timing;

namespace Pinyon.Operations;

/// <summary>Lists and counts the keys of a group that this node owns, one page at a time.</summary>
/// <remarks>
/// An entry that exists during the whole scan is visited at least once. The scan skips invalidated and stale entries,
/// cached "not found" results, and entries that this node stores for other owners.
/// </remarks>
internal sealed class LocalKeyScanner(EntryStore store, EntryReader reader, EntryWriter writer, MonotonicTime time)
{
    /// <summary>The maximum number of entries to examine per page when listing keys.</summary>
    public const int MaxListedPerPage = 10_000;

    /// <summary>
    /// The maximum number of entries to examine per page when only counting. A page can exceed it slightly, because the
    /// store scans its hash index in groups of entries.
    /// </summary>
    public const int MaxCountedPerPage = 100_000;

    /// <summary>
    /// The maximum total size of the keys to examine per page, which bounds the size of the reply and the cost of
    /// pattern matching. A page can exceed it slightly. It does not apply when counting without a pattern.
    /// </summary>
    private const int MaxPageKeyBytes = 256 << 10;

    /// <summary>
    /// Scans the next page of local entries, and returns the matching keys or their count, and the next position.
    /// </summary>
    /// <param name="view">The cluster view that decides which keys this node owns.</param>
    /// <param name="scan">The start position, the number of entries to examine, and the key pattern.</param>
    public PeerScanPage ScanNextPage(ClusterView view, PeerScan scan)
    {
        int maxEntries = Math.Min(scan.Count, scan.CountOnly ? MaxCountedPerPage : MaxListedPerPage);
        bool isBounded = !scan.CountOnly || !scan.Pattern.IsEmpty;
        var collector = new PageCollector(reader, view, scan, hasNoLoader: !writer.HasLoadedEntries);
        ulong position = scan.Cursor;
        do
        {
            position = store.Scan(
                position, isBounded ? 1 : maxEntries - collector.Examined, time.Now, ref collector, ref collector);
        }
        while (position != 0 && collector.Examined < maxEntries && (!isBounded || collector.Bytes < MaxPageKeyBytes));

        return new PeerScanPage(position, collector.Count, collector.Keys);
    }

    private struct PageCollector(EntryReader reader, ClusterView view, PeerScan scan, bool hasNoLoader)
        : IEntryFilter, IScanSink
    {
        private readonly KeyPattern _pattern = new(scan.Pattern);

        public List<ReadOnlyMemory<byte>> Keys { get; } = [];

        public int Examined { get; private set; }

        public int Count { get; private set; }

        public long Bytes { get; private set; }

        // Selects the live entries that this node owns. This filter runs under a store lock, so the slower pattern
        // matching is left to Visit.
        public uint GetConsumerMask(scoped ReadOnlySpan<byte> key, scoped in EntryInfo info)
        {
            Examined++;
            Bytes += key.Length;
            return !info.IsTombstone && view.IsServing(reader.GetSlot(key)) ? 1u : 0;
        }

        public void Visit(scoped in ScannedEntry entry)
        {
            if (!_pattern.Matches(entry.Key)) return;
            if (!reader.IsVisible(entry, reader.GetSlot(entry.Key), hasNoLoader)) return;

            Count++;
            if (!scan.CountOnly) Keys.Add(entry.Key.ToArray());
        }
    }
}
