namespace Pinyon.Observation;

/// <summary>
/// Logs the increases of a counter: the first one immediately, and later ones at most once per minute.
/// </summary>
/// <param name="log">Writes the log line. It receives the counter's increase since the previous line.</param>
internal sealed class MinuteLog(Action<long> log)
{
    private const long Minute = 60_000;

    private long _logged;
    private long _loggedAt = -Minute;

    /// <summary>
    /// Logs the counter's increase, unless there is none or a line was logged within the last minute. Not thread-safe.
    /// </summary>
    /// <param name="total">The counter's current value.</param>
    /// <param name="now">The current monotonic time, in milliseconds.</param>
    public void Look(long total, long now)
    {
        if (total <= _logged || now - _loggedAt < Minute) return;
        log(total - _logged);
        _logged = total;
        _loggedAt = now;
    }
}
