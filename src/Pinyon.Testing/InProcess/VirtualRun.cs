using System.Collections.Concurrent;

namespace Pinyon.Testing.InProcess;

/// <summary>
/// A synchronization context that runs asynchronous code deterministically on the calling thread, in virtual time.
/// </summary>
/// <remarks>
/// Ready continuations run in FIFO order. Only when none is ready does time advance to the next timer. The scheduler
/// has no randomness, so code whose own randomness comes from one seed is exactly reproducible.
/// </remarks>
internal sealed class VirtualRun : SynchronizationContext
{
    private const string Advice = "Pass the cluster's TimeProvider to delays and timers. "
        + "Wrap code that needs real I/O or other threads in InRealTimeAsync.";

    private static readonly TimeSpan RealStep = TimeSpan.FromMilliseconds(10);

    private readonly object _posted = new();
    private readonly ConcurrentQueue<(SendOrPostCallback Callback, object? State)> _ready = new();
    private readonly int _thread = Environment.CurrentManagedThreadId;
    private volatile bool _hasStrayed;
    private volatile bool _mayStray;
    private int _realWork;

    private VirtualRun()
    {
    }

    /// <summary>Runs <paramref name="main"/> to completion on the calling thread, and rethrows its exception.</summary>
    /// <param name="time">The virtual clock that all simulated code uses.</param>
    /// <param name="limit">The maximum virtual time that <paramref name="main"/> may take before the run fails.</param>
    /// <param name="main">The asynchronous code to run.</param>
    /// <exception cref="InvalidOperationException">
    /// The code continued on another thread, deadlocked, or exceeded <paramref name="limit"/>.
    /// </exception>
    public static void Run(ManualTimeProvider time, TimeSpan limit, Func<Task> main)
    {
        SynchronizationContext? outer = Current;
        var run = new VirtualRun();
        SetSynchronizationContext(run);
        try
        {
            run.Finish(main(), time, time.Elapsed + limit);
        }
        finally
        {
            SetSynchronizationContext(outer);
        }
    }

    /// <summary>
    /// Runs work that may use other threads or real I/O. Until the work completes, virtual time advances no faster than
    /// real time.
    /// </summary>
    public async Task InRealTimeAsync(Func<Task> work)
    {
        // Allow other threads for the rest of the run, because tasks that the work starts may outlive it.
        _mayStray = true;
        Interlocked.Increment(ref _realWork);
        try
        {
            await work();
        }
        finally
        {
            Interlocked.Decrement(ref _realWork);
        }
    }

    /// <inheritdoc/>
    public override void Post(SendOrPostCallback d, object? state)
    {
        bool isForeign = Environment.CurrentManagedThreadId != _thread;
        if (isForeign && !_mayStray) _hasStrayed = true;
        _ready.Enqueue((d, state));
        if (!isForeign) return;
        lock (_posted) Monitor.Pulse(_posted);
    }

    /// <inheritdoc/>
    public override void Send(SendOrPostCallback d, object? state) => d(state);

    /// <inheritdoc/>
    public override SynchronizationContext CreateCopy() => this;

    private void Finish(Task main, ManualTimeProvider time, TimeSpan end)
    {
        while (!main.IsCompleted)
        {
            if (_ready.TryDequeue(out (SendOrPostCallback Callback, object? State) next))
            {
                next.Callback(next.State);
            }
            else if (Volatile.Read(ref _realWork) > 0 && time.Elapsed <= end)
            {
                if (!WaitForPost()) time.Advance(RealStep);
            }
            else if (time.Elapsed > end || !time.AdvanceToNext())
            {
                throw new InvalidOperationException(_hasStrayed
                    ? $"The test is waiting for another thread, but virtual time runs on a single thread. {Advice}"
                    : $"The test is hung: it has not completed after {time.Elapsed} of virtual time. {Advice}");
            }
        }

        if (_hasStrayed)
        {
            throw new InvalidOperationException(
                $"Code ran on another thread, so this test run is not reproducible. {Advice}");
        }

        main.GetAwaiter().GetResult();
    }

    private bool WaitForPost()
    {
        lock (_posted) return !_ready.IsEmpty || Monitor.Wait(_posted, RealStep);
    }
}
