using System.Diagnostics.CodeAnalysis;

namespace Pinyon.Loading;

/// <summary>
/// A task scheduler that runs a group's loader on dedicated threads, so that a blocking loader delays only other loads.
/// </summary>
/// <remarks>
/// Loaders may block, for example in a synchronous database driver or on a slow disk. A few dozen blocked loaders on
/// the thread pool would delay requests, peer connections and timers for many seconds.
/// </remarks>
/// <param name="places">The maximum number of concurrent loader invocations.</param>
internal sealed class LoadThreads(int places) : TaskScheduler
{
    // The scheduler receives two kinds of tasks:
    //
    //   loader starts (LongRunning)   wait for a free thread. An invocation holds its LoadGate permit until its start
    //                                 has returned, so their number is bounded by the concurrency limit.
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
    private static readonly long QuickTime = TimeProvider.System.TimestampFrequency / 20_000;

    /// <summary>
    /// If a thread is woken within this time (200 µs in timestamp ticks), it spins for work before it sleeps the next
    /// time.
    /// </summary>
    private static readonly long ShortWait = TimeProvider.System.TimestampFrequency / 5_000;

    /// <summary>
    /// The time (1 ms in timestamp ticks) that a task expected to be quick may run before another thread is woken for
    /// the queued tasks.
    /// </summary>
    private static readonly long LongestTask = TimeProvider.System.TimestampFrequency / 1_000;

    /// <summary>
    /// The number of consecutive quick tasks after which the following tasks are expected to be quick too.
    /// </summary>
    private const int ManyQuick = 16;

    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(5);

    private static readonly TimeSpan LongestIdle = TimeSpan.FromSeconds(10);

    private readonly object _lock = new();
    private readonly Queue<Task> _tasks = [];
    // Allow two threads per load: one for the loader, and one for its cancellation or continuation.
    private readonly int _most = 2 * places;
    private ITimer? _check;
    private Thread? _taker; // The thread that dequeued the most recent task and is expected to return for the next one.
    private long _takenAt;
    private int _threads;
    private int _idle;
    private int _quick;
    private bool _isCalled;
    private bool _isChecked;

    public override int MaximumConcurrencyLevel => _most;

    protected override void QueueTask(Task task)
    {
        bool isNew;
        lock (_lock)
        {
            bool isBegin = task.CreationOptions.HasFlag(TaskCreationOptions.LongRunning);
            int free = _most - (_threads - _idle);
            if (isBegin || _tasks.Count < free) _tasks.Enqueue(task);
            else RunOnPool(task);
            isNew = CallThreadLocked();
        }

        if (isNew) StartThread();
    }

    // Never run a task inline, because loader code could block the thread that waits for the task or triggers it.
    protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

    protected override IEnumerable<Task> GetScheduledTasks()
    {
        lock (_lock) return [.. _tasks];
    }

    /// <summary>Wakes an idle thread if the queued tasks need one. The caller must hold the lock.</summary>
    /// <returns>True if no thread is idle and the caller must start a new thread.</returns>
    private bool CallThreadLocked()
    {
        if (_isCalled || _tasks.Count == 0 || (_idle == 0 && _threads == _most)) return false;
        if (_taker is not null && _quick == ManyQuick && TimeProvider.System.GetTimestamp() - _takenAt < LongestTask)
        {
            CheckLaterLocked();
            return false;
        }

        _isCalled = true;
        if (_idle > 0)
        {
            Monitor.Pulse(_lock);
            return false;
        }

        _threads++;
        return true;
    }

    private void CheckLaterLocked()
    {
        if (_isChecked) return;
        _isChecked = true;
        TimeSpan never = Timeout.InfiniteTimeSpan;
        _check ??= TimeProvider.System.CreateTimer(
            static threads => ((LoadThreads)threads!).Check(), this, never, never);
        _check.Change(CheckInterval, never);
    }

    private void Check()
    {
        bool isNew;
        lock (_lock)
        {
            _isChecked = false;
            isNew = CallThreadLocked();
        }

        if (isNew) StartThread();
    }

    private void StartThread()
    {
        try
        {
            new Thread(Work) { IsBackground = true, Name = "Pinyon loads" }.UnsafeStart();
        }
        catch (Exception fault) when (fault is OutOfMemoryException or ThreadStartException)
        {
            GoWithoutThread();
        }
    }

    // Handles a failure to start a thread by moving the queued tasks to the thread pool.
    private void GoWithoutThread()
    {
        lock (_lock)
        {
            _threads--;
            _isCalled = false;
            // Move every queued task, because there may be no other dedicated thread to run them.
            while (_tasks.TryDequeue(out Task? task)) RunOnPool(task);
        }
    }

    private void RunOnPool(Task task) =>
        ThreadPool.UnsafeQueueUserWorkItem(_ => TryExecuteTask(task), state: null);

    private void Work()
    {
        bool polls = false;
        while (true)
        {
            if (TryTake(out Task? task))
            {
                Run(task);
                continue;
            }

            if (polls && Poll()) continue;
            long since = TimeProvider.System.GetTimestamp();
            if (!Wait()) return;
            polls = TimeProvider.System.GetTimestamp() - since < ShortWait;
        }
    }

    private void Run(Task task)
    {
        long began = TimeProvider.System.GetTimestamp();
        TryExecuteTask(task);
        bool isQuick = TimeProvider.System.GetTimestamp() - began < QuickTime;
        // This update is not synchronized. Lost updates are harmless, because the count is only a heuristic.
        _quick = isQuick ? Math.Min(_quick + 1, ManyQuick) : 0;
    }

    private bool TryTake([NotNullWhen(true)] out Task? task)
    {
        bool isNew;
        lock (_lock)
        {
            _isCalled = false;
            if (!_tasks.TryDequeue(out task)) return false;
            _taker = Thread.CurrentThread;
            _takenAt = TimeProvider.System.GetTimestamp();
            isNew = CallThreadLocked();
        }

        if (isNew) StartThread();
        return true;
    }

    /// <summary>
    /// Spins briefly until a task is queued, and returns whether one was. Only the thread that took the last task
    /// spins, and only while tasks are quick.
    /// </summary>
    private bool Poll()
    {
        long since = TimeProvider.System.GetTimestamp();
        while (_taker == Thread.CurrentThread && _quick == ManyQuick)
        {
            if (_tasks.Count > 0) return true;
            if (TimeProvider.System.GetTimestamp() - since > QuickTime) return false;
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
            if (_taker == Thread.CurrentThread) _taker = null;
            _idle++;
            bool isCalled = Monitor.Wait(_lock, LongestIdle);
            _idle--;
            if (isCalled || _tasks.Count > 0) return true;
            _threads--;
            return false;
        }
    }
}
