namespace Pinyon.Observation;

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
internal sealed class NodeReadings(IObservedNode node, TimeProvider time) : IDisposable
{
    private static readonly TimeSpan LongestScrape = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly HashSet<string> _asked = new(StringComparer.Ordinal);
    private IObservedNode? _node = node;
    private NodeReading? _last;
    private long _readAt;

    /// <summary>
    /// Returns the statistics snapshot for the named instrument, and takes a new snapshot if a new scrape has started.
    /// Returns null after disposal.
    /// </summary>
    public NodeReading? For(string instrument)
    {
        lock (_lock)
        {
            if (_node is null) return null;
            bool isNext = !_asked.Add(instrument) || time.GetElapsedTime(_readAt) > LongestScrape;
            if (_last is not null && !isNext) return _last;
            _asked.Clear();
            _asked.Add(instrument);
            _readAt = time.GetTimestamp();
            return _last = new NodeReading(_node.Statistics, [.. _node.Groups]);
        }
    }

    /// <summary>
    /// Stops reading statistics. Waits for a read in progress, so that the node can safely dispose its stores
    /// afterwards.
    /// </summary>
    public void Dispose()
    {
        lock (_lock)
        {
            _node = null;
            _last = null;
        }
    }
}
