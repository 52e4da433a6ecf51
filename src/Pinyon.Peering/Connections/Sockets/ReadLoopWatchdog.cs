using System.Collections.Concurrent;

namespace Pinyon.Peering.Connections.Sockets;

/// <summary>
/// Checks every 2 ms whether a caller's continuation is blocking the reading thread of a peer connection, and has that
/// thread replaced if so. Also completes the requests that a read loop has left to a blocked thread pool.
/// </summary>
/// <remarks>
/// The watchdog uses a dedicated thread, because the thread pool may be exhausted. It sleeps while no connection is
/// completing requests.
/// </remarks>
/// <param name="time">The clock that the read loops use for their timestamps.</param>
internal sealed class ReadLoopWatchdog(TimeProvider time) : IDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(2);
    private static readonly TimeSpan MaxPoolDelay = TimeSpan.FromMilliseconds(50);

    private readonly ConcurrentDictionary<ReadLoop, long> _loops = [];
    private readonly ConcurrentQueue<(CompletionBatch Batch, long QueuedAt)> _queued = [];

    // Never disposed, because a read loop may signal the event at any time.
    private readonly AutoResetEvent _wakeEvent = new(initialState: false);
    private readonly Lock _startLock = new();
    private int _isAsleep;
    private bool _isStarted;
    private volatile bool _isRescuing;
    private volatile bool _isDisposed;

    public void Add(ReadLoop loop)
    {
        lock (_startLock)
        {
            if (!_isStarted) new Thread(Run) { Name = "pinyon watchdog", IsBackground = true }.UnsafeStart();
            _isStarted = true; // Not reached if starting the thread throws, so the next call tries again.
        }

        _loops.TryAdd(loop, 0);
    }

    public void Remove(ReadLoop loop) => _loops.TryRemove(loop, out _);

    /// <summary>Completes the rest of a batch on the thread pool, or on another thread if that is blocked.</summary>
    public void QueueToThreadPool(CompletionBatch batch)
    {
        if (!batch.HasMore) return;
        ThreadPool.UnsafeQueueUserWorkItem(batch, preferLocal: false);
        if (_isStarted) _queued.Enqueue((batch, time.GetTimestamp()));
        Wake();
    }

    /// <summary>Runs an action on the thread pool, or on another thread if that is blocked.</summary>
    public void Schedule(Action action)
    {
        var batch = new CompletionBatch();
        batch.Add(new ActionCompletion(action));
        QueueToThreadPool(batch);
    }

    /// <summary>Resumes a request handler like <see cref="Schedule"/>, behind a <see cref="CompletionGate"/>.</summary>
    public void ScheduleHandler(Action resume) => Schedule(() => CompletionGate.RunHandler(resume));

    /// <summary>Wakes the watchdog if it is sleeping. Called when a read loop starts to run continuations.</summary>
    public void Wake()
    {
        if (Volatile.Read(ref _isAsleep) == 1 && Interlocked.Exchange(ref _isAsleep, 0) == 1)
        {
            _wakeEvent.Set();
        }
    }

    /// <summary>Stops the watchdog thread. Call this only after all connections have closed.</summary>
    public void Dispose()
    {
        _isDisposed = true;
        _wakeEvent.Set();
    }

    private void Run()
    {
        while (!_isDisposed)
        {
            _wakeEvent.WaitOne(Interval);
            if (CheckOnce()) continue;

            // Set the "asleep" flag first, and then check the read loops once more before sleeping. In this order no
            // activity is missed: the check sees a loop that became active earlier, and a loop that becomes active
            // later sees the flag and wakes the watchdog.
            Interlocked.Exchange(ref _isAsleep, 1);
            if (CheckOnce())
            {
                Volatile.Write(ref _isAsleep, 0);
            }
            else if (!_isDisposed)
            {
                _wakeEvent.WaitOne();
            }
        }
    }

    /// <summary>Replaces every reading thread that has been running continuations for more than 1 ms.</summary>
    /// <returns>True if another check is due, or false if the watchdog can sleep.</returns>
    private bool CheckOnce()
    {
        long cutoff = time.GetTimestamp() - (time.TimestampFrequency / 1_000);
        bool isBusy = false;
        foreach ((ReadLoop loop, long previousCount) in _loops)
        {
            loop.ReplaceIfBlocked(cutoff);
            long count = loop.BatchCount;

            // Checking costs less than being woken only while there are several batches per check.
            isBusy |= loop.IsRunningContinuations || count - previousCount > 1;
            _loops.TryUpdate(loop, count, previousCount);
        }

        while (_queued.TryPeek(out var done) && !done.Batch.HasMore) _queued.TryDequeue(out _);
        if (!_queued.TryPeek(out var oldest)) return isBusy;
        if (!_isRescuing && time.GetElapsedTime(oldest.QueuedAt) > MaxPoolDelay) Rescue(oldest.Batch);
        return true;
    }

    // Other members may wait for these replies, for example for a replica's acknowledgment of their write.
    private void Rescue(CompletionBatch batch)
    {
        _isRescuing = true;
        try
        {
            ConnectionThread.Start(CompleteAll, _ => _isRescuing = false);
        }
        catch (Exception error) when (error is OutOfMemoryException or ThreadStartException)
        {
            _isRescuing = false; // No thread could be created, so the next check tries again.
        }

        void CompleteAll()
        {
            while (batch.HasMore) batch.CompleteNext();
            _isRescuing = false;
        }
    }

    private sealed class ActionCompletion(Action action) : ICompletion
    {
        public void Complete() => action();
    }
}
