using Pinyon.Testing.InProcess;

namespace Pinyon.Tests.Primitives;

/// <summary>Tests the conversion between Unix time and the clock by which entries expire.</summary>
public sealed class UnixClockTests
{
    private static readonly TimeSpan Step = TimeSpan.FromMicroseconds(100);

    [Theory]
    [InlineData(0, 0)]
    [InlineData(1, 0)]
    [InlineData(6, 0)]
    [InlineData(6, 3)]
    [InlineData(6, 5)]
    [InlineData(9, 0)]
    public void Unix_time_never_lags_the_wall_clock_when_the_clocks_tick_out_of_phase(
        int stepsBeforeStart, int stepsBeforeFirstUse)
    {
        var time = new ManualTimeProvider();
        time.Advance(stepsBeforeStart * Step);
        var clock = new UnixClock(new MonotonicTime(time), time);
        time.Advance(stepsBeforeFirstUse * Step);
        long offset = clock.GetOffset(clock.EntryTime);

        // Run for long enough to include further comparisons with the wall clock.
        for (; time.Elapsed < TimeSpan.FromSeconds(3); time.Advance(Step))
        {
            clock.GetOffset(clock.EntryTime).ShouldBe(offset);
            long lead = clock.EntryTime + offset - time.GetUtcNow().ToUnixTimeMilliseconds();
            lead.ShouldBeInRange(0, stepsBeforeStart == 0 ? 0 : 1);
        }
    }
}
