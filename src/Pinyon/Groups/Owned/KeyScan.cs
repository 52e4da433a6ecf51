using Pinyon.Cluster;
using Pinyon.Entries;
using Pinyon.Peers.Details;
using Pinyon.Routing;
using Pinyon.Store;
using Pinyon.Versions;

namespace Pinyon.Groups.Owned;

/// <summary>Lists and counts the keys of a group that this node owns, one page at a time.</summary>
/// <remarks>
/// An entry that exists during the whole scan is visited at least once. The scan skips invalidated and stale entries,
/// cached "not found" results, and entries that this node stores for other owners.
/// </remarks>
internal sealed class KeyScan(EntryStore store, EntryReader reader, MonotonicTime time, bool isPlain)
{
    /// <summary>The maximum number of entries to examine per page when listing keys.</summary>
    public const int MostListed = 10_000;

    /// <summary>
    /// The maximum number of entries to examine per page when only counting. The scan can exceed it by the entries of
    /// one index group.
    /// </summary>
    public const int MostCounted = 100_000;

    /// <summary>
    /// The maximum key bytes to examine per page, which bounds the size of the reply and the cost of pattern matching.
    /// The scan can exceed it by the keys of one index group. It does not apply when counting without a pattern.
    /// </summary>
    private const int FullPage = 256 << 10;

    /// <summary>
    /// Scans the next page of local entries, and returns the matching keys or their count, and the next position.
    /// </summary>
    /// <param name="view">The cluster view that decides which keys this node owns.</param>
    /// <param name="scan">The start position, the number of entries to examine, and the key pattern.</param>
    public PeerPage Step(ClusterView view, PeerScan scan)
    {
        int most = Math.Min(scan.Count, scan.CountsOnly ? MostCounted : MostListed);
        bool isBounded = !scan.CountsOnly || !scan.Pattern.IsEmpty;
        var pass = new Pass(reader, view, scan, isPlain);
        ulong position = scan.Position;
        do
        {
            position = store.Scan(position, isBounded ? 1 : most - pass.Seen, time.Now, ref pass, ref pass);
        }
        while (position != 0 && pass.Seen < most && (!isBounded || pass.Bytes < FullPage));

        return new PeerPage(position, pass.Count, pass.Keys);
    }

    private struct Pass(EntryReader reader, ClusterView view, PeerScan scan, bool isPlain) : IEntryFilter, IScanSink
    {
        private readonly KeyPattern _pattern = new(scan.Pattern);

        public List<ReadOnlyMemory<byte>> Keys { get; } = [];

        public int Seen { get; private set; }

        public int Count { get; private set; }

        public long Bytes { get; private set; }

        // Selects the live entries that this node owns. This filter runs under a store lock, so the slower pattern
        // matching is left to Visit.
        public uint Readers(scoped ReadOnlySpan<byte> key, scoped in EntryInfo info)
        {
            Seen++;
            Bytes += key.Length;
            return !info.IsTombstone && view.IsMine(KeySlot.Of(key)) ? 1u : 0;
        }

        public void Visit(scoped in ScannedEntry entry)
        {
            if (!_pattern.Matches(entry.Key) || !reader.Shows(entry, KeySlot.Of(entry.Key), isPlain)) return;

            Count++;
            if (!scan.CountsOnly) Keys.Add(entry.Key.ToArray());
        }
    }
}
