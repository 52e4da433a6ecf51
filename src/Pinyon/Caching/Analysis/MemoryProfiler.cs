using Pinyon.Store;

namespace Pinyon.Analysis;

/// <summary>Finds out which key patterns use a group's memory, and which keys are the largest.</summary>
/// <remarks>
/// The store is scanned only when a report asks for it. A small store is scanned at once. A larger store is
/// scanned in the background, in short steps, and only its large entries and tracked keys are examined. A scan
/// runs in hash order, so the finished part is a uniform sample from which the whole is extrapolated.
/// </remarks>
/// <param name="group">The name of the group.</param>
/// <param name="store">The group's store.</param>
/// <param name="analyzer">Knows the configured patterns, and which entries were read.</param>
/// <param name="isServed">Returns whether a read at this node would find an entry.</param>
/// <param name="time">The clock by which entries expire.</param>
internal sealed class MemoryProfiler(
    string group, EntryStore store, GroupAnalyzer analyzer, Func<VisitedEntry, bool> isServed, MonotonicTime time)
{
    /// <summary>The number of entries that are scanned at once when a scan starts.</summary>
    public const int InitialEntries = 20_000;

    /// <summary>The number of entries in each further step, which is short because it can delay requests.</summary>
    public const int EntriesPerStep = 1_000;

    public static readonly TimeSpan StepInterval = TimeSpan.FromMilliseconds(4);

    private const long MaxResultAgeMilliseconds = 120_000;

    /// <summary>The usual size of an entry's header, expiration time and share of the index.</summary>
    private const int EntryOverheadBytes = 40;

    /// <summary>An entry is large if it has this many times the average size.</summary>
    private const int LargeFactor = 8;

    private readonly OrderedLock _lock = new(LockRank.StoreReader);
    private Scan? _running;
    private Scan? _finished;

    public required BackgroundTasks Tasks { private get; init; }

    public required TimeProvider Timers { private get; init; }

    /// <summary>Returns the best result so far, or null for an empty store. Starts a scan if one is due.</summary>
    public GroupSnapshot? GetSnapshot()
    {
        using (_lock.Enter())
        {
            StoreStatistics now = store.Statistics;
            if (now.Entries == 0) return null;
            if (_finished?.Describes(now, time.Now, maxChange: 0.05) is false) _finished = null;
            if (_running?.Describes(now, time.Now, maxChange: 0.2) is false) _running = null;

            // Pause between two scans for as long as the last one took.
            bool isDue = _finished is not { } last || time.Now - last.UpdatedAt >= last.UpdatedAt - last.StartedAt;
            if (_running is null && isDue) StartLocked(new Scan(analyzer, isServed, now, time.Now));
            return (_finished ?? _running)!.ToSnapshot(group);
        }
    }

    /// <summary>Ends the running scan. Call it before the store is disposed.</summary>
    public void Stop()
    {
        using (_lock.Enter()) _running = null;
    }

    private void StartLocked(Scan scan)
    {
        _running = scan;
        for (int count = 0; count < InitialEntries; count += EntriesPerStep)
        {
            if (!Advance(scan)) return;
        }

        scan.IsSampling = true;
        Tasks.Run(async () =>
        {
            do await Task.Delay(StepInterval, Timers, Tasks.Stopping);
            while (Advance(scan));
        });
    }

    // Returns false when the scan has ended, or another scan has replaced it.
    private bool Advance(Scan scan)
    {
        using (_lock.Enter())
        {
            if (scan != _running) return false;

            scan.UpdatedAt = time.Now;
            scan.Table.TrimIfFull();
            scan.Cursor = store.Scan(scan.Cursor, EntriesPerStep, time.Now, ref scan, ref scan);
            if (scan.Cursor != 0) return true;

            _finished = scan;
            _running = null;
            return false;
        }
    }

    private sealed class Scan(
        GroupAnalyzer analyzer, Func<VisitedEntry, bool> isServed, StoreStatistics atStart, long startedAt)
        : IEntryFilter, IScanSink
    {
        // The consumers of an entry: the exact count, or the count in which a tracked key stands for others.
        private const uint Exact = 1;
        private const uint Sampled = 2;

        private readonly PriorityQueue<LargeKey, long> _largest = new();
        private readonly long _largeBytes = LargeFactor * atStart.Bytes / atStart.Entries;
        private long _smallestListedBytes;

        public PatternTable Table { get; } = new(analyzer.Patterns);

        public long StartedAt => startedAt;

        public long UpdatedAt { get; set; }

        public ulong Cursor { get; set; }

        public bool IsSampling { get; set; }

        /// <summary>Returns whether the scan is recent, and at most the given share of the store has changed.</summary>
        public bool Describes(in StoreStatistics store, long now, double maxChange)
        {
            double growth = Math.Abs(store.Bytes - atStart.Bytes) / (double)atStart.Bytes;
            double turnover = (CountRemovals(store) - CountRemovals(atStart)) / (double)atStart.Entries;
            return now - UpdatedAt < MaxResultAgeMilliseconds && Math.Max(growth, turnover) <= maxChange;

            static long CountRemovals(in StoreStatistics store) => store.Evicted + store.Expired + store.Removed;
        }

        public uint GetConsumerMask(scoped ReadOnlySpan<byte> key, scoped in EntryInfo info)
        {
            if (info.IsTombstone) return 0;
            if (!IsSampling || key.Length + info.Length > Math.Min(_largeBytes, _smallestListedBytes)) return Exact;
            return analyzer.WasRead(KeyHash.Compute(key)) is null ? 0 : Sampled;
        }

        public void Visit(scoped in VisitedEntry entry)
        {
            int weight = entry.ConsumerMask is Sampled ? KeyHistory.KeysPerTrackedKey : 1;
            long bytes = entry.Key.Length + entry.Info.Length;
            PatternRow row = Table.GetRow(entry.Key);
            row[Tally.Bytes] += weight * (bytes + EntryOverheadBytes);
            if (!isServed(entry)) return;

            row[Tally.Entries] += weight;
            if (analyzer.WasRead(KeyHash.Compute(entry.Key)) is { } wasRead)
            {
                row[Tally.TrackedEntries]++;
                if (!wasRead) row[Tally.UnreadTrackedEntries]++;
            }

            if (bytes <= _smallestListedBytes) return;
            _largest.Enqueue(new LargeKey { Key = KeyFormatter.Format(entry.Key), Bytes = bytes }, bytes);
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
