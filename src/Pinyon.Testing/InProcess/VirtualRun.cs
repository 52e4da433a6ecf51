using System.Collections.Concurrent;

namespace Pinyon.Testing.InProcess;

/// <summary>Runs asynchronous code on the calling thread alone, in virtual time.</summary>
/// <remarks>
/// All ready work runs first, in the order in which it became ready. Only when all of it waits does time advance, to
/// the next timer. Nothing is random, so code that takes its randomness from one seed repeats exactly.
/// </remarks>
internal sealed class VirtualRun : SynchronizationContext
{
    private const string Advice = "Give delays and timers the cluster's TimeProvider. "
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

    /// <summary>Runs <paramref name="main"/> to its end and rethrows its exception.</summary>
    /// <param name="time">The clock of everything that runs.</param>
    /// <param name="limit">How far that clock may go; not ending before that is an error.</param>
    /// <param name="main">What to run.</param>
    /// <exception cref="InvalidOperationException">Code continued on other threads, or can never end.</exception>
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

    /// <summary>Runs work that may use other threads. Until it ends, time passes no faster than real time.</summary>
    public async Task InRealTimeAsync(Func<Task> work)
    {
        _mayStray = true;   // for good: what the work starts may outlive it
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
                    ? $"Something waits for another thread: under virtual time everything runs on one. {Advice}"
                    : $"Something waits for ever: it is {time.Elapsed}, and the run has not ended. {Advice}");
            }
        }

        if (_hasStrayed)
        {
            throw new InvalidOperationException(
                $"Something ran on another thread, so this run will not repeat itself. {Advice}");
        }

        main.GetAwaiter().GetResult();
    }

    private bool WaitForPost()
    {
        lock (_posted) return !_ready.IsEmpty || Monitor.Wait(_posted, RealStep);
    }
}
