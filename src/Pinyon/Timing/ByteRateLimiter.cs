namespace Pinyon.Timing;

/// <summary>
/// Limits the combined throughput of several senders to a number of bytes per second. Each sender reports its bytes and
/// then waits. This class is thread-safe.
/// </summary>
/// <param name="bytesPerSecond">The maximum rate, or 0 for no limit.</param>
/// <param name="time">The time provider for measuring and waiting.</param>
internal sealed class ByteRateLimiter(long bytesPerSecond, TimeProvider time)
{
    /// <summary>
    /// The maximum idle time that is credited to later sends. The credit compensates for late timers and for the
    /// duration of the calls themselves.
    /// </summary>
    private static readonly TimeSpan MaxBurst = TimeSpan.FromMilliseconds(100);

    private readonly long _start = time.GetTimestamp();
    private readonly Lock _lock = new();
    private TimeSpan _nextFreeAt;

    /// <summary>
    /// Charges <paramref name="bytes"/> against the rate limit, and waits until the rate allows for them and for all
    /// bytes charged earlier.
    /// </summary>
    public Task ThrottleAsync(long bytes, CancellationToken cancellationToken)
    {
        if (bytesPerSecond == 0) return Task.CompletedTask;
        lock (_lock)
        {
            TimeSpan now = time.GetElapsedTime(_start);
            if (_nextFreeAt < now - MaxBurst) _nextFreeAt = now - MaxBurst;
            _nextFreeAt += TimeSpan.FromSeconds((double)bytes / bytesPerSecond);
            return _nextFreeAt > now ? Task.Delay(_nextFreeAt - now, time, cancellationToken) : Task.CompletedTask;
        }
    }
}
