using static Pinyon.Tests.GroupCluster;

namespace Pinyon.Tests;

/// <summary>Tests <see cref="CacheGroup.ChangeExpirationAsync"/>.</summary>
public sealed class ExpirationChangeTests
{
    private const int Never = -1;

    private static readonly CacheValue Value =
        new(new byte[1], timeToLive: TimeSpan.FromHours(10)) { TimeToIdle = TimeSpan.FromHours(5) };

    [Theory]
    [InlineData(2, null, 2, 5)]
    [InlineData(null, 3, 10, 3)]
    [InlineData(2, 3, 2, 3)]
    [InlineData(Never, null, null, 5)]
    [InlineData(null, Never, 10, null)]
    [InlineData(Never, Never, null, null)]
    public void Time_to_live_and_time_to_idle_can_be_changed_independently(
        int? live, int? idle, int? expectedLive, int? expectedIdle) => Run(
        options => options.ReplicaCount = 1,
        async cluster =>
        {
            CacheGroup group = cluster.GetRemoteGroup("k");
            await group.SetAsync("k", Value);

            var change = new ExpirationChange { TimeToLive = FromHours(live), TimeToIdle = FromHours(idle) };
            SetResult result = await group.ChangeExpirationAsync("k", change);
            cluster.Kill(cluster.GetOwner("k")); // The replica must have the change too.

            CacheEntryInfo info = (await group.TouchAsync("k")).ShouldNotBeNull();
            result.ShouldBe(new SetResult { IsStored = true, Version = info.Version });
            (ToHours(info.TimeToLive), ToHours(info.TimeToIdle)).ShouldBe((expectedLive, expectedIdle));
        });

    [Fact]
    public void An_invalid_or_inapplicable_change_leaves_the_entry_untouched() => Run(async cluster =>
    {
        CacheGroup group = cluster.GetRemoteGroup("k");
        var change = new ExpirationChange { TimeToIdle = TimeSpan.FromHours(1) };
        (await group.ChangeExpirationAsync("k", change)).ShouldBe(new SetResult { IsStored = false, Version = 0 });
        ulong version = (await group.TrySetAsync("k", Value, WriteCondition.Always)).Version;

        SetResult result = await group.ChangeExpirationAsync("k", change, WriteCondition.IfVersion(version - 1));

        result.ShouldBe(new SetResult { IsStored = false, Version = version });
        CancellationToken token = TestContext.Current.CancellationToken;
        ExpirationChange zero = change with { TimeToLive = TimeSpan.Zero };
        await Assert.ThrowsAsync<ArgumentException>(
            () => group.ChangeExpirationAsync("k", default, default, token).AsTask());
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(
            () => group.ChangeExpirationAsync("k", zero, default, token).AsTask());
        (await group.TouchAsync("k")).ShouldNotBeNull().Version.ShouldBe(version);
    });

    private static TimeSpan? FromHours(int? hours) => hours switch
    {
        null => null,
        Never => ExpirationChange.Never,
        _ => TimeSpan.FromHours(hours.Value),
    };

    private static int? ToHours(TimeSpan? time) => time is null ? null : (int)Math.Round(time.Value.TotalHours);
}
