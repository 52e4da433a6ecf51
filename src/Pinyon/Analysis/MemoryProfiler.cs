using Pinyon.Store;
using Pinyon.Timing;

namespace Pinyon.Analysis;

/// <summary>Finds out which key patterns use a group's memory, and which keys are the largest.</summary>
/// <remarks>
/// The store is scanned only when a report asks for it. The first step covers a small store exactly. A larger store is
/// scanned in the background, a little in each tick, and only its large entries and tracked keys are examined. A scan
/// runs in hash order, so the finished part is a uniform sample from which the whole is extrapolated.
/// </remarks>
/// <param name="group">The name of the group.</param>
/// <param name="store">The group's store.</param>
/// <param name="analyzer">Knows the configured patterns, and which entries were read.</param>
/// <param name="isServed">Returns whether a read at this node would find an entry.</param>
/// <param name="time">The clock by which entries expire.</param>
internal sealed class MemoryProfiler(
    string group, EntryStore store, GroupAnalyzer analyzer, Func<ScannedEntry, bool> isServed, MonotonicTime time)
{
    /// <summary>The number of entries that are scanned when a scan starts, and in each tick of 100 ms.</summary>
    public const int EntriesPerStep = 20_000;

    private const int EntriesPerTrim = 500;
    private const long MaxResultAgeMilliseconds = 120_000;

    /// <summary>The usual size of an entry's header, expiration time and share of the index.</summary>
    private const int EntryOverheadBytes = 40;

    /// <summary>An entry is large if it has this many times the average size.</summary>
    private const int LargeFactor = 8;

    private readonly Lock _lock = new();
    private Scan? _running;
    private Scan? _finished;

    /// <summary>Returns the best result so far, or null for an empty store. Starts a scan if one is due.</summary>
    public GroupSnapshot? GetSnapshot()
    {
        lock (_lock)
        {
            StoreStatistics now = store.Statistics;
            if (now.Entries == 0) return null;
            if (_finished?.Describes(now, time.Now) is false) _finished = null;
            if (_running?.Describes(now, time.Now) is false) _running = null;

            // Pause between two scans for as long as the last one took.
            bool isDue = _finished is not { } last || time.Now - last.UpdatedAt >= last.UpdatedAt - last.StartedAt;
            if (_running is null && isDue)
            {
                _running = new Scan(analyzer, isServed, now, time.Now);
                StepLocked(_running);
            }

            return (_finished ?? _running)!.ToSnapshot(group);
        }
    }

    /// <summary>Advances the running scan, if there is one.</summary>
    public void Tick()
    {
        lock (_lock)
        {
            if (_running is { } scan) StepLocked(scan);
        }
    }

    private void StepLocked(Scan scan)
    {
        scan.UpdatedAt = time.Now;
        for (int count = 0; count < EntriesPerStep; count += EntriesPerTrim)
        {
            scan.Table.TrimIfFull();
            scan.Cursor = store.Scan(scan.Cursor, EntriesPerTrim, time.Now, ref scan, ref scan);
            if (scan.Cursor != 0) continue;

            _finished = scan;
            _running = null;
            return;
        }

        scan.IsSampling = true;
    }

    private sealed class Scan(
        GroupAnalyzer analyzer, Func<ScannedEntry, bool> isServed, StoreStatistics atStart, long startedAt)
        : IEntryFilter, IScanSink
    {
        private readonly PriorityQueue<LargeKey, long> _largest = new();
        private readonly long _largeBytes = LargeFactor * atStart.Bytes / atStart.Entries;
        private long _smallestListedBytes;

        public PatternTable Table { get; } = new(analyzer.Patterns);

        public long StartedAt => startedAt;

        public long UpdatedAt { get; set; }

        public ulong Cursor { get; set; }

        public bool IsSampling { get; set; }

        /// <summary>Returns whether the scan is recent, and the store's size has changed by at most 5 %.</summary>
        public bool Describes(in StoreStatistics store, long now) =>
            now - UpdatedAt < MaxResultAgeMilliseconds && Math.Abs(store.Bytes - atStart.Bytes) <= atStart.Bytes / 20;

        // The mask is the number of entries for which the entry stands.
        public uint GetConsumerMask(scoped ReadOnlySpan<byte> key, scoped in EntryInfo info)
        {
            if (info.IsTombstone) return 0;
            if (!IsSampling || key.Length + info.Length > Math.Min(_largeBytes, _smallestListedBytes)) return 1;
            return analyzer.WasRead(KeyHash.Compute(key)) is null ? 0u : KeyHistory.KeysPerTrackedKey;
        }

        public void Visit(scoped in ScannedEntry entry)
        {
            long bytes = entry.Key.Length + entry.Info.Length;
            PatternRow row = Table.GetRow(entry.Key);
            row[Tally.Bytes] += entry.ConsumerMask * (bytes + EntryOverheadBytes);
            if (!isServed(entry)) return;

            row[Tally.Entries] += entry.ConsumerMask;
            if (analyzer.WasRead(KeyHash.Compute(entry.Key)) is { } wasRead)
            {
                row[Tally.TrackedEntries]++;
                if (!wasRead) row[Tally.UnreadTrackedEntries]++;
            }

            if (bytes <= _smallestListedBytes) return;
            _largest.Enqueue(new LargeKey { Key = KeyText.Format(entry.Key), Bytes = bytes }, bytes);
            if (_largest.Count > GroupSnapshot.MaxKeys) _largest.Dequeue();
            if (_largest.Count == GroupSnapshot.MaxKeys) _smallestListedBytes = _largest.Peek().Bytes;
        }

        public GroupSnapshot ToSnapshot(string group)
        {
            double scanned = Cursor == 0 ? 1 : Cursor / (double)ulong.MaxValue;
            return new GroupSnapshot
            {
                Name = group,
                Rows = [.. Table.Rows.Select(Extrapolate)],
                Configured = analyzer.Patterns.Texts,
                VariablePrefixes = [.. Table.VariablePrefixes],
                LargestKeys = [.. _largest.UnorderedItems.Select(item => item.Element)],
                IsMemoryEstimated = IsSampling,
                UnscannedPercent = (byte)Math.Ceiling(100 * (1 - scanned)),
            };

            PatternRow Extrapolate(PatternRow row)
            {
                PatternRow whole = row with { Counts = [.. row.Counts] };
                whole[Tally.Entries] = (long)(row[Tally.Entries] / scanned);
                whole[Tally.Bytes] = (long)(row[Tally.Bytes] / scanned);
                return whole;
            }
        }
    }
}
