namespace Pinyon.Versions;

/// <summary>Calls a method at an interval; in real time, on a thread of its own.</summary>
/// <remarks>
/// A timer wakes a thread of the pool, which then spins for more work. Ten times a second, that was most of the CPU of
/// an idle node. This thread also goes on while an application has blocked its pool.
/// </remarks>
internal sealed class Ticker : IAsyncDisposable
{
    // Never disposed: it has no wait handle.
    private readonly ManualResetEventSlim _stop = new(initialState: false, spinCount: 0);
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private Ticker(TimeSpan interval, Action tick) =>
        new Thread(() => Run(interval, tick)) { Name = "pinyon upkeep", IsBackground = true }.UnsafeStart();

    /// <summary>Begins to tick. Disposing the result waits for a tick that is under way.</summary>
    /// <param name="time">Any other clock than the system's ticks with one of its timers.</param>
    /// <param name="interval">The pause between two ticks.</param>
    /// <param name="tick">Must not throw.</param>
    public static IAsyncDisposable Start(TimeProvider time, TimeSpan interval, Action tick) =>
        time == TimeProvider.System
            ? new Ticker(interval, tick)
            : time.CreateTimer(_ => tick(), state: null, interval, interval);

    public ValueTask DisposeAsync()
    {
        _stop.Set();
        return new ValueTask(_ended.Task);
    }

    private void Run(TimeSpan interval, Action tick)
    {
        while (!_stop.Wait(interval)) tick();
        _ended.SetResult();
    }
}
