using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.Analysis;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Analysis;

public sealed class AnalysisTests
{
    private static readonly CacheValue Value = new(new byte[100]);

    [Theory]
    [InlineData(MissCause.NoRecord)]
    [InlineData(MissCause.Expired)]
    [InlineData(MissCause.Evicted)]
    [InlineData(MissCause.Deleted)]
    [InlineData(MissCause.Invalidated)]
    public void EveryNodeExplainsWhyAndWhenAKeyWasRemoved(MissCause cause) => Run(3, LimitEntries, async cluster =>
    {
        CacheGroup group = cluster.Nodes[0].GetGroup();
        await cluster.PassAsync(100);
        var value = Value with { Tags = ["t"], TimeToLive = TimeSpan.FromSeconds(cause is MissCause.Expired ? 1 : 99) };
        if (cause is not MissCause.NoRecord) await group.SetAsync("key", value);
        if (cause is MissCause.Deleted) await group.RemoveAsync("key");
        if (cause is MissCause.Invalidated) await group.RemoveByTagAsync("t");
        for (int i = 0; cause is MissCause.Evicted && i < 300; i++) await group.SetAsync($"other{i}", Value);
        await cluster.PassAsync(30);

        foreach (VirtualNode node in cluster.Nodes)
        {
            KeyExplanation key = await node.GetGroup().ExplainAsync("key");
            key.MissCause.ShouldBe(cause);
            key.MissingFor!.Value.TotalSeconds.ShouldBe(cause is MissCause.NoRecord ? 130 : 30, tolerance: 3);
            await node.GetGroup().GetAsync("key");
        }

        MissCounts misses = (await cluster.AnalyzeAsync()).Traffic.Misses;
        long[] counts = [misses.NoRecord, misses.Expired, misses.Evicted, misses.Deleted, misses.Invalidated];
        (counts[(int)cause], counts.Sum()).ShouldBe((3, 3));
    });

    [Fact]
    public void Explain_shows_the_type_and_size_and_tags_of_a_cached_key() => Run(3, _ => { }, async cluster =>
    {
        await cluster.Nodes[0].GetGroup().SetAsync("key", Value with { Tags = ["a", "b"] });

        foreach (VirtualNode node in cluster.Nodes)
        {
            KeyExplanation key = await node.GetGroup().ExplainAsync("key");
            (key.Type, key.Length, key.MissCause, string.Concat(key.Tags)).ShouldBe(("string", 100, null, "ab"));
        }
    });

    [Fact]
    public void An_expired_negative_entry_does_not_count_as_an_expiration_miss() => Run(1, LoadNothing, async cluster =>
    {
        await cluster.Nodes[0].GetGroup().GetAsync("key");
        (await cluster.Nodes[0].GetGroup().ExplainAsync("key")).IsCachedAsNotFound.ShouldBeTrue();
        await cluster.PassAsync(10);
        await cluster.Nodes[0].GetGroup().GetAsync("key");

        TrafficSummary traffic = (await cluster.AnalyzeAsync()).Traffic;

        (traffic.Reads, traffic.Misses.NoRecord, traffic.Loads).ShouldBe((2, 2, 2));
    });

    [Fact]
    public void Only_hits_that_spare_a_factory_count_as_avoided_loads() => RunHybrid(async cluster =>
    {
        VirtualNode node = cluster.Nodes[0];
        await node.Hybrid().GetOrCreateAsync("page", _ => ValueTask.FromResult(1));
        await node.GetGroup("sessions").SetAsync("session", Value);
        await cluster.PassAsync(180);

        await node.Hybrid().GetOrCreateAsync("page", _ => ValueTask.FromResult(2));
        for (int i = 0; i < 200; i++) await node.GetGroup("sessions").GetAsync("session");

        TrafficSummary traffic = (await cluster.AnalyzeAsync()).Traffic;
        (traffic.Hits, traffic.AvoidedLoads).ShouldBe((201, 1));
    });

    [Fact]
    public void Every_hit_in_a_group_with_a_loader_counts_as_an_avoided_load() => Run(1, LoadNothing, async cluster =>
    {
        await cluster.Nodes[0].GetGroup().SetAsync("key", Value);
        await cluster.Nodes[0].GetGroup().GetAsync("key");

        (await cluster.AnalyzeAsync()).Traffic.AvoidedLoads.ShouldBe(1);
    });

    [Fact]
    public void Members_and_clients_report_the_same_reads_including_L1_hits() => RunHybrid(async cluster =>
    {
        await cluster.AddClientAsync();
        await cluster.AddClientAsync();
        for (int i = 0; i < 500; i++) await cluster.Nodes[i % 5].Hybrid().GetOrCreateAsync($"page:{i / 50}", LoadAsync);

        foreach (VirtualNode node in cluster.Nodes)
        {
            AnalysisReport report = await node.AnalyzeAsync();
            (report.Members, report.DotnetClients, report.Traffic.Estimated).ShouldBe((3, 2, false));
            PatternAnalysis row = report.Row("page:*");
            (row.Entries, row.Traffic.Reads, row.Traffic.Hits, row.Traffic.Loads).ShouldBe((10, 500, 490, 10));
            (row.LoadMs, row.Traffic.SavedLoadMs).ShouldBe((40, 490 * 40));
            report.LoadLatency!.P50Ms.ShouldBe(40, tolerance: 4);
        }

        // The load time is remembered for as long as the pattern is read.
        for (int i = 0; i < 20; i++)
        {
            await cluster.PassAsync(10);
            for (int id = 0; id < 10; id++) await cluster.Nodes[0].Hybrid().GetOrCreateAsync($"page:{id}", LoadAsync);
        }

        PatternAnalysis later = (await cluster.AnalyzeAsync()).Row("page:*");
        (later.Traffic.Loads, later.LoadMs).ShouldBe((0, 40));

        async ValueTask<int> LoadAsync(CancellationToken token)
        {
            await cluster.PassAsync(0.04);
            return 1;
        }
    });

    [Theory]
    [InlineData(HybridCacheEntryFlags.None, 1)]
    [InlineData(HybridCacheEntryFlags.DisableDistributedCache, 3)]
    public void Each_caller_that_waits_for_a_load_counts_as_one_miss(HybridCacheEntryFlags flags, int loads) =>
        RunHybrid(async cluster =>
        {
            var options = new HybridCacheEntryOptions { Flags = flags };
            await Task.WhenAll(cluster.Nodes.Concat(cluster.Nodes)
                .Select(node => node.Hybrid().GetOrCreateAsync("key", LoadAsync, options).AsTask()));

            TrafficSummary traffic = (await cluster.AnalyzeAsync()).Traffic;

            (traffic.Reads, traffic.Hits, traffic.Loads).ShouldBe((6, 0, loads));

            async ValueTask<int> LoadAsync(CancellationToken token)
            {
                await cluster.PassAsync(0.1);
                return 1;
            }
        });

    [Fact]
    public void A_missed_key_is_listed_as_absent_until_it_is_stored() => Run(1, _ => { }, async cluster =>
    {
        for (int i = 0; i < 100; i++)
        {
            await cluster.Nodes[0].GetGroup().GetAsync("key");
            await cluster.PassAsync(0.1);
        }

        (await cluster.AnalyzeAsync()).Groups[0].MissedKeys[0].AbsentSeconds.ShouldBeGreaterThan(0);
        await cluster.Nodes[0].GetGroup().SetAsync("key", Value);
        (await cluster.AnalyzeAsync()).Groups[0].MissedKeys[0].AbsentSeconds.ShouldBe(0);
    });

    [Fact]
    public void Frozen_members_and_clients_are_reported_as_missing() => RunHybrid(async cluster =>
    {
        cluster.Freeze(await cluster.AddClientAsync());
        cluster.Freeze(cluster.Nodes[2]);

        AnalysisReport report = await cluster.AnalyzeAsync();

        (report.Members, report.MissingMembers.Single(), report.MissingDotnetClients).ShouldBe((2, "node3", 1));
    });

    [Fact]
    public void Reading_an_entry_kept_only_for_fail_safe_is_an_expiration_miss() => RunHybrid(async cluster =>
    {
        var options = new PinyonEntryOptions { Expiration = TimeSpan.FromSeconds(1), IsFailSafeEnabled = true };
        for (int i = 0; i < 12; i++)
        {
            await cluster.Nodes[i / 4].Hybrid().GetOrCreateAsync("key", _ => new ValueTask<int>(1), options);
            await cluster.PassAsync(0.6);
        }

        TrafficSummary traffic = (await cluster.AnalyzeAsync()).Traffic;

        (traffic.Reads, traffic.Hits, traffic.Misses.Expired).ShouldBe((12, 6, 5));
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void Sampled_read_counts_stay_accurate_when_the_history_is_full() =>
        Run(1, UseFourMegabytes, async cluster =>
        {
            CacheGroup group = cluster.Nodes[0].GetGroup();
            for (int i = 0; i < 20_000; i++)
            {
                await group.SetAsync($"old:{i}", Value);
                await group.RemoveAsync($"old:{i}");
            }

            await group.SetManyAsync([new("a:1", Value), new("b:1", Value)]);
            for (int i = 0; i < 20_000; i++)
            {
                foreach (string key in new[] { "a:1", "a:1", "a:1", "b:1", $"old:{i}", $"old:-{i}" })
                {
                    await group.GetAsync(key);
                }

                if (i % 250 == 0) await cluster.PassAsync(0.1);
            }

            AnalysisReport report = await cluster.AnalyzeAsync();

            report.Traffic.Estimated.ShouldBeTrue();
            report.Traffic.Reads.ShouldBeInRange(119_000, 121_000);
            report.Row("b:*").Traffic.Hits.ShouldBeInRange(19_000, 21_000);
            report.Traffic.Misses.Deleted.ShouldBeInRange(16_000, 24_000);
        });

    [Fact]
    [Trait("Tier", "integration")]
    public void Explain_says_how_far_back_a_full_removal_history_reaches() => Run(1, UseFourMegabytes, async cluster =>
    {
        CacheGroup group = cluster.Nodes[0].GetGroup();
        for (int i = 0; i < 20_000; i++)
        {
            await group.SetAsync($"key:{i}", Value);
            await group.RemoveAsync($"key:{i}");
            if (i % 100 == 0) await cluster.PassAsync(1);
        }

        // The table of all keys has 2,560 records.
        (await group.ExplainAsync("never")).MissingFor!.Value.TotalSeconds.ShouldBeInRange(12, 45);
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void A_large_store_is_estimated_at_once_and_scanned_in_the_background() => Run(1, _ => { }, async cluster =>
    {
        CacheGroup group = cluster.Nodes[0].GetGroup();
        await group.SetAsync("huge:1", new CacheValue(new byte[1_000_000]));
        for (int i = 0; i < 40_000; i++)
        {
            await group.SetManyAsync([new($"read:{i}", new(new byte[1])), new($"unread:{i}", new(new byte[1]))]);
            if (i % 4 > 0) await group.GetAsync($"read:{i}");
        }

        AnalysisReport first = await cluster.AnalyzeAsync();
        await cluster.PassAsync(1);
        AnalysisReport second = await cluster.AnalyzeAsync();

        first.Groups[0].ScannedPercent.ShouldBeInRange(20, 30);
        first.Row("read:*").Entries.ShouldBeInRange(38_000, 42_000);
        (second.Groups[0].ScannedPercent, second.Groups[0].MemoryEstimated).ShouldBe((100, true));
        second.Groups[0].LargestKeys[0].Key.ShouldBe("huge:1");
        second.Row("huge:*").Bytes.ShouldBeInRange(1_000_000, 1_000_100);
        second.Row("read:*").NeverReadRatio!.Value.ShouldBe(0.25, tolerance: 0.05);
        second.Row("unread:*").NeverReadRatio!.Value.ShouldBe(1, tolerance: 0.05);
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void A_full_store_is_scanned_again_after_its_keys_are_replaced() =>
        Run(1, LimitToManyEntries, async cluster =>
        {
            foreach (string name in new[] { "old", "new" })
            {
                for (int i = 0; i < 40_000; i++) await cluster.Nodes[0].GetGroup().SetAsync($"{name}:{i}", Value);

                (await cluster.AnalyzeAsync()).Groups[0].Patterns[0].Pattern.ShouldBe($"{name}:*");
                await cluster.PassAsync(5);
            }
        });

    [Fact]
    public void A_hidden_group_is_excluded_from_the_totals() =>
        Run(1, options => AddGroups(options, 2), async cluster =>
        {
            await cluster.Nodes[0].GetGroup("g0").GetAsync("mine:1");
            await cluster.Nodes[0].GetGroup("g1").GetAsync("secret:1");

            AnalysisReport report =
                await cluster.Nodes[0].Node.Api.Reports.AnalyzeAsync(name => name == "g0", seesNodes: false, default);

            (report.Groups.Single().Name, report.Traffic.Reads).ShouldBe(("g0", 1));
        });

    [Fact]
    [Trait("Tier", "integration")]
    public void Many_groups_with_long_binary_keys_fit_into_one_report() =>
        Run(2, all => AddGroups(all, 38), async cluster =>
        {
            var random = new Random(1);
            for (int i = 0; i < 38 * 100; i++)
            {
                CacheGroup group = cluster.Nodes[0].GetGroup($"g{i % 38}");
                string key = $"{random.GetString("abcdef", 30)}:{new string('\u0001', 200)}";
                await group.GetAsync(key);
                await group.GetAsync(key);
                await group.SetAsync(key, Value);
            }

            AnalysisReport report = await cluster.AnalyzeAsync();

            (report.Members, report.Groups.Count, report.Traffic.Reads).ShouldBe((2, 38, 38 * 200));
        });

    private static void AddGroups(PinyonOptions options, int count)
    {
        for (int i = 0; i < count; i++) options.AddGroup($"g{i}");
    }

    private static void UseFourMegabytes(PinyonOptions options) => options.MemoryBytes = 4 << 20;

    private static void LoadNothing(PinyonOptions options) =>
        options.GetOrAddGroup("default").Loader = (_, _, _) => new(LoadResult.NotFound);

    private static void LimitToManyEntries(PinyonOptions options)
    {
        LimitEntries(options);
        options.GetOrAddGroup("default").MaxEntries = 30_000;
    }

    private static void LimitEntries(PinyonOptions options)
    {
        options.GetOrAddGroup("default").MaxEntries = 4;
        options.GetOrAddGroup("default").Eviction = EvictionPolicyKind.Lru;
    }

    private static void Run(int nodes, Action<PinyonOptions> configure, Func<VirtualCluster, Task> test) =>
        VirtualCluster.Run(nodes, pinyon => pinyon.Configure(configure), test);

    private static void RunHybrid(Func<VirtualCluster, Task> test) =>
        VirtualCluster.Run(3, pinyon => pinyon.AddHybridCache().AddGroup("sessions"), test);
}
