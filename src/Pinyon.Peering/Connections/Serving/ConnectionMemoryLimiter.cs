namespace Pinyon.Peering.Connections.Serving;

/// <summary>
/// Limits the total memory that incoming peer connections use for partly received frames and unsent replies.
/// </summary>
/// <remarks>
/// When the limit is exceeded, the connection that uses the most memory is closed. A well-behaved member's connection
/// uses very little.
/// </remarks>
/// <param name="maxBytes">The maximum number of bytes that all incoming peer connections may buffer together.</param>
internal sealed class ConnectionMemoryLimiter(long maxBytes)
{
    /// <summary>
    /// The number of bytes by which a connection's memory usage must change before the connection reports it. Each
    /// report takes a shared lock, so ignoring small changes avoids locking for most messages.
    /// </summary>
    public const int MinReportedChange = 64 << 10;

    private readonly OrderedLock _lock = new();
    private readonly Dictionary<InboundConnection, long> _usage = [];
    private long _total;

    /// <summary>The number of bytes that all incoming peer connections currently buffer.</summary>
    public long Bytes
    {
        get
        {
            using (_lock.Enter()) return _total;
        }
    }

    /// <summary>Whether more than half of the limit is used.</summary>
    public bool IsScarce => Bytes > maxBytes / 2;

    /// <summary>Records how many bytes a connection currently buffers.</summary>
    /// <returns>
    /// The connection with the largest usage, which the caller must close, if the total exceeds the limit; otherwise
    /// null.
    /// </returns>
    public InboundConnection? Report(InboundConnection connection, long bytes)
    {
        using (_lock.Enter())
        {
            _usage.Remove(connection, out long before);
            _total += bytes - before;
            if (bytes > 0) _usage.Add(connection, bytes);
            return _total > maxBytes ? _usage.MaxBy(static each => each.Value).Key : null;
        }
    }
}
