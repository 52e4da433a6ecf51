namespace Pinyon.Load.Callers;

/// <summary>The fixed schedule on which one caller sends its requests in an open-loop run.</summary>
/// <remarks>
/// If a request is delayed by the previous response, its latency counts from its scheduled time. A server stall
/// therefore shows in every request that it delays, which avoids coordinated omission. A late timer does not count as
/// server latency.
/// </remarks>
/// <param name="time">The clock.</param>
/// <param name="interval">The time between two requests.</param>
/// <param name="initialDelay">The delay before the first request.</param>
internal sealed class RequestSchedule(TimeProvider time, TimeSpan interval, TimeSpan initialDelay)
{
    private readonly long _start = time.GetTimestamp();
    private long _sent;

    /// <summary>Waits until the next request is due.</summary>
    /// <returns>The timestamp from which the request's latency is measured.</returns>
    public async ValueTask<long> NextAsync(CancellationToken cancellationToken)
    {
        TimeSpan due = initialDelay + (interval * _sent++);
        TimeSpan remaining = due - time.GetElapsedTime(_start);
        if (remaining <= TimeSpan.Zero) return _start + (long)(due.TotalSeconds * time.TimestampFrequency);

        await Task.Delay(remaining, time, cancellationToken);
        return time.GetTimestamp();
    }
}
