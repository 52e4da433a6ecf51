namespace Pinyon.Cluster.Slots;

/// <summary>Keeps the calls of several senders together below a rate.</summary>
/// <param name="bytesPerSecond">The rate; 0 = there is no limit.</param>
/// <param name="time">The clock.</param>
internal sealed class Pace(long bytesPerSecond, TimeProvider time)
{
    /// <summary>How much of a pause the next calls may make up for: timers are late, and calls take time.</summary>
    private static readonly TimeSpan Burst = TimeSpan.FromMilliseconds(100);

    private readonly long _start = time.GetTimestamp();
    private readonly Lock _lock = new();
    private TimeSpan _paidAt;

    /// <summary>Waits for as long as bytes that were just sent take at this rate, after those of all others.</summary>
    public Task PayAsync(long bytes, CancellationToken cancellationToken)
    {
        if (bytesPerSecond == 0) return Task.CompletedTask;
        lock (_lock)
        {
            TimeSpan now = time.GetElapsedTime(_start);
            if (_paidAt < now - Burst) _paidAt = now - Burst;
            _paidAt += TimeSpan.FromSeconds((double)bytes / bytesPerSecond);
            return _paidAt > now ? Task.Delay(_paidAt - now, time, cancellationToken) : Task.CompletedTask;
        }
    }
}
