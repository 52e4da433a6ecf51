using System.Diagnostics.CodeAnalysis;

namespace Pinyon.Primitives;

/// <summary>
/// Limits the combined throughput of several senders to a number of bytes per second. Each sender reports its bytes and
/// then waits. This class is thread-safe.
/// </summary>
/// <param name="bytesPerSecond">The maximum rate, or 0 for no limit.</param>
/// <param name="time">The time provider for measuring and waiting.</param>
internal sealed class ByteRateLimiter(long bytesPerSecond, TimeProvider time)
{
    /// <summary>
    /// The maximum unused time that senders may make up for by sending faster than the rate limit. Without this
    /// allowance, late timers and the duration of the sends themselves would keep the actual rate below the limit.
    /// </summary>
    private static readonly TimeSpan MaxBurst = TimeSpan.FromMilliseconds(100);

    private readonly long _start = time.GetTimestamp();
    private readonly OrderedLock _lock = new();
    private TimeSpan _nextFreeAt;

    /// <summary>The longest time for which a sender has been told to wait.</summary>
    public TimeSpan LongestDelay { get; private set; }

    /// <summary>
    /// Counts <paramref name="bytes"/> against the rate limit, and waits until enough time has passed to send those
    /// bytes and all previously counted bytes at the permitted rate.
    /// </summary>
    [SuppressMessage("Usage", "MA0100", Justification = OrderedLock.TaskOutlivesLock)]
    public Task ThrottleAsync(long bytes, CancellationToken cancellationToken)
    {
        if (bytesPerSecond == 0) return Task.CompletedTask;
        using (_lock.Enter())
        {
            TimeSpan now = time.GetElapsedTime(_start);
            if (_nextFreeAt < now - MaxBurst) _nextFreeAt = now - MaxBurst;
            _nextFreeAt += TimeSpan.FromSeconds((double)bytes / bytesPerSecond);
            TimeSpan delay = _nextFreeAt - now;
            if (delay > LongestDelay) LongestDelay = delay;
            return delay > TimeSpan.Zero ? Task.Delay(delay, time, cancellationToken) : Task.CompletedTask;
        }
    }
}
