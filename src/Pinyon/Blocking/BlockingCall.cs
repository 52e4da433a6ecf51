namespace Pinyon.Blocking;

/// <summary>Runs a request for a caller that cannot await, on the caller's thread and without the thread pool.
/// </summary>
/// <remarks>
/// It is the synchronization context of the request, so every continuation returns to the thread that waits. See
/// docs/decisions/0025-synchronous-callers.md.
/// </remarks>
internal sealed class BlockingCall : SynchronizationContext
{
    /// <summary>A request that takes longer may be waiting for a timer or a socket, which need the pool.</summary>
    private static readonly TimeSpan ShortWait = TimeSpan.FromMilliseconds(2);

    /// <summary>Lets a request end by its own deadline, which gives the better reason.</summary>
    private static readonly TimeSpan Margin = TimeSpan.FromSeconds(1);

    // The system's clock: it measures how long a thread is blocked.
    private readonly long _began = TimeProvider.System.GetTimestamp();
    private readonly Queue<(SendOrPostCallback Callback, object? State)> _posted = new();
    private bool _isOver;

    private BlockingCall()
    {
    }

    /// <inheritdoc cref="Run{T}"/>
    public static void Run(
        Func<CancellationToken, Task> request, TimeSpan timeout, CancellationToken cancellationToken = default) =>
        Complete(request, timeout, cancellationToken).GetAwaiter().GetResult();

    /// <summary>Blocks until a request has ended.</summary>
    /// <exception cref="CacheException">It did not end in time. It is cancelled, and may still be running.</exception>
    public static T Run<T>(
        Func<CancellationToken, Task<T>> request, TimeSpan timeout, CancellationToken cancellationToken = default) =>
        Complete(request, timeout, cancellationToken).GetAwaiter().GetResult();

    public override void Post(SendOrPostCallback d, object? state)
    {
        lock (_posted)
        {
            if (_isOver) base.Post(d, state);
            else _posted.Enqueue((d, state));
            Monitor.Pulse(_posted);
        }
    }

    private static TTask Complete<TTask>(
        Func<CancellationToken, TTask> request, TimeSpan timeout, CancellationToken cancellationToken)
        where TTask : Task
    {
        var leaving = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        SynchronizationContext? outer = Current;
        var call = new BlockingCall();
        SetSynchronizationContext(call);
        try
        {
            TTask task = request(leaving.Token);
            if (task.IsCompleted || call.Wait(task, timeout + Margin)) return task;
            leaving.Cancel();
            throw new CacheException(
                CacheFailure.TimedOut,
                "A synchronous call did not end in time. If the thread pool is at its maximum, raise that or use the "
                + "asynchronous method.");
        }
        finally
        {
            SetSynchronizationContext(outer);
            call.End();
            leaving.Dispose();
        }
    }

    private bool Wait(Task task, TimeSpan limit)
    {
        // Wakes this thread if the task ends on another one, and observes a failure that comes after the limit.
        task.GetAwaiter().UnsafeOnCompleted(() => _ = task.Exception);
        if (RunPosted(task, ShortWait)) return true;

        using SpareThread? spare = Thread.CurrentThread.IsThreadPoolThread ? new SpareThread() : null;
        return RunPosted(task, limit);
    }

    private bool RunPosted(Task task, TimeSpan limit)
    {
        while (!task.IsCompleted && Take(limit) is { } next) next.Callback(next.State);
        return task.IsCompleted;
    }

    private (SendOrPostCallback Callback, object? State)? Take(TimeSpan limit)
    {
        lock (_posted)
        {
            while (_posted.Count == 0)
            {
                double left = (limit - TimeProvider.System.GetElapsedTime(_began)).TotalMilliseconds;
                if (left <= 0) return null;
                Monitor.Wait(_posted, (int)Math.Min(Math.Ceiling(left), int.MaxValue));
            }

            return _posted.Dequeue();
        }
    }

    /// <summary>Work that the request has started in the background continues on the pool.</summary>
    private void End()
    {
        lock (_posted)
        {
            _isOver = true;
            while (_posted.TryDequeue(out var next)) base.Post(next.Callback, next.State);
        }
    }
}
