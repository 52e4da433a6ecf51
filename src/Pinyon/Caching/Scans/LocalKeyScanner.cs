using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Scans;

/// <summary>Lists, counts and exports a group's local entries in a set of slots, one page at a time.</summary>
/// <remarks>
/// An entry that exists during the whole scan is visited at least once. The scan skips invalidated and stale entries,
/// and cached "not found" results. It lists the keys of files, but exports no entry for them.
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

    /// <summary>The most entries, bucket groups and key bytes that a page may examine on a shared thread.</summary>
    private const int MaxBriefEntries = 128;
    private const int MaxBriefGroups = 64;
    private const int MaxBriefKeyBytes = 32 << 10;

    /// <summary>
    /// Scans the next page of local entries, and returns the matching keys, entries or count, and the next position.
    /// </summary>
    /// <param name="scan">The slots, the start position, the number of entries to examine, and the key pattern.</param>
    public PeerScanPage ScanNextPage(PeerScan scan) => Scan(scan, maxSteps: int.MaxValue, maxKeyBytes: long.MaxValue)!;

    /// <summary>Works like <see cref="ScanNextPage"/>, but returns null instead of doing much work.</summary>
    public PeerScanPage? TryScanBriefly(PeerScan scan) =>
        scan is { Count: <= MaxBriefEntries, CountOnly: false, ReturnsEntries: false }
            ? Scan(scan, MaxBriefGroups, MaxBriefKeyBytes)
            : null;

    private PeerScanPage? Scan(PeerScan scan, int maxSteps, long maxKeyBytes)
    {
        int maxEntries = Math.Min(scan.Count, scan.CountOnly ? MaxCountedPerPage : MaxListedPerPage);
        bool isBounded = !scan.CountOnly || !scan.Pattern.IsEmpty;
        var collector = new PageCollector(reader, scan, maxKeyBytes, hasNoLoader: !writer.HasLoadedEntries);
        ulong position = scan.Cursor;
        do
        {
            int count = isBounded ? 1 : maxEntries - collector.Examined;
            position = store.Scan(position, count, time.Now, ref collector, ref collector, needsTombstones: false);
            if (collector.HasGivenUp || --maxSteps < 0) return null;
        }
        while (position != 0 && collector.Examined < maxEntries && (!isBounded || !collector.IsFull));

        return scan.ReturnsEntries
            ? Export(collector.Keys, position)
            : new PeerScanPage(position, collector.Count, collector.Keys);
    }

    // Reads the entries of the collected keys until the page is full. The store scans about 90 keys at once, whose
    // values could take several megabytes, so a page must be able to end at any key. A scan position is a key hash, and
    // the entries are therefore read in hash order.
    private PeerScanPage Export(List<ReadOnlyMemory<byte>> collectedKeys, ulong nextPosition)
    {
        CacheKey[] keys = [.. collectedKeys.Select(key => new CacheKey(key).WithSlot(reader.SlotMapping))];
        Array.Sort(Array.ConvertAll(keys, static key => key.Hash), keys);
        var entries = new List<PeerScanEntry>(keys.Length);
        long bytes = 0;
        for (int i = 0; i < keys.Length; i++)
        {
            // Skip the empty key of a Redis client, because the peer protocol allows none in a page of entries.
            if (keys[i].IsEmpty || ReadEntry(keys[i]) is not { } entry) continue;
            bytes += entry.Bytes;
            if (bytes > EntryScanPage.MaxBytes && keys[i].Hash != keys[0].Hash)
            {
                nextPosition = keys[i].Hash;
                break;
            }

            entries.Add(entry);
        }

        return new PeerScanPage(nextPosition, entries.Count, Keys: []) { Entries = entries };
    }

    private PeerScanEntry? ReadEntry(in CacheKey key)
    {
        var buffer = new EntryBuffer(PeerResult.MaxInlineValueLength);
        reader.Peek(key, ref buffer, out EntryHeader entry);
        if (entry.State is not EntryState.Found || entry.Type is EntryType.File) return null;

        return new PeerScanEntry(
            key.Bytes,
            buffer.Value,
            entry.Length,
            entry.Version,
            entry.Flags,
            entry.TimeToLive,
            entry.TimeToIdle,
            buffer.ContentType,
            buffer.Prefix.Tags.IsEmpty ? default : TagList.Decode(buffer.Prefix.Tags))
        {
            Type = entry.Type,
        };
    }

    private struct PageCollector(EntryReader reader, PeerScan scan, long maxKeyBytes, bool hasNoLoader)
        : IEntryFilter, IScanSink
    {
        private readonly KeyPattern _pattern = new(scan.Pattern);
        private long _keyBytes;
        private long _estimatedExportBytes;

        public List<ReadOnlyMemory<byte>> Keys { get; } = [];

        public int Examined { get; private set; }

        public int Count { get; private set; }

        public readonly bool IsFull => _keyBytes >= MaxPageKeyBytes || _estimatedExportBytes >= EntryScanPage.MaxBytes;

        public readonly bool HasGivenUp => _keyBytes > maxKeyBytes;

        // Selects the live entries of the scanned slots. This filter runs under a store lock, so the slower pattern
        // matching is left to Visit.
        public uint GetConsumerMask(scoped ReadOnlySpan<byte> key, scoped in EntryInfo info)
        {
            Examined++;
            _keyBytes += key.Length;
            if (info.IsTombstone || HasGivenUp) return 0;
            return scan.Slots.Contains(reader.GetSlot(key)) ? 1u : 0;
        }

        public void Visit(scoped in VisitedEntry entry)
        {
            if (!_pattern.Matches(entry.Key)) return;
            if (!reader.IsVisible(entry, reader.GetSlot(entry.Key), hasNoLoader)) return;
            if (scan.Type is { } type && reader.GetEntryType(entry) != type) return;

            Count++;
            if (!scan.CountOnly) Keys.Add(entry.Key.ToArray());
            if (!scan.ReturnsEntries) return;

            long valueBytes = Math.Min(entry.Info.Length, PeerResult.MaxInlineValueLength);
            _estimatedExportBytes += PeerScanEntry.OverheadBytes + entry.Key.Length + valueBytes;
        }
    }
}
