namespace Pinyon.Scheduling;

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

    private readonly List<IFlushable> _pendingWriters = [];

    /// <summary>Whether the current thread is coalescing writes.</summary>
    public static bool IsActive => _current is not null;

    /// <summary>
    /// If the current thread is coalescing writes, registers <paramref name="writer"/> to be flushed later and returns
    /// true. Otherwise returns false, and the caller must send immediately.
    /// </summary>
    public static bool TryDeferFlush(IFlushable writer)
    {
        if (_current?._pendingWriters is not { } writers) return false;

        // A repeated entry would only cause a needless flush, so only the most recent ones are searched.
        const int MaxSearched = 16;
        for (int i = writers.Count - 1; i >= Math.Max(0, writers.Count - MaxSearched); i--)
        {
            if (writers[i] == writer) return true;
        }

        writers.Add(writer);
        return true;
    }

    /// <summary>
    /// Starts a new coalescer, which the caller must flush. Returns null if the current thread already has one.
    /// </summary>
    public static WriteCoalescer? BeginUnlessCoalescing() => _current is null ? _current = new() : null;

    /// <summary>
    /// Starts coalescing the frames that the current thread writes, until that thread calls <see cref="Flush"/>. Does
    /// nothing within the time of another coalescer.
    /// </summary>
    public void Begin() => _current ??= this;

    /// <summary>Stops coalescing and sends the delayed frames.</summary>
    public void Flush()
    {
        if (_current != this) return;
        _current = null;
        for (int i = 0; i < _pendingWriters.Count; i++) _pendingWriters[i].Flush();
        _pendingWriters.Clear();
    }
}

/// <summary>A connection whose outgoing bytes a <see cref="WriteCoalescer"/> can delay.</summary>
internal interface IFlushable
{
    /// <summary>Starts sending the delayed frames.</summary>
    void Flush();
}
