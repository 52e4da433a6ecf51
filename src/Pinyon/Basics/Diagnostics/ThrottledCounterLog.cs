namespace Pinyon.Diagnostics;

/// <summary>
/// Logs the increases of a counter: the first one immediately, and later ones at most once per minute.
/// </summary>
/// <param name="log">Writes the log line. It receives the counter's increase since the previous line.</param>
internal sealed class ThrottledCounterLog(Action<long> log)
{
    private readonly LogThrottle _throttle = new();

    /// <summary>
    /// Logs the counter's increase, unless there is none or a line was logged within the last minute. Not thread-safe.
    /// </summary>
    /// <inheritdoc cref="LogThrottle.TakeIncrease" path="/param"/>
    public void LogIfDue(long total, long now)
    {
        if (_throttle.TakeIncrease(total, now) is > 0 and var increase) log(increase);
    }
}

/// <summary>
/// Decides when the increase of a counter is logged. A caller that guards it with a lock logs after releasing the lock.
/// </summary>
internal sealed class LogThrottle
{
    private const long IntervalMilliseconds = 60_000;

    private long _loggedTotal;
    private long _loggedAt = -IntervalMilliseconds;

    /// <summary>Returns the increase to log now, or 0 if there is none or the last one is under a minute old.</summary>
    /// <param name="total">The counter's current value.</param>
    /// <param name="now">The current monotonic time, in milliseconds.</param>
    public long TakeIncrease(long total, long now)
    {
        long increase = total - _loggedTotal;
        if (increase <= 0 || now - _loggedAt < IntervalMilliseconds) return 0;
        _loggedTotal = total;
        _loggedAt = now;
        return increase;
    }
}
