using System.Collections.Concurrent;

namespace Pinyon.Testing.InProcess;

/// <summary>
/// A synchronization context that runs asynchronous code deterministically on the calling thread, in virtual time.
/// </summary>
/// <remarks>
/// Ready continuations run in FIFO order. Only when none is ready does time advance to the next timer. The scheduler
/// has no randomness, so code whose own randomness comes from one seed is exactly reproducible.
/// </remarks>
internal sealed class VirtualTimeContext : PinyonContext
{
    private const string Advice = "Pass the cluster's TimeProvider to delays and timers. "
        + "Wrap code that needs real I/O or other threads in InRealTimeAsync.";

    private static readonly TimeSpan RealTimeStep = TimeSpan.FromMilliseconds(10);

    private readonly object _postSignal = new();
    private readonly ConcurrentQueue<(SendOrPostCallback Callback, object? State)> _ready = new();
    private readonly WriteCoalescer _turn = new();
    private readonly int _threadId = Environment.CurrentManagedThreadId;
    private volatile bool _usedOtherThread;
    private volatile bool _allowsOtherThreads;
    private int _realTimeWorkCount;

    private VirtualTimeContext()
    {
    }

    /// <summary>Whether the code of each instant is one turn of a thread, whose callers share frames.</summary>
    public bool HasTurns { get; set; }

    /// <summary>Runs <paramref name="main"/> to completion on the calling thread, and rethrows its exception.</summary>
    /// <param name="time">The virtual clock that all simulated code uses.</param>
    /// <param name="timeout">
    /// The maximum virtual time that <paramref name="main"/> may take before the run fails.
    /// </param>
    /// <param name="main">The asynchronous code to run.</param>
    /// <exception cref="InvalidOperationException">
    /// The code continued on another thread, deadlocked, or exceeded <paramref name="timeout"/>.
    /// </exception>
    public static void Run(ManualTimeProvider time, TimeSpan timeout, Func<Task> main)
    {
        SynchronizationContext? outer = Current;
        var context = new VirtualTimeContext();
        SetSynchronizationContext(context);
        try
        {
            context.RunToCompletion(main(), time, time.Elapsed + timeout);
        }
        finally
        {
            context._turn.Flush();
            SetSynchronizationContext(outer);
        }
    }

    /// <summary>
    /// Runs work that may use other threads or real I/O. Until the work completes, virtual time advances no faster than
    /// real time.
    /// </summary>
    public async Task InRealTimeAsync(Func<Task> work)
    {
        // Stop treating continuations from other threads as a test error. Do so for the rest of the test, because
        // background tasks that the work starts may continue after it has completed.
        _allowsOtherThreads = true;
        Interlocked.Increment(ref _realTimeWorkCount);
        try
        {
            await work();
        }
        finally
        {
            Interlocked.Decrement(ref _realTimeWorkCount);
        }
    }

    /// <inheritdoc/>
    public override void Post(SendOrPostCallback d, object? state)
    {
        bool isOtherThread = Environment.CurrentManagedThreadId != _threadId;
        if (isOtherThread && !_allowsOtherThreads) _usedOtherThread = true;
        _ready.Enqueue((d, state));
        if (!isOtherThread) return;
        lock (_postSignal) Monitor.Pulse(_postSignal);
    }

    /// <inheritdoc/>
    public override void Send(SendOrPostCallback d, object? state) => d(state);

    /// <inheritdoc/>
    public override SynchronizationContext CreateCopy() => this;

    private void RunToCompletion(Task main, ManualTimeProvider time, TimeSpan deadline)
    {
        while (!main.IsCompleted)
        {
            if (_ready.IsEmpty) _turn.Flush();
            if (HasTurns) _turn.Begin();
            if (_ready.TryDequeue(out (SendOrPostCallback Callback, object? State) next))
            {
                next.Callback(next.State);
            }
            else if (Volatile.Read(ref _realTimeWorkCount) > 0 && time.Elapsed <= deadline)
            {
                if (!WaitForPost()) time.Advance(RealTimeStep);
            }
            else if (time.Elapsed > deadline || !time.AdvanceToNext())
            {
                throw new InvalidOperationException(_usedOtherThread
                    ? $"The test is waiting for another thread, but virtual time runs on a single thread. {Advice}"
                    : $"The test is hung: it has not completed after {time.Elapsed} of virtual time. {Advice}");
            }
        }

        if (_usedOtherThread)
        {
            throw new InvalidOperationException(
                $"Code ran on another thread, so this test run is not reproducible. {Advice}");
        }

        main.GetAwaiter().GetResult();
    }

    private bool WaitForPost()
    {
        lock (_postSignal) return !_ready.IsEmpty || Monitor.Wait(_postSignal, RealTimeStep);
    }
}
