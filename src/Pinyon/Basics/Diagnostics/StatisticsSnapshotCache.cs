namespace Pinyon.Diagnostics;

/// <summary>
/// Caches a snapshot of a node's statistics, so that all instruments in one metrics scrape share a single read.
/// </summary>
/// <remarks>
/// Reading a group's statistics locks each of its shards, and there are dozens of instruments. Listeners do not signal
/// the start of a scrape, but they collect each instrument once per scrape. A second request for the same instrument
/// therefore marks the next scrape.
/// </remarks>
/// <param name="node">The node whose statistics are read.</param>
/// <param name="time">
/// The time provider for expiring a snapshot, which is needed when listeners collect different sets of instruments.
/// </param>
internal sealed class StatisticsSnapshotCache(INodeStatisticsSource node, TimeProvider time) : IDisposable
{
    private static readonly TimeSpan MaxSnapshotAge = TimeSpan.FromSeconds(1);

    private readonly OrderedLock _lock = new(LockRank.Statistics);
    private readonly HashSet<string> _collectedInstruments = new(StringComparer.Ordinal);
    private INodeStatisticsSource? _node = node;
    private StatisticsSnapshot? _snapshot;
    private long _readAt;

    /// <summary>
    /// Returns the statistics snapshot for the named instrument, and takes a new snapshot if a new scrape has started.
    /// Returns null after disposal.
    /// </summary>
    public StatisticsSnapshot? GetSnapshot(string instrument)
    {
        using (_lock.Enter())
        {
            if (_node is null) return null;
            bool isNewScrape = !_collectedInstruments.Add(instrument) || time.GetElapsedTime(_readAt) > MaxSnapshotAge;
            if (_snapshot is not null && !isNewScrape) return _snapshot;
            _collectedInstruments.Clear();
            _collectedInstruments.Add(instrument);
            _readAt = time.GetTimestamp();
            return _snapshot = new StatisticsSnapshot(_node.Statistics, [.. _node.Groups], [.. _node.PatternCounts]);
        }
    }

    /// <summary>
    /// Stops reading statistics. Waits for a read in progress, so that the node can safely dispose its stores
    /// afterwards.
    /// </summary>
    public void Dispose()
    {
        using (_lock.Enter())
        {
            _node = null;
            _snapshot = null;
        }
    }
}

/// <summary>A snapshot of the statistics of a node and all of its groups.</summary>
/// <param name="Node">The node-level statistics.</param>
/// <param name="Groups">The statistics of each group, keyed by group name.</param>
/// <param name="PatternCounts">The reads and audits of all groups, by configured key pattern.</param>
internal sealed record StatisticsSnapshot(
    NodeStatistics Node, KeyValuePair<string, GroupStatistics>[] Groups, PatternCount[] PatternCounts);
