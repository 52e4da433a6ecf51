namespace Pinyon.Primitives;

/// <summary>
/// Delays the frames that one thread writes to any peer connection, so that each connection sends them in a single
/// socket write.
/// </summary>
/// <remarks>
/// A thread that has read a batch of frames usually writes many frames in response, often to several members: replies,
/// invalidations, and the next requests of its callers. Only that thread's frames are delayed. A frame from another
/// thread is sent immediately, together with any delayed frames on the same connection.
/// </remarks>
internal sealed class WriteCoalescer
{
    [ThreadStatic]
    private static WriteCoalescer? _current;

    private readonly Lock _lock = new();
    private readonly Queue<IFlushable> _pendingWriters = [];
    private bool _isCoalescing;

    /// <summary>
    /// If the current thread is coalescing writes, registers <paramref name="writer"/> to be flushed later and returns
    /// true. Otherwise returns false, and the caller must send immediately.
    /// </summary>
    public static bool TryDeferFlush(IFlushable writer)
    {
        if (_current is not { } coalescer) return false;
        lock (coalescer._lock)
        {
            if (coalescer._isCoalescing && !coalescer._pendingWriters.Contains(writer))
            {
                coalescer._pendingWriters.Enqueue(writer);
            }

            return coalescer._isCoalescing;
        }
    }

    /// <summary>
    /// Starts a new coalescer, which the caller must flush. Returns null if the current thread already has one.
    /// </summary>
    public static WriteCoalescer? BeginUnlessCoalescing()
    {
        if (_current is { _isCoalescing: true }) return null;
        var coalescer = new WriteCoalescer();
        coalescer.Begin();
        return coalescer;
    }

    /// <summary>
    /// Starts coalescing the frames that the current thread writes, until <see cref="Flush"/> is called.
    /// </summary>
    public void Begin()
    {
        _current = this;
        lock (_lock) _isCoalescing = true;
    }

    /// <summary>
    /// Stops coalescing and sends the delayed frames. Another thread may call this method if the coalescing thread is
    /// blocked.
    /// </summary>
    public void Flush()
    {
        while (DequeueWriter() is { } writer) writer.Flush();
    }

    private IFlushable? DequeueWriter()
    {
        lock (_lock)
        {
            _isCoalescing = false;
            return _pendingWriters.TryDequeue(out IFlushable? writer) ? writer : null;
        }
    }
}

/// <summary>A connection to a member whose outgoing frames a <see cref="WriteCoalescer"/> can delay.</summary>
internal interface IFlushable
{
    /// <summary>Starts sending the delayed frames.</summary>
    void Flush();
}
