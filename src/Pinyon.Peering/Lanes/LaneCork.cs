namespace Pinyon.Peering.Lanes;

/// <summary>
/// Delays the frames that one thread writes to any peer connection, so that each connection sends them in a single
/// socket write.
/// </summary>
/// <remarks>
/// A thread that has read many frames produces many more: replies, invalidations, and its callers' next requests, which
/// are mostly for other members. Frames from other threads are still sent immediately, together with any delayed frames
/// on the same connection.
/// </remarks>
internal sealed class LaneCork
{
    [ThreadStatic]
    private static LaneCork? _ofThread;

    private readonly Lock _lock = new();
    private readonly Queue<LaneOutput> _held = [];
    private bool _isHolding;

    /// <summary>
    /// If the current thread is coalescing writes, registers <paramref name="output"/> to be flushed later and returns
    /// true. Otherwise returns false, and the caller must send immediately.
    /// </summary>
    public static bool TryHold(LaneOutput output)
    {
        if (_ofThread is not { } cork) return false;
        lock (cork._lock)
        {
            if (cork._isHolding && !cork._held.Contains(output)) cork._held.Enqueue(output);
            return cork._isHolding;
        }
    }

    /// <summary>
    /// Starts coalescing the frames that the current thread writes, until <see cref="Release"/> is called.
    /// </summary>
    public void Hold()
    {
        _ofThread = this;
        lock (_lock) _isHolding = true;
    }

    /// <summary>
    /// Stops coalescing and sends the delayed frames. Another thread may call this method if the coalescing thread is
    /// blocked.
    /// </summary>
    public void Release()
    {
        while (Next() is { } output) output.Flush();
    }

    private LaneOutput? Next()
    {
        lock (_lock)
        {
            _isHolding = false;
            return _held.TryDequeue(out LaneOutput? output) ? output : null;
        }
    }
}
