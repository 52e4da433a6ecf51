namespace Pinyon.Etcd;

/// <summary>
/// Computes retry delays with exponential backoff. The delay starts at 100 ms and doubles after each failure, up to 2
/// seconds.
/// </summary>
/// <remarks>
/// Each delay has ±25% jitter, so that members that failed at the same time do not retry at the same time.
/// </remarks>
/// <param name="seed">The seed for the jitter. It should differ between members.</param>
internal sealed class Backoff(int seed)
{
    private static readonly TimeSpan MinDelay = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan MaxDelay = TimeSpan.FromSeconds(2);

    private readonly Random _random = new(seed);
    private TimeSpan _nextDelay = MinDelay;

    /// <summary>
    /// Whether the current failure is the first of a series, that is, no retry delay has been requested since the last
    /// <see cref="Reset"/>.
    /// </summary>
    public bool IsFirstFailure => _nextDelay == MinDelay;

    public void Reset() => _nextDelay = MinDelay;

    public TimeSpan NextDelay()
    {
        TimeSpan delay = _nextDelay * (0.75 + (_random.NextDouble() / 2));
        _nextDelay = _nextDelay * 2 < MaxDelay ? _nextDelay * 2 : MaxDelay;
        return delay;
    }
}
