using Microsoft.Extensions.Internal;
using Microsoft.Extensions.Time.Testing;

namespace Pinyon.AspNetCore.Tests.Distributed;

/// <summary>
/// A stopped clock, so that nothing expires or times out on a slow machine. Short delays still complete.
/// </summary>
internal sealed class StillClock()
    : FakeTimeProvider(new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero)), ISystemClock, IVirtualTime
{
    public DateTimeOffset UtcNow => GetUtcNow();

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        dueTime.TotalMilliseconds is > 0 and <= 100
            ? System.CreateTimer(callback, state, dueTime, period)
            : base.CreateTimer(callback, state, dueTime, period);
}
