using Pinyon.Messages;

namespace Pinyon.Peering.Connections.Serving;

/// <summary>
/// Starts the requests of one peer connection in order on its reading thread, and lets another thread take over the
/// reading if they take long.
/// </summary>
/// <remarks>
/// A request can compute for seconds, or wait that long for a key lock or for the memory of collections. If pings went
/// unanswered meanwhile, the sender would fail over from a healthy owner. The new reading thread therefore answers
/// pings, and queues all other requests for the replaced thread, which ends when the queue is empty. A connection thus
/// has at most two threads, and <see cref="PeerRequestLimiter"/> bounds the queue.
/// </remarks>
internal sealed class InlineRequestRunner(IPeerHandler handler)
{
    private const long NotRunning = 0;

    private readonly Lock _lock = new();
    private readonly Queue<Task> _queue = [];
    private volatile bool _isQueuing;
    private volatile Thread? _replacedThread;

    // The requests of one socket read are a batch. Batches are numbered, so that no request has to read the clock.
    private long _batch;
    private long _runningBatch;
    private long _batchAtLastCheck;

    /// <summary>Executes the requests. The handshake of a client replaces it with the session.</summary>
    public IPeerHandler Handler { get; set; } = handler;

    /// <summary>Whether the calling thread must stop reading, and call <see cref="RunQueued"/>.</summary>
    public bool IsThreadReplaced => _replacedThread is { } replaced && replaced == Thread.CurrentThread;

    /// <summary>Records that the reading thread starts on the requests of a socket read.</summary>
    public void BeginBatch() => _batch++;

    /// <summary>Starts or queues a request. Only the reading thread may call this method.</summary>
    public ValueTask<PeerReply> RunAsync(PeerRequest request, CancellationToken cancellationToken)
    {
        if (request.IsPing) return InvokeAsync(request, cancellationToken);
        if (_isQueuing && TryQueue(request, cancellationToken, out ValueTask<PeerReply> queued)) return queued;

        long batch = _batch;
        Volatile.Write(ref _runningBatch, batch);
        ValueTask<PeerReply> reply = InvokeAsync(request, cancellationToken);
        if (!TryEndRunning(batch)) _replacedThread = Thread.CurrentThread;
        return reply;
    }

    /// <summary>Resumes or queues a request that has waited for a frame. Only the reading thread may call it.</summary>
    public void Complete(ICompletion completion)
    {
        if (_isQueuing && TryQueue(new Task(completion.Complete))) return;

        long batch = _batch;
        Volatile.Write(ref _runningBatch, batch);
        completion.Complete();
        if (!TryEndRunning(batch)) _replacedThread = Thread.CurrentThread;
    }

    /// <summary>Replaces the reading thread if it is running the same batch as at the previous call.</summary>
    /// <returns>True if the caller must start a new reading thread.</returns>
    public bool TryReplaceThread()
    {
        lock (_lock)
        {
            long batch = Volatile.Read(ref _runningBatch);
            bool isSlow = batch != NotRunning && batch == _batchAtLastCheck;
            _batchAtLastCheck = batch;
            if (!isSlow || !TryEndRunning(batch)) return false;
            _isQueuing = true;
            return true;
        }
    }

    /// <summary>Starts the queued requests. Afterwards, requests run on the reading thread again.</summary>
    public void RunQueued()
    {
        _replacedThread = null;
        while (true)
        {
            Task? next;
            lock (_lock) _isQueuing = _queue.TryDequeue(out next);
            if (next is null) return;
            CompletionGate.RunHandler(() => next.RunSynchronously(TaskScheduler.Default));
        }
    }

    private bool TryEndRunning(long batch) =>
        Interlocked.CompareExchange(ref _runningBatch, NotRunning, batch) == batch;

    private bool TryQueue(PeerRequest request, CancellationToken cancellationToken, out ValueTask<PeerReply> reply)
    {
        var start = new Task<Task<PeerReply>>(() => cancellationToken.IsCancellationRequested
            ? Task.FromCanceled<PeerReply>(cancellationToken)
            : InvokeAsync(request, cancellationToken).AsTask());
        reply = new ValueTask<PeerReply>(start.Unwrap());
        return TryQueue(start);
    }

    private bool TryQueue(Task start)
    {
        lock (_lock)
        {
            if (_isQueuing) _queue.Enqueue(start);
            return _isQueuing;
        }
    }

    // A synchronous exception becomes a failed task, so that it fails only this request and not the connection.
    private ValueTask<PeerReply> InvokeAsync(PeerRequest request, CancellationToken cancellationToken)
    {
        try
        {
            return Handler.HandleAsync(request, cancellationToken);
        }
        catch (Exception error)
        {
            return ValueTask.FromException<PeerReply>(error);
        }
    }
}
