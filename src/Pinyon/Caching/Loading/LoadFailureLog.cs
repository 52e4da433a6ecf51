using Microsoft.Extensions.Logging;
using Pinyon.Diagnostics;

namespace Pinyon.Loading;

/// <summary>
/// Logs the failures of one group's loader: the first one immediately, and later ones at most once per minute. Callers
/// receive only a failure's message, so this log is the only place that has the stack trace.
/// </summary>
internal sealed class LoadFailureLog(string group, ILogger logger, MonotonicTime time)
{
    private readonly OrderedLock _lock = new();
    private readonly LogThrottle _throttle = new();
    private long _count;

    /// <summary>Counts a failure, and logs it unless another one was logged within the last minute.</summary>
    /// <param name="reason">The message that the callers receive.</param>
    /// <param name="exception">The loader's exception, or null if the loader returned a failure.</param>
    public void Record(string reason, Exception? exception)
    {
        long count;
        using (_lock.Enter()) count = _throttle.TakeIncrease(++_count, time.Now);
        if (count > 0) NodeLog.LoaderFailed(logger, group, $"{reason.TrimEnd('.')}.", count, exception);
    }
}
