using Microsoft.Extensions.Logging;
using Pinyon.Diagnostics;

namespace Pinyon.Loading;

/// <summary>
/// Logs the failures of one group's loader: the first one immediately, and later ones at most once per minute. Callers
/// receive only a failure's message, so this log is the only place that has the stack trace.
/// </summary>
internal sealed class LoadFailureLog
{
    private readonly Lock _lock = new();
    private readonly MonotonicTime _time;
    private readonly ThrottledCounterLog _log;
    private long _count;
    private string _reason = "";
    private Exception? _exception;

    public LoadFailureLog(string group, ILogger logger, MonotonicTime time)
    {
        _time = time;
        _log = new ThrottledCounterLog(
            count => NodeLog.LoaderFailed(logger, group, $"{_reason.TrimEnd('.')}.", count, _exception));
    }

    /// <summary>Counts a failure, and logs it unless another one was logged within the last minute.</summary>
    /// <param name="reason">The message that the callers receive.</param>
    /// <param name="exception">The loader's exception, or null if the loader returned a failure.</param>
    public void Record(string reason, Exception? exception)
    {
        lock (_lock)
        {
            _reason = reason;
            _exception = exception;
            _log.LogIfDue(++_count, _time.Now);
            _exception = null;
        }
    }
}
