namespace Pinyon.Scheduling;

/// <summary>
/// Runs an asynchronous cache request for a synchronous caller, on the caller's thread and without depending on the
/// thread pool.
/// </summary>
/// <remarks>
/// An instance is installed as the request's synchronization context, so every continuation runs on the blocked thread.
/// Blocked callers could otherwise exhaust the thread pool.
/// </remarks>
internal sealed class BlockingCall : PinyonContext
{
    /// <summary>
    /// How long a synchronous cache call may block a thread-pool thread before the pool's minimum thread count is
    /// raised by one. A call that takes longer may be waiting for a timer or a socket, whose completion needs another
    /// free pool thread.
    /// </summary>
    private static readonly TimeSpan SpareThreadDelay = TimeSpan.FromMilliseconds(2);

    /// <summary>
    /// Extra time that the blocked thread waits beyond the request's timeout. This lets the request time out by itself
    /// first, which produces a more specific error.
    /// </summary>
    private static readonly TimeSpan TimeoutMargin = TimeSpan.FromSeconds(1);

    public static readonly TimeSpan NoTimeout = TimeSpan.MaxValue - TimeoutMargin;

    // The time at which the call started blocking. It comes from the system clock, not an injected one, because a real
    // thread is waiting.
    private readonly long _startTimestamp = TimeProvider.System.GetTimestamp();
    private readonly Queue<(SendOrPostCallback Callback, object? State)> _posted = new();
    private bool _isCompleted;

    private BlockingCall()
    {
    }

    /// <inheritdoc cref="Run{T}"/>
    public static void Run(
        Func<CancellationToken, Task> request, TimeSpan timeout, CancellationToken cancellationToken = default) =>
        Complete(request, timeout, cancellationToken).GetAwaiter().GetResult();

    /// <summary>Runs <paramref name="request"/> and blocks the calling thread until the request completes.</summary>
    /// <exception cref="CacheException">
    /// The request timed out. It has been cancelled, but may still be running.
    /// </exception>
    public static T Run<T>(
        Func<CancellationToken, Task<T>> request, TimeSpan timeout, CancellationToken cancellationToken = default) =>
        Complete(request, timeout, cancellationToken).GetAwaiter().GetResult();

    /// <summary>Runs the asynchronous disposal of <paramref name="service"/>, and blocks until it completes.</summary>
    public static void Dispose(IAsyncDisposable service) => Run(_ => service.DisposeAsync().AsTask(), NoTimeout);

    public override void Post(SendOrPostCallback d, object? state)
    {
        lock (_posted)
        {
            if (_isCompleted) base.Post(d, state);
            else _posted.Enqueue((d, state));
            Monitor.Pulse(_posted);
        }
    }

    private static TTask Complete<TTask>(
        Func<CancellationToken, TTask> request, TimeSpan timeout, CancellationToken cancellationToken)
        where TTask : Task
    {
        var cancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        SynchronizationContext? outer = Current;
        var call = new BlockingCall();
        SetSynchronizationContext(call);
        try
        {
            TTask task = request(cancellation.Token);
            if (task.IsCompleted || call.Wait(task, timeout + TimeoutMargin)) return task;
            cancellation.Cancel();
            throw new CacheException(
                CacheFailure.TimedOut,
                "A synchronous cache call timed out. If the thread pool has reached its maximum size, raise the "
                + "maximum or use the asynchronous method.");
        }
        finally
        {
            SetSynchronizationContext(outer);
            call.Detach();
            cancellation.Dispose();
        }
    }

    private bool Wait(Task task, TimeSpan timeout)
    {
        // Register a continuation that wakes this blocked thread when the task completes, even on another thread. The
        // wake-up happens because the continuation is posted to this synchronization context. The continuation also
        // reads the task's exception, so that a failure after the timeout is not reported as unobserved.
        task.GetAwaiter().UnsafeOnCompleted(() => _ = task.Exception);
        if (RunPosted(task, SpareThreadDelay)) return true;

        using SpareThread? spare = Thread.CurrentThread.IsThreadPoolThread ? new SpareThread() : null;
        return RunPosted(task, timeout);
    }

    private bool RunPosted(Task task, TimeSpan timeout)
    {
        while (!task.IsCompleted && DequeueCallback(timeout) is { } next) next.Callback(next.State);
        return task.IsCompleted;
    }

    private (SendOrPostCallback Callback, object? State)? DequeueCallback(TimeSpan timeout)
    {
        lock (_posted)
        {
            while (_posted.Count == 0)
            {
                double remaining = (timeout - TimeProvider.System.GetElapsedTime(_startTimestamp)).TotalMilliseconds;
                if (remaining <= 0) return null;
                Monitor.Wait(_posted, (int)Math.Min(Math.Ceiling(remaining), int.MaxValue));
            }

            return _posted.Dequeue();
        }
    }

    /// <summary>
    /// Detaches this synchronization context from the caller's thread, which is about to return. Any remaining
    /// continuations, such as those of background work that the request started, run on the thread pool instead.
    /// </summary>
    private void Detach()
    {
        lock (_posted)
        {
            _isCompleted = true;
            while (_posted.TryDequeue(out var next)) base.Post(next.Callback, next.State);
        }
    }
}
