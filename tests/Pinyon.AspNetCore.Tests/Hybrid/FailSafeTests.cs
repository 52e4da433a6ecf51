using Microsoft.Extensions.Caching.Hybrid;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>
/// Tests the features known from FusionCache (fail-safe, timeouts, eager refresh), which Pinyon coordinates across the
/// cluster.
/// </summary>
public sealed class FailSafeTests
{
    private const string Key = Trio.Key;

    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    [Fact]
    public void A_failing_factory_yields_the_stale_value_and_is_throttled_on_all_instances() => Run(async trio =>
    {
        await trio.PassAsync(10);

        foreach (PinyonHybridCache cache in trio.All) (await trio.GetAsync(cache, null)).ShouldBe("last");

        trio.Loads.ShouldBe(1);
        await trio.PassAsync(29);
        (await trio.GetAsync(trio.B, "new")).ShouldBe("last");
        await trio.PassAsync(1);
        (await trio.GetAsync(trio.B, "new")).ShouldBe("new");
    });

    [Fact]
    public void Serving_a_stale_value_does_not_extend_its_maximum_duration() => Run(async trio =>
    {
        for (; trio.Seconds < 100; await trio.PassAsync(5)) (await trio.GetAsync(trio.A, null)).ShouldBe("last");

        await Assert.ThrowsAsync<IOException>(() => trio.GetAsync(trio.A, null));
    });

    [Fact]
    public void A_stale_value_keeps_its_own_tags_when_it_is_served_again() => Run(async trio =>
    {
        await trio.PassAsync(10);
        await trio.GetAsync(trio.A, null);

        await trio.B.RemoveByTagAsync("own");

        await trio.ShouldAllHaveAsync(null);
    });

    [Theory]
    [MemberData(nameof(Trio.Invalidations), MemberType = typeof(Trio))]
    public void Expiring_an_entry_keeps_its_stale_value_but_removing_it_does_not(string how) => Run(async trio =>
    {
        bool isKept = how.StartsWith("expire", StringComparison.Ordinal);
        await trio.WarmAsync("last");

        await Trio.InvalidateAsync(trio.B, how);

        await trio.ShouldAllHaveAsync(null);
        (await trio.A.TryGetAsync<string>(Key, new PinyonEntryOptions { AllowStaleOnReadOnly = true }))
            .Found.ShouldBe(isKept);
        (await Record.ExceptionAsync(() => trio.GetAsync(trio.A, null)) is null).ShouldBe(isKept);
    });

    [Fact]
    public void A_stale_value_removed_during_a_wait_for_the_load_lease_is_not_restored() => Run(async trio =>
    {
        await trio.PassAsync(10);
        Task both = Task.WhenAll(trio.GetAsync(trio.A, null, 1), trio.GetAsync(trio.B, null, 1));
        await trio.PassAsync(0.1);

        await trio.Owner.RemoveAsync(Key);

        await both;
        await trio.ShouldAllHaveAsync(null);
    });

    [Theory]
    [InlineData(true, "new")]
    [InlineData(false, null)]
    public void A_soft_timeout_returns_the_stale_value_and_the_load_continues_if_allowed(bool goesOn, string? later) =>
        Run(async trio =>
        {
            var soft = new PinyonEntryOptions
            {
                FactorySoftTimeout = Second,
                AllowTimedOutFactoryBackgroundCompletion = goesOn,
            };
            await trio.PassAsync(10);

            (await Task.WhenAll(trio.All.Select(at => trio.GetAsync(at, "new", 3, soft))))
                .ShouldAllBe(it => it == "last");

            trio.Seconds.ShouldBe(11, tolerance: 0.01);
            await trio.PassAsync(2.1);
            await trio.ShouldAllHaveAsync(later);
        });

    [Fact]
    public void A_load_past_its_soft_timeout_delays_no_later_caller() => Run(async trio =>
    {
        var soft = new PinyonEntryOptions { FactorySoftTimeout = Second };
        await trio.PassAsync(10);

        for (int i = 0; i < 3; i++) (await trio.GetAsync(trio.A, "new", 8, soft)).ShouldBe("last");

        trio.Seconds.ShouldBe(11, tolerance: 0.01);
    });

    [Fact]
    public void A_stale_L1_only_value_reloads_at_once_if_the_L2_entry_is_unreadable() => Run(async trio =>
    {
        await trio.B.SetAsync(Key, 17);
        await trio.A.SetAsync(Key, "private", new() { Flags = HybridCacheEntryFlags.DisableDistributedCache });
        await trio.PassAsync(10);
        trio.Cluster.Delay(trio.Nodes[1], Second / 100);

        (await trio.GetAsync(trio.A, "new")).ShouldBe("new");

        trio.Seconds.ShouldBeLessThan(11);
    });

    [Fact]
    public void A_stale_L1_only_value_is_not_written_to_L2_when_the_factory_fails() => Run(async trio =>
    {
        await trio.B.SetAsync(Key, 17);
        await trio.A.SetAsync(Key, "private", new() { Flags = HybridCacheEntryFlags.DisableDistributedCache });
        await trio.PassAsync(10);

        (await trio.GetAsync(trio.A, null)).ShouldBe("private");

        (await trio.Owner.TryGetAsync<string>(Key)).Found.ShouldBeFalse();
    });

    [Fact]
    public void A_waiter_that_skips_L2_reads_does_not_restore_an_overwritten_stale_value() => Run(async trio =>
    {
        await trio.WarmAsync("last");
        await trio.PassAsync(10);
        Task first = trio.GetAsync(trio.B, null, 1);
        await trio.PassAsync(0.1);
        var unread = new HybridCacheEntryOptions { Flags = HybridCacheEntryFlags.DisableDistributedCacheRead };
        Task second = trio.GetAsync(trio.A, null, 1, unread);
        await trio.PassAsync(0.1);

        await trio.Owner.SetAsync(Key, "newer");

        await Task.WhenAll(first, second);
        await trio.ShouldAllHaveAsync("newer");
    });

    [Fact]
    public void A_removed_value_does_not_reappear_when_the_owner_is_unreachable() => Run(async trio =>
    {
        var guest = await trio.Cluster.AddClientAsync(add => add.AddHybridCache());
        var anyAge = new PinyonEntryOptions { AllowStaleOnReadOnly = true };
        (await guest.Get<PinyonHybridCache>().TryGetAsync<string>(Key, anyAge)).Found.ShouldBeTrue();
        await trio.A.RemoveAsync(Key);

        trio.Cluster.Partition(guest);

        (await guest.Get<PinyonHybridCache>().TryGetAsync<string>(Key, anyAge)).Found.ShouldBeFalse();
    });

    [Fact]
    public void A_hard_timeout_without_a_stale_value_throws_while_the_load_continues() => Trio.Run(async trio =>
    {
        var options = new PinyonEntryOptions { FactorySoftTimeout = Second, FactoryHardTimeout = 2 * Second };

        await Assert.ThrowsAsync<TimeoutException>(() => trio.GetAsync(trio.A, "new", 3, options));

        trio.Seconds.ShouldBe(2, tolerance: 0.01);
        await trio.PassAsync(1.1);
        await trio.ShouldAllHaveAsync("new");
    });

    [Fact]
    public void An_eager_refresh_on_all_instances_loads_once_and_delays_no_caller() => Trio.Run(async trio =>
    {
        var eager = new PinyonEntryOptions { Expiration = 10 * Second, EagerRefreshThreshold = 0.5 };
        await trio.WarmAsync("old", eager);
        await trio.PassAsync(5);

        foreach (PinyonHybridCache cache in trio.All) (await trio.GetAsync(cache, "new", 1, eager)).ShouldBe("old");

        await trio.PassAsync(1.1);
        await trio.ShouldAllHaveAsync("new");
        trio.Loads.ShouldBe(2);
    });

    [Fact]
    public void A_factory_on_another_instance_gets_the_ETag_and_can_keep_the_value() => Run(async trio =>
    {
        List<(string?, DateTimeOffset?)> seen = [];
        foreach (PinyonHybridCache cache in trio.All)
        {
            (await cache.GetOrCreateAsync("page", (context, _) =>
            {
                seen.Add((context.ETag, context.LastModified));
                if (context.HasStaleValue) return ValueTask.FromResult(context.NotModified<string>());
                (context.ETag, context.LastModified) = ("v1", DateTimeOffset.UnixEpoch);
                return ValueTask.FromResult("body");
            })).ShouldBe("body");
            await trio.PassAsync(10);
        }

        seen.ShouldBe([(null, null), ("v1", DateTimeOffset.UnixEpoch), ("v1", DateTimeOffset.UnixEpoch)]);
    });

    /// <summary>dotnet/extensions#6434.</summary>
    [Theory]
    [InlineData(0, null)]
    [InlineData(2, "value")]
    public void The_factory_can_set_the_expiration_of_its_entry(int seconds, string? cached) => Trio.Run(async trio =>
    {
        await trio.A.GetOrCreateAsync(Key, seconds, static (life, context, _) =>
        {
            context.Expiration = life * Second;
            return ValueTask.FromResult("value");
        });

        await trio.ShouldAllHaveAsync(cached);
        await trio.PassAsync(2);
        await trio.ShouldAllHaveAsync(null);
    });

    [Fact]
    public void The_longest_matching_prefix_sets_the_expiration_and_jitter_spreads_it() => Trio.Run(
        async trio =>
        {
            List<double> lives = [];
            for (int i = 0; i < 50; i++)
            {
                await trio.A.SetAsync($"ab{i}", i);
                lives.Add(
                    (await trio.Nodes[0].GetGroup("hybrid").GetAsync($"ab{i}"))!.Value.TimeToLive!.Value / Second);
            }

            lives.ShouldAllBe(life => life >= 20 && life <= 30);
            lives.Distinct().Count().ShouldBeGreaterThan(25);
        },
        options =>
        {
            options.DefaultEntryOptions = new() { JitterMaxDuration = 10 * Second };
            options.EntryOptionsByPrefix["a"] = new() { Expiration = Second };
            options.EntryOptionsByPrefix["ab"] = new() { Expiration = 20 * Second };
        });

    private static void Run(Func<Trio, Task> test) => Trio.Run(
        async trio =>
        {
            await trio.Owner.SetAsync(Key, "last", tags: ["tree", "own"]);
            await test(trio);
        },
        options => options.DefaultEntryOptions = new()
        {
            Expiration = 10 * Second,
            IsFailSafeEnabled = true,
            FailSafeMaxDuration = 100 * Second,
        });
}
