namespace Pinyon.Simulation.Tests;

/// <summary>The clock of a simulated process whose timers can run late, as on a machine without idle cores.</summary>
/// <param name="clock">The clock whose timers are punctual.</param>
internal sealed class StarvableTimeProvider(TimeProvider clock) : TimeProvider, IVirtualTime
{
    /// <summary>Returns how late the next timer callback runs. Null while the process is not starved.</summary>
    public Func<TimeSpan>? NextDelay { get; set; }

    public override long TimestampFrequency => clock.TimestampFrequency;

    public override DateTimeOffset GetUtcNow() => clock.GetUtcNow();

    public override long GetTimestamp() => clock.GetTimestamp();

    // Like a callback that waits in the thread pool, a late callback runs even if its timer is disposed meanwhile.
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        return clock.CreateTimer(_ => Fire(), state: null, dueTime, period);

        void Fire()
        {
            if (NextDelay is null) callback(state);
            else clock.CreateTimer(callback, state, NextDelay(), Timeout.InfiniteTimeSpan);
        }
    }
}
