using Microsoft.Extensions.Time.Testing;
using Pinyon.Testing.InProcess;

namespace Pinyon.Tests.Primitives;

/// <summary>Tests the timestamps that are derived from the date of an application's clock.</summary>
public sealed class ApplicationClockTests
{
    private readonly ManualTimeProvider _time = new();

    [Theory]
    [InlineData(1)]
    [InlineData(-1)]
    public void A_jump_of_the_system_clock_does_not_count_as_elapsed_time(int days)
    {
        var system = new NodeTimeProvider(_time);
        var clock = new ApplicationClock(application: system, system);

        _time.Advance(TimeSpan.FromSeconds(2));
        system.ShiftWallClock(TimeSpan.FromDays(days));

        clock.GetTimestamp().ShouldBe(2000);
    }

    [Fact]
    public void A_clock_that_is_set_back_and_then_advanced_counts_only_the_advance()
    {
        var application = new NodeTimeProvider(_time);
        var clock = new ApplicationClock(application, _time);

        application.ShiftWallClock(TimeSpan.FromDays(-365));
        clock.GetTimestamp().ShouldBe(0);
        application.ShiftWallClock(TimeSpan.FromSeconds(3));
        clock.GetTimestamp().ShouldBe(3000);
    }

    [Fact]
    public async Task Entries_expire_immediately_when_the_clock_advances_by_years()
    {
        var time = new FakeTimeProvider();
        using var node = new PinyonNode(new() { Name = "a", MemoryBytes = 16 << 20, TimeProvider = time });
        CacheGroup group = node.GetGroup(PinyonNodeOptions.DefaultGroup);
        CancellationToken token = TestContext.Current.CancellationToken;
        await group.SetAsync("day", new CacheValue(new byte[1]) { TimeToLive = TimeSpan.FromDays(1) }, token);
        await group.SetAsync("forever", new CacheValue(new byte[1]), token);

        time.Advance(TimeSpan.FromDays(3650));

        (await group.GetAsync("day", token)).ShouldBeNull();
        (await group.GetAsync("forever", token)).ShouldNotBeNull();
    }
}
