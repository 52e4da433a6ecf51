using System.Diagnostics.CodeAnalysis;

namespace Pinyon.Scheduling;

/// <summary>
/// A task scheduler with its own bounded set of threads, so that a task that blocks or computes for long delays only
/// the other tasks of the same scheduler. It runs a group's loader, and the jobs of the <see cref="WorkerPool"/>.
/// </summary>
/// <remarks>
/// Loaders may block, for example in a synchronous database driver or on a slow disk. A few dozen blocked loaders on
/// the thread pool would delay requests and timers for many seconds.
/// </remarks>
/// <param name="threadName">The name of each thread.</param>
/// <param name="maxThreads">The maximum number of threads.</param>
internal sealed class DedicatedThreadScheduler(string threadName, int maxThreads) : TaskScheduler
{
    // The scheduler receives two kinds of tasks:
    //
    //   starts (LongRunning)          wait for a free thread. Their callers bound their number.
    //   continuations, cancellations  may block too, but a blocked thread may be waiting for exactly this task, as in
    //                                 LoadAsync().Result. If all threads are busy, they run on the thread pool.
    //
    // Only one thread is woken at a time. It takes a task, and wakes the next thread if more tasks are queued. Blocking
    // loaders therefore each get a thread within microseconds.
    //
    // Waking a thread costs several times as much as a loader that returns immediately. While tasks are quick, the
    // thread that took the last task therefore takes the next one too, and spins briefly before it sleeps. If that
    // thread has not returned after a millisecond, the next enqueue or a timer wakes another thread.

    /// <summary>
    /// The duration below which a task counts as quick: 50 µs in timestamp ticks, about the cost of sleeping and waking
    /// a thread.
    /// </summary>
    private static readonly long QuickTaskTicks = TimeProvider.System.TimestampFrequency / 20_000;

    /// <summary>
    /// A sleep shorter than this (200 µs, in timestamp ticks) shows that tasks arrive in quick succession. The next
    /// time that the thread runs out of tasks, it spins briefly before it sleeps.
    /// </summary>
    private static readonly long ShortWaitTicks = TimeProvider.System.TimestampFrequency / 5_000;

    /// <summary>
    /// While tasks are quick, a single thread runs them all. If one of them runs for longer than this (1 ms, in
    /// timestamp ticks), another thread is woken for the queued tasks.
    /// </summary>
    private static readonly long MaxQuickTaskTicks = TimeProvider.System.TimestampFrequency / 1_000;

    /// <summary>
    /// The number of consecutive quick tasks after which the following tasks are expected to be quick too.
    /// </summary>
    private const int QuickStreakLength = 16;

    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(5);

    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(10);

    private readonly object _lock = new();
    private readonly Queue<Task> _tasks = [];
    private ITimer? _checkTimer;

    // The thread that dequeued the most recent task and is expected to return for the next one.
    private Thread? _lastWorker;

    private long _lastDequeuedAt;
    private int _maxThreads = maxThreads;
    private int _threadCount;
    private int _idleCount;
    private int _quickStreak;
    private bool _isWakePending;
    private bool _isCheckScheduled;
    private bool _keepsIdleThreads = true;

    public override int MaximumConcurrencyLevel => _maxThreads;

    /// <summary>Raises or lowers the maximum number of threads. Surplus threads exit at their idle timeout.</summary>
    public void ChangeMaxThreads(int change)
    {
        lock (_lock) _maxThreads += change;
    }

    /// <summary>
    /// Makes every thread exit as soon as it is idle, because the owner is being disposed. Later tasks still run.
    /// </summary>
    public void ReleaseIdleThreads()
    {
        lock (_lock)
        {
            _keepsIdleThreads = false;
            Monitor.PulseAll(_lock);
        }
    }

    protected override void QueueTask(Task task)
    {
        bool needsNewThread;
        lock (_lock)
        {
            bool isStart = task.CreationOptions.HasFlag(TaskCreationOptions.LongRunning);
            int free = _maxThreads - (_threadCount - _idleCount);
            if (isStart || _tasks.Count < free) _tasks.Enqueue(task);
            else RunOnPool(task);
            needsNewThread = WakeThreadLocked();
        }

        if (needsNewThread) StartThread();
    }

    // Never run a task inline, because loader code could block the thread that waits for the task or triggers it.
    protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

    protected override IEnumerable<Task> GetScheduledTasks()
    {
        lock (_lock) return [.. _tasks];
    }

    /// <summary>Wakes an idle thread if the queued tasks need one. The caller must hold the lock.</summary>
    /// <returns>True if no thread is idle and the caller must start a new thread.</returns>
    private bool WakeThreadLocked()
    {
        if (_isWakePending || _tasks.Count == 0 || (_idleCount == 0 && _threadCount >= _maxThreads)) return false;
        if (_lastWorker is not null
            && _quickStreak == QuickStreakLength
            && TimeProvider.System.GetTimestamp() - _lastDequeuedAt < MaxQuickTaskTicks)
        {
            ScheduleCheckLocked();
            return false;
        }

        _isWakePending = true;
        if (_idleCount > 0)
        {
            Monitor.Pulse(_lock);
            return false;
        }

        _threadCount++;
        return true;
    }

    private void ScheduleCheckLocked()
    {
        if (_isCheckScheduled) return;
        _isCheckScheduled = true;
        TimeSpan never = Timeout.InfiniteTimeSpan;
        _checkTimer ??= TimeProvider.System.CreateTimer(
            static scheduler => ((DedicatedThreadScheduler)scheduler!).Check(), this, never, never);
        _checkTimer.Change(CheckInterval, never);
    }

    private void Check()
    {
        bool needsNewThread;
        lock (_lock)
        {
            _isCheckScheduled = false;
            needsNewThread = WakeThreadLocked();
        }

        if (needsNewThread) StartThread();
    }

    private void StartThread()
    {
        try
        {
            new Thread(RunWorker) { IsBackground = true, Name = threadName }.UnsafeStart();
        }
        catch (Exception exception) when (exception is OutOfMemoryException or ThreadStartException)
        {
            FallBackToThreadPool();
        }
    }

    // Handles a failure to start a thread by moving the queued tasks to the thread pool.
    private void FallBackToThreadPool()
    {
        lock (_lock)
        {
            _threadCount--;
            _isWakePending = false;
            // Move all queued tasks to the thread pool, because there may be no thread left to run them.
            while (_tasks.TryDequeue(out Task? task)) RunOnPool(task);
        }
    }

    private void RunOnPool(Task task) =>
        ThreadPool.UnsafeQueueUserWorkItem(_ => TryExecuteTask(task), state: null);

    private void RunWorker()
    {
        bool shouldSpin = false;
        while (true)
        {
            if (TryDequeue(out Task? task))
            {
                Run(task);
                continue;
            }

            if (shouldSpin && SpinForTask()) continue;
            long since = TimeProvider.System.GetTimestamp();
            if (!Wait()) return;
            shouldSpin = TimeProvider.System.GetTimestamp() - since < ShortWaitTicks;
        }
    }

    private void Run(Task task)
    {
        long startedAt = TimeProvider.System.GetTimestamp();
        TryExecuteTask(task);
        bool isQuick = TimeProvider.System.GetTimestamp() - startedAt < QuickTaskTicks;
        // Count the consecutive quick tasks without taking the lock. A lost update is harmless, because the count only
        // influences when threads are woken.
        _quickStreak = isQuick ? Math.Min(_quickStreak + 1, QuickStreakLength) : 0;
    }

    private bool TryDequeue([NotNullWhen(true)] out Task? task)
    {
        bool needsNewThread;
        lock (_lock)
        {
            _isWakePending = false;
            if (!_tasks.TryDequeue(out task)) return false;
            _lastWorker = Thread.CurrentThread;
            _lastDequeuedAt = TimeProvider.System.GetTimestamp();
            needsNewThread = WakeThreadLocked();
        }

        if (needsNewThread) StartThread();
        return true;
    }

    /// <summary>
    /// Spins briefly until a task is queued, and returns whether one was. Only the thread that took the last task
    /// spins, and only while tasks are quick.
    /// </summary>
    private bool SpinForTask()
    {
        long since = TimeProvider.System.GetTimestamp();
        while (_lastWorker == Thread.CurrentThread && _quickStreak == QuickStreakLength)
        {
            if (_tasks.Count > 0) return true;
            if (TimeProvider.System.GetTimestamp() - since > QuickTaskTicks) return false;
            Thread.Yield();
        }

        return false;
    }

    /// <summary>Blocks the current thread until it is woken or the idle timeout expires.</summary>
    /// <returns>False if the thread was idle for too long and must exit.</returns>
    private bool Wait()
    {
        lock (_lock)
        {
            if (_tasks.Count > 0) return true;
            if (_lastWorker == Thread.CurrentThread) _lastWorker = null;
            _idleCount++;
            bool wasWoken = _keepsIdleThreads && Monitor.Wait(_lock, IdleTimeout);
            _idleCount--;
            if (wasWoken || _tasks.Count > 0) return true;
            _threadCount--;
            return false;
        }
    }
}
