namespace Pinyon.Timing;

/// <summary>
/// Invokes a callback periodically on a dedicated thread, or with a timer if the clock is not the system clock.
/// </summary>
/// <remarks>
/// A timer wakes a thread-pool thread, which then spins while looking for more work. At ten ticks per second, that
/// spinning was most of an idle node's CPU time. A dedicated thread also continues to run when the application has
/// exhausted the thread pool.
/// </remarks>
internal sealed class Ticker : IAsyncDisposable
{
    // Never disposed, because the event's wait handle is never created.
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
