namespace Pinyon.Scheduling;

/// <summary>Resumes the callers whose replies an <see cref="IoThread"/> has read, in turn on one pool thread.</summary>
/// <remarks>
/// One work item for each caller would wake several threads, which would then send their next requests in separate
/// socket writes. That costs half as much processor time again. A caller can block, so the I/O thread calls
/// <see cref="Disperse"/> after one <see cref="TimeSlice"/>.
/// </remarks>
/// <param name="ioThread">The thread that creates and advances the batch.</param>
internal sealed class ContinuationBatch(IoThread ioThread) : IThreadPoolWorkItem
{
    [ThreadStatic]
    private static ContinuationBatch? _current;

    private readonly OrderedLock _lock = new();
    private readonly Queue<IThreadPoolWorkItem> _items = [];
    private volatile bool _isClosed;
    private long? _startedAt;

    /// <summary>Whether the current thread is running a batch.</summary>
    public static bool IsActive => _current is not null;

    /// <summary>Whether the batch has ended: it has no items left, and accepts no more.</summary>
    public bool IsClosed => _isClosed;

    /// <summary>Adds an item to the batch that the current thread is running, or returns false.</summary>
    public static bool TryAddToCurrent(IThreadPoolWorkItem item) => _current?.TryAdd(item) is true;

    /// <summary>Adds an item, or returns false if the batch has ended.</summary>
    public bool TryAdd(IThreadPoolWorkItem item)
    {
        using (_lock.Enter())
        {
            if (!_isClosed) _items.Enqueue(item);
            return !_isClosed;
        }
    }

    /// <summary>Starts a new batch, or disperses one that has used its time slice. Called after each turn.</summary>
    /// <remarks>Runs no item itself, because an item could resume further callers.</remarks>
    public void Advance()
    {
        long now = TimeProvider.System.GetTimestamp();
        if (_startedAt is { } startedAt)
        {
            if (now - startedAt >= TimeSlice.GetTicks(TimeProvider.System)) Disperse();
        }
        else if (_items.Count == 1)
        {
            Disperse();
        }
        else
        {
            _startedAt = now;
            ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
        }
    }

    void IThreadPoolWorkItem.Execute()
    {
        Invariant.Assert(_current is null, "A thread runs one batch of callers at a time.");
        _current = this;
        while (TakeNext() is { } item) item.Execute();
        _current = null;
    }

    /// <summary>Ends the batch, and makes each remaining item a work item of its own.</summary>
    private void Disperse()
    {
        while (TakeNext() is { } item)
        {
            // Requests must be sent even if the thread pool is blocked.
            if (item is IFlushable) ioThread.Post(static flush => ((IThreadPoolWorkItem)flush!).Execute(), item);
            else ThreadPool.UnsafeQueueUserWorkItem(item, preferLocal: false);
        }
    }

    private IThreadPoolWorkItem? TakeNext()
    {
        using (_lock.Enter())
        {
            _isClosed = !_items.TryDequeue(out IThreadPoolWorkItem? item);
            return item;
        }
    }
}
