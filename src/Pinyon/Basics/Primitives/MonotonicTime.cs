namespace Pinyon.Primitives;

/// <summary>
/// A monotonic clock that counts milliseconds since this node started. Expiration times and leases are measured on this
/// clock.
/// </summary>
internal sealed class MonotonicTime(TimeProvider time)
{
    private readonly long _start = time.GetTimestamp();
    private readonly double _ticksPerTimestamp = (double)TimeSpan.TicksPerSecond / time.TimestampFrequency;

    /// <summary>The time since this clock was created, in the ticks of <see cref="TimeSpan"/>.</summary>
    public long ElapsedTicks =>
        double.ConvertToIntegerNative<long>((time.GetTimestamp() - _start) * _ticksPerTimestamp);

    /// <summary>
    /// The current time in milliseconds. The value starts at 1, so that 0 can mean "never", and is unaffected by
    /// changes to the wall clock.
    /// </summary>
    public long Now => (ElapsedTicks / TimeSpan.TicksPerMillisecond) + 1;

    /// <summary>The value of <see cref="Now"/> before it is rounded down to whole milliseconds.</summary>
    public TimeSpan PreciseNow => time.GetElapsedTime(_start) + TimeSpan.FromMilliseconds(1);

    /// <summary>
    /// Waits until <see cref="Now"/> has reached <paramref name="dueTime"/>, even if a timer fires early.
    /// </summary>
    public async Task DelayUntilAsync(long dueTime, CancellationToken cancellationToken)
    {
        for (long now = Now; now < dueTime; now = Now)
        {
            await Task.Delay(TimeSpan.FromMilliseconds(dueTime - now), time, cancellationToken);
        }
    }
}
