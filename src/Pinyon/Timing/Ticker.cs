namespace Pinyon.Timing;

/// <summary>
/// Invokes a callback periodically on a dedicated thread. With a clock other than the system clock, as in tests, a
/// timer is used instead.
/// </summary>
/// <remarks>
/// A dedicated thread uses less CPU than a timer. A timer wakes a thread-pool thread, which then spins while looking
/// for more work; at ten ticks per second, that spinning would be most of an idle node's CPU time. A dedicated thread
/// also continues to run when the application has exhausted the thread pool.
/// </remarks>
internal sealed class Ticker : IAsyncDisposable
{
    // Signals the thread to stop. The event needs no disposal, because it allocates an operating system handle only if
    // its WaitHandle property is read, which this class never does.
    private readonly ManualResetEventSlim _stop = new(initialState: false, spinCount: 0);
    private readonly TaskCompletionSource _stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private Ticker(TimeSpan interval, Action tick) =>
        new Thread(() => Run(interval, tick)) { Name = "pinyon maintenance", IsBackground = true }.UnsafeStart();

    /// <summary>
    /// Starts invoking <paramref name="tick"/> periodically. Disposing the result stops the ticks and waits for a
    /// running callback to return.
    /// </summary>
    /// <param name="time">
    /// The clock. The system clock uses a dedicated thread; any other clock uses one of its timers.
    /// </param>
    /// <param name="interval">The delay between two callbacks.</param>
    /// <param name="tick">The callback, which must not throw.</param>
    public static IAsyncDisposable Start(TimeProvider time, TimeSpan interval, Action tick) =>
        time == TimeProvider.System
            ? new Ticker(interval, tick)
            : time.CreateTimer(_ => tick(), state: null, interval, interval);

    public ValueTask DisposeAsync()
    {
        _stop.Set();
        return new ValueTask(_stopped.Task);
    }

    private void Run(TimeSpan interval, Action tick)
    {
        while (!_stop.Wait(interval)) tick();
        _stopped.SetResult();
    }
}
