namespace Pinyon.Cli.Warm;

/// <summary>
/// Spaces the starts of requests. Each sign of overload doubles the interval, and each success shortens it, so the
/// pace settles near what the origin bears.
/// </summary>
/// <param name="minInterval">The interval at the highest rate that the user allows, or zero.</param>
/// <param name="time">The clock.</param>
internal sealed class WarmPacer(TimeSpan minInterval, TimeProvider time)
{
    private const double Recovery = 0.95;

    private static readonly TimeSpan FirstBackoff = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();
    private readonly long _startedAt = time.GetTimestamp();
    private TimeSpan _backoff;

    // These times count from the start of the command.
    private TimeSpan _nextTurn;
    private TimeSpan _failingSince = TimeSpan.MaxValue;

    /// <summary>How long all requests have been failing, or zero if the latest one has succeeded.</summary>
    public TimeSpan FailingFor
    {
        get
        {
            lock (_lock) return _failingSince == TimeSpan.MaxValue ? TimeSpan.Zero : Now - _failingSince;
        }
    }

    private TimeSpan Now => time.GetElapsedTime(_startedAt);

    /// <summary>Waits until the next request may start.</summary>
    public Task WaitAsync(CancellationToken cancellationToken)
    {
        TimeSpan wait;
        lock (_lock)
        {
            TimeSpan now = Now;
            wait = _nextTurn > now ? _nextTurn - now : TimeSpan.Zero;
            _nextTurn = now + wait + (_backoff > minInterval ? _backoff : minInterval);
        }

        return Task.Delay(wait, time, cancellationToken);
    }

    public void RecordSuccess()
    {
        lock (_lock)
        {
            _backoff *= Recovery;
            _failingSince = TimeSpan.MaxValue;
        }
    }

    /// <summary>Records a failure, and slows down if it shows that the origin or the cluster is overloaded.</summary>
    public void RecordFailure(bool isOverload)
    {
        lock (_lock)
        {
            if (_failingSince == TimeSpan.MaxValue) _failingSince = Now;
            if (!isOverload) return;
            _backoff = TimeSpan.FromTicks(Math.Clamp(2 * _backoff.Ticks, FirstBackoff.Ticks, MaxBackoff.Ticks));
        }
    }
}
