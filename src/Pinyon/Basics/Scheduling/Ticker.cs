namespace Pinyon.Scheduling;

/// <summary>
/// A timer that invokes its callback on a dedicated thread. With a clock other than the system clock, as in tests, one
/// of that clock's timers is used instead.
/// </summary>
/// <remarks>
/// A dedicated thread uses less CPU than a system timer. A system timer wakes a thread-pool thread, which then spins
/// while looking for more work; at a few ticks per second, that spinning would be most of an idle node's CPU time. A
/// dedicated thread also continues to run when the application has exhausted the thread pool.
/// </remarks>
internal sealed class Ticker : ITimer
{
    private static readonly TimeSpan Never = Timeout.InfiniteTimeSpan;

    private readonly object _monitor = new();
    private readonly TaskCompletionSource _stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _scheduledAt;
    private TimeSpan _delay = Never;
    private TimeSpan _period = Never;
    private bool _isDisposed;

    private Ticker(string threadName, Action tick) =>
        new Thread(() => Run(tick)) { Name = threadName, IsBackground = true }.UnsafeStart();

    /// <summary>Creates a timer that does not tick until <see cref="ITimer.Change"/> is called.</summary>
    /// <param name="time">
    /// The clock. The system clock uses a dedicated thread; any other clock uses one of its timers.
    /// </param>
    /// <param name="threadName">The name of the dedicated thread.</param>
    /// <param name="tick">The callback, which must not throw.</param>
    public static ITimer Create(TimeProvider time, string threadName, Action tick) =>
        time == TimeProvider.System
            ? new Ticker(threadName, tick)
            : time.CreateTimer(_ => tick(), state: null, Never, Never);

    /// <summary>
    /// Starts invoking <paramref name="tick"/>, with a delay of <paramref name="interval"/> between two callbacks.
    /// Disposing the result stops the ticks and waits for a running callback to return.
    /// </summary>
    public static IAsyncDisposable Start(TimeProvider time, string threadName, TimeSpan interval, Action tick)
    {
        if (time != TimeProvider.System) return time.CreateTimer(_ => tick(), state: null, interval, interval);
        var ticker = new Ticker(threadName, tick);
        ticker.Change(interval, interval);
        return ticker;
    }

    /// <summary>Schedules the next tick. The period counts from the end of one callback to the next tick.</summary>
    public bool Change(TimeSpan dueTime, TimeSpan period)
    {
        lock (_monitor)
        {
            _scheduledAt = TimeProvider.System.GetTimestamp();
            _delay = dueTime;
            _period = period;
            Monitor.Pulse(_monitor);
            return !_isDisposed;
        }
    }

    public void Dispose()
    {
        lock (_monitor)
        {
            _isDisposed = true;
            Monitor.Pulse(_monitor);
        }
    }

    public ValueTask DisposeAsync()
    {
        Dispose();
        return new ValueTask(_stopped.Task);
    }

    private void Run(Action tick)
    {
        while (WaitUntilDue())
        {
            tick();
            lock (_monitor)
            {
                bool isRescheduled = _delay != Never;
                if (!isRescheduled) Change(_period, _period);
            }
        }

        _stopped.SetResult();
    }

    /// <summary>Blocks until the next tick is due. Returns false if the timer is disposed first.</summary>
    private bool WaitUntilDue()
    {
        lock (_monitor)
        {
            while (!_isDisposed && GetRemainingMilliseconds() is not 0 and var remaining)
            {
                Monitor.Wait(_monitor, remaining);
            }

            _delay = Never;
            return !_isDisposed;
        }
    }

    private int GetRemainingMilliseconds()
    {
        if (_delay == Never) return Timeout.Infinite;
        TimeSpan remaining = _delay - TimeProvider.System.GetElapsedTime(_scheduledAt);
        return Math.Max(0, (int)Math.Ceiling(remaining.TotalMilliseconds));
    }
}
