using Microsoft.Extensions.Time.Testing;

namespace Pinyon.AspNetCore.Tests.Distributed;

/// <summary>A <see cref="StillClock"/> that cannot be advanced, for tests that create thousands of timers.</summary>
/// <remarks>
/// A <see cref="FakeTimeProvider"/> scans all of its timers whenever one is added, which takes quadratic time. Each
/// timer therefore gets its own clock.
/// </remarks>
internal sealed class FrozenClock : TimeProvider, IVirtualTime
{
    private readonly StillClock _time = new();

    public override long TimestampFrequency => _time.TimestampFrequency;

    public override DateTimeOffset GetUtcNow() => _time.GetUtcNow();

    public override long GetTimestamp() => _time.GetTimestamp();

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        new StillClock().CreateTimer(callback, state, dueTime, period);
}
