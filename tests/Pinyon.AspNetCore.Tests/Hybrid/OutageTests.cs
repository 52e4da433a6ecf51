using Microsoft.AspNetCore.OutputCaching;
using Pinyon.Reports;
using Pinyon.Testing;
using Pinyon.TestKit;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Tests the HybridCache and the output cache of a client that loses its servers.</summary>
public sealed class OutageTests
{
    private static readonly PinyonEntryOptions FailSafe = new()
    {
        IsFailSafeEnabled = true,
        Expiration = TimeSpan.FromSeconds(10),
        LocalCacheExpiration = TimeSpan.FromSeconds(10),
    };

    [Theory]
    [MemberData(nameof(Trio.Invalidations), MemberType = typeof(Trio))]
    [InlineData("set")]
    public void A_failed_removal_applies_locally_and_is_replayed(string how) => Run(
        async (trio, client, cache) =>
        {
            await trio.WarmAsync("old");
            trio.Cluster.Partition(client);

            await Assert.ThrowsAsync<CacheException>(async () =>
                await (how is "set" ? cache.SetAsync(Trio.Key, "new") : Trio.InvalidateAsync(cache, how)));

            client.Node.FindProblem(HealthProblem.PendingRemovals).ShouldNotBeNull();
            (await trio.GetAsync(cache, "new")).ShouldBe("new");
            for (Task healing = trio.Cluster.HealAsync(); !healing.IsCompleted; await trio.PassAsync(0.01))
            {
                (await cache.TryGetAsync<string>(Trio.Key)).Value.ShouldNotBe("old");
            }

            await trio.ShouldAllHaveAsync(null);
            client.Node.FindProblem(HealthProblem.PendingRemovals).ShouldBeNull();
        },
        stalenessSeconds: 60);

    [Theory]
    [InlineData("key")]
    [InlineData("tag")]
    [InlineData("set")]
    public void The_old_value_is_removed_even_if_the_request_was_aborted(string how) => Run(async (trio, _, cache) =>
    {
        await trio.WarmAsync("old");
        var aborted = new CancellationToken(canceled: true);

        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await (how switch
        {
            "key" => cache.RemoveAsync(Trio.Key, aborted),
            "tag" => cache.RemoveByTagAsync("tree", aborted),
            _ => cache.SetAsync(Trio.Key, "new", cancellationToken: aborted),
        }));

        await trio.PassAsync(0.1);
        await trio.ShouldAllHaveAsync(null);
    });

    [Fact]
    public void A_removal_whose_caller_stops_waiting_is_replayed() => Run(async (trio, client, cache) =>
    {
        await trio.WarmAsync("old");
        await DisconnectAsync(trio, client, seconds: 5);
        using var timeout = new CancellationTokenSource(TimeSpan.FromMilliseconds(100), trio.Cluster.Time);

        await Assert.ThrowsAnyAsync<OperationCanceledException>(
            () => cache.RemoveAsync(Trio.Key, timeout.Token).AsTask());

        await trio.Cluster.HealAsync();
        await trio.ShouldAllHaveAsync(null);
    });

    [Theory]
    [InlineData(200, true)]
    [InlineData(4_000, false)]
    [Trait("Tier", "integration")]
    public void All_keys_of_a_failed_batch_are_replayed_and_too_many_clear_the_group(int count, bool retainsOthers) =>
        Run(async (trio, client, cache) =>
        {
            await trio.WarmAsync("old");
            await trio.A.SetAsync("unrelated", 1);
            await DisconnectAsync(trio, client, seconds: 20);
            IEnumerable<string> keys = Enumerable.Range(0, count).Select(i => $"{i,1000}").Append(Trio.Key);

            await Assert.ThrowsAsync<CacheException>(() => cache.RemoveAsync(keys).AsTask());

            await trio.Cluster.HealAsync();
            await trio.ShouldAllHaveAsync(null);
            (await trio.A.TryGetAsync<int>("unrelated")).Found.ShouldBe(retainsOthers);
        });

    [Fact]
    public void A_disconnected_client_serves_each_value_for_five_seconds() => Run(async (trio, client, cache) =>
    {
        await trio.WarmAsync("old");
        await DisconnectAsync(trio, client, seconds: 4);

        (await trio.GetAsync(cache, "first")).ShouldBe("old");
        await trio.PassAsync(2);
        (await trio.GetAsync(cache, "second")).ShouldBe("second");
        await trio.PassAsync(4.9);
        (await trio.GetAsync(cache, "third")).ShouldBe("second");
        await trio.PassAsync(0.1);
        (await trio.GetAsync(cache, "fourth")).ShouldBe("fourth");
    });

    [Fact]
    public void A_value_from_an_outage_is_not_served_after_the_outage() => Run(
        async (trio, client, cache) =>
        {
            await DisconnectAsync(trio, client, seconds: 20);
            await trio.GetAsync(cache, "old");
            await trio.A.SetAsync(Trio.Key, "new");

            await trio.Cluster.HealAsync();

            await trio.ShouldAllHaveAsync("new");
        },
        stalenessSeconds: 60);

    [Theory]
    [InlineData(true, 0)]
    [InlineData(false, 60)]
    public void No_stale_value_is_served_with_a_staleness_of_zero_or_with_a_server(bool losesAll, int staleness) => Run(
        async (trio, client, cache) =>
        {
            await trio.WarmAsync("old");
            foreach (VirtualNode server in trio.Nodes.Take(losesAll ? 3 : 1)) trio.Cluster.Partition(client, server);
            await trio.A.RemoveAsync(Trio.Key);

            for (int i = 0; i < 3; i++) (await trio.GetAsync(cache, $"{i}")).ShouldBe($"{i}");
        },
        staleness);

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Fail_safe_uses_L1_in_an_outage(int loads) => Run(async (trio, client, cache) =>
    {
        await trio.WarmAsync("old", FailSafe);
        for (; trio.Loads < loads; await trio.PassAsync(1)) await trio.GetAsync(cache, "old", options: FailSafe);
        await DisconnectAsync(trio, client, seconds: 20);

        for (int i = 0; i < 3; i++) (await trio.GetAsync(cache, value: null, options: FailSafe)).ShouldBe("old");

        trio.Count(HybridCacheEventKind.FactoryFailed).ShouldBe(1);
    });

    [Theory]
    [InlineData("remove")]
    [InlineData("tag")]
    [InlineData("clear")]
    public void An_outage_does_not_bring_back_a_removed_value(string how) => Run(async (trio, client, cache) =>
    {
        await trio.WarmAsync("old", FailSafe);
        await Trio.InvalidateAsync(trio.A, how);
        await DisconnectAsync(trio, client, seconds: 4);

        await Assert.ThrowsAsync<IOException>(() => trio.GetAsync(cache, value: null, options: FailSafe));
    });

    [Fact]
    public void A_failed_eviction_of_pages_is_replayed() => Run(async (trio, client, _) =>
    {
        var pages = client.Get<IOutputCacheStore>();
        await pages.SetAsync("page", [1], ["tree"], TimeSpan.FromHours(1), default);
        await DisconnectAsync(trio, client, seconds: 20);

        await Assert.ThrowsAsync<CacheException>(() => pages.EvictByTagAsync("tree", default).AsTask());

        (await pages.GetAsync("page", default)).ShouldBeNull();
        await trio.Cluster.HealAsync();
        (await trio.Nodes[0].Get<IOutputCacheStore>().GetAsync("page", default)).ShouldBeNull();
    });

    private static Task DisconnectAsync(Trio trio, VirtualNode client, int seconds)
    {
        trio.Cluster.Partition(client);
        return trio.PassAsync(seconds);
    }

    private static void Run(Func<Trio, VirtualNode, PinyonHybridCache, Task> test, int? stalenessSeconds = null) =>
        Trio.Run(
            async trio =>
            {
                VirtualNode client = await trio.Cluster.AddClientAsync();
                await test(trio, client, client.Get<PinyonHybridCache>());
            },
            options =>
            {
                if (stalenessSeconds is { } seconds) options.MaxOutageStaleness = TimeSpan.FromSeconds(seconds);
            },
            pinyon => pinyon.AddOutputCache());
}
