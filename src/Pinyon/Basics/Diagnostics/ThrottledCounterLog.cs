namespace Pinyon.Diagnostics;

/// <summary>
/// Logs the increases of a counter: the first one immediately, and later ones at most once per minute.
/// </summary>
/// <param name="log">Writes the log line. It receives the counter's increase since the previous line.</param>
internal sealed class ThrottledCounterLog(Action<long> log)
{
    private const long IntervalMilliseconds = 60_000;

    private long _loggedTotal;
    private long _loggedAt = -IntervalMilliseconds;

    /// <summary>
    /// Logs the counter's increase, unless there is none or a line was logged within the last minute. Not thread-safe.
    /// </summary>
    /// <param name="total">The counter's current value.</param>
    /// <param name="now">The current monotonic time, in milliseconds.</param>
    public void LogIfDue(long total, long now)
    {
        if (total <= _loggedTotal || now - _loggedAt < IntervalMilliseconds) return;
        log(total - _loggedTotal);
        _loggedTotal = total;
        _loggedAt = now;
    }
}
