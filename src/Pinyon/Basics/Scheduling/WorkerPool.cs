using System.Collections.Concurrent;

namespace Pinyon.Scheduling;

/// <summary>
/// Runs the computations that exceed one slice of a <see cref="WorkMeter"/> on a bounded set of threads, each until its
/// deadline or cancellation.
/// </summary>
/// <remarks>
/// This is a two-level feedback queue (Corbató et al., "An Experimental Time-Sharing System", 1962). A computation
/// that outlasts the <see cref="Quantum"/> needs a permit, of which there are half as many as threads. If none is free,
/// the computation is interrupted, waits without a thread, and starts again. Commands of several seconds therefore
/// cannot keep those of a few milliseconds from running.
/// </remarks>
internal sealed class WorkerPool : IDisposable
{
    /// <summary>The smallest number of threads. A machine with more processors gets one for each processor.</summary>
    public const int MinThreads = 4;

    /// <summary>How long a computation may run without a permit.</summary>
    public static readonly TimeSpan Quantum = TimeSpan.FromMilliseconds(50);

    private readonly ConcurrentDictionary<Job, bool> _running = [];
    private readonly TimeProvider _time;
    private readonly MemoryBudget _permits;

    /// <summary>Runs the computations without a deadline, which must not queue behind slow commands.</summary>
    private readonly DedicatedThreadScheduler? _commitScheduler;

    /// <summary>Creates a pool, whose threads start on demand and exit when they are idle.</summary>
    /// <param name="time">The node's clock. Any other than the system clock gets no threads.</param>
    public WorkerPool(TimeProvider time)
    {
        int threads = Math.Max(MinThreads, Environment.ProcessorCount);
        _time = time;
        _permits = new MemoryBudget(threads / 2, time);
        if (time != TimeProvider.System) return;
        Scheduler = new DedicatedThreadScheduler("pinyon worker", threads);
        _commitScheduler = new DedicatedThreadScheduler("pinyon commit", threads / 2);
    }

    /// <summary>Runs the computations. Null runs them on the caller's context, which virtual time needs.</summary>
    public TaskScheduler? Scheduler { get; set; }

    /// <summary>The longest time for which a running computation has not reached the end of a slice.</summary>
    public TimeSpan LongestSlice =>
        _running.Select(each => _time.GetElapsedTime(each.Key.SliceStartedAt)).DefaultIfEmpty().Max();

    /// <summary>Runs a computation inline, and repeats it on a worker if it needs more than one slice.</summary>
    /// <inheritdoc cref="RunAsync"/>
    public ValueTask<T> RunInlineFirstAsync<T>(Func<WorkMeter, T> work, Deadline deadline, CancellationToken token)
    {
        try
        {
            return new(work(new WorkMeter()));
        }
        catch (WorkInterruptedException)
        {
            return RunAsync(work, deadline, token);
        }
    }

    /// <summary>Runs a computation on a worker, and repeats it after each interruption.</summary>
    /// <param name="work">The computation, which counts its work with the given meter.</param>
    /// <param name="deadline">The time at which the computation ends unless it is sealed, or null for a commit.</param>
    /// <param name="token">Ends the computation unless it is sealed.</param>
    /// <exception cref="TimeoutException">The deadline has passed. The computation has had no effect.</exception>
    /// <exception cref="OperationCanceledException">The token was cancelled. The same applies.</exception>
    public async ValueTask<T> RunAsync<T>(Func<WorkMeter, T> work, Deadline? deadline, CancellationToken token)
    {
        var job = new Job(this, deadline, token);
        TaskScheduler? scheduler = deadline is null ? _commitScheduler ?? Scheduler : Scheduler;
        try
        {
            while (true)
            {
                try
                {
                    return await StartAsync(() => job.Run(work), scheduler);
                }
                catch (WorkInterruptedException)
                {
                    await job.WaitForNextAttemptAsync();
                }
            }
        }
        finally
        {
            if (job.HasPermit) _permits.Release(1);
        }
    }

    public void Dispose()
    {
        (Scheduler as DedicatedThreadScheduler)?.ReleaseIdleThreads();
        _commitScheduler?.ReleaseIdleThreads();
    }

    private static async ValueTask<T> StartAsync<T>(Func<T> attempt, TaskScheduler? scheduler)
    {
        const TaskCreationOptions Options = TaskCreationOptions.LongRunning
            | TaskCreationOptions.HideScheduler
            | TaskCreationOptions.RunContinuationsAsynchronously;
        if (scheduler is not null) return await Task.Factory.StartNew(attempt, default, Options, scheduler);

        await IoThread.LeaveAsync();
        return attempt();
    }

    /// <summary>The state of one computation across its attempts.</summary>
    private sealed class Job(WorkerPool pool, Deadline? deadline, CancellationToken token)
    {
        private long _attemptStartedAt;
        private bool _needsPermit;

        public bool HasPermit { get; private set; }

        public long SliceStartedAt { get; private set; }

        private bool IsOverdue => deadline?.Remaining == TimeSpan.Zero;

        public T Run<T>(Func<WorkMeter, T> work)
        {
            _attemptStartedAt = pool._time.GetTimestamp();
            Checkpoint();
            pool._running[this] = true;
            try
            {
                return work(new WorkMeter(Checkpoint));
            }
            finally
            {
                pool._running.TryRemove(this, out _);
            }
        }

        public async ValueTask WaitForNextAttemptAsync()
        {
            token.ThrowIfCancellationRequested();
            if (IsOverdue) throw new TimeoutException();
            if (HasPermit || !_needsPermit) return;

            HasPermit = await pool._permits.WaitAsync(1, deadline?.Remaining ?? TimeSpan.MaxValue, token);
            if (!HasPermit) throw new TimeoutException();
        }

        private void Checkpoint()
        {
            SliceStartedAt = pool._time.GetTimestamp();
            if (token.IsCancellationRequested || IsOverdue) throw new WorkInterruptedException();
            if (HasPermit || pool._time.GetElapsedTime(_attemptStartedAt, SliceStartedAt) < Quantum) return;

            // A released permit goes straight to the first waiter, so this overtakes nobody.
            _needsPermit = true;
            HasPermit = pool._permits.TryReserve(1);
            if (!HasPermit) throw new WorkInterruptedException();
        }
    }
}
