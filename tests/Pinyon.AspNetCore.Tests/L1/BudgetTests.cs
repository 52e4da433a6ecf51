using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.Analysis;
using Pinyon.AspNetCore.L1;
using Pinyon.AspNetCore.Tests.Analysis;
using Pinyon.AspNetCore.Tests.Hosting;
using Pinyon.AspNetCore.Tests.Hybrid;
using Pinyon.Testing;
using Pinyon.TestKit;

namespace Pinyon.AspNetCore.Tests.L1;

/// <summary>Tests how typed groups share the memory of L1, and what a full L1 admits.</summary>
[Collection(typeof(RunsAlone))]
public sealed class BudgetTests(ITestOutputHelper output)
{
    /// <summary>A little more than the estimated memory of one <see cref="Row"/> in L1.</summary>
    private const int EntryBytes = 340;

    [Theory]
    [InlineData(1, 1)]
    [InlineData(20, 1)]
    [InlineData(20, 20)]
    public void Steady_reads_of_remote_keys_that_fit_make_no_round_trip(int groups, int usedGroups)
    {
        int keys = Tier.Size(usual: 4000, full: 50_000);
        Run(groups, keys * EntryBytes, async cluster =>
        {
            VirtualNode client = await cluster.AddClientAsync();
            int[] ids = [.. Enumerable.Range(0, keys / usedGroups)];
            for (int group = 0; group < usedGroups; group++) await LoadAsync(cluster, client, group, ids);

            for (int pass = 0; pass < 6; pass++)
            {
                await cluster.PassAsync(4);
                for (int group = 0; group < usedGroups; group++) (await ReadAsync(client, group, ids)).ShouldBe(0);
            }

            (await cluster.AnalyzeAsync()).Findings.ShouldBeEmpty();
        });
    }

    [Fact]
    public void A_busy_group_takes_the_memory_of_an_idle_one() => Run(groups: 2, 1000 * EntryBytes, async cluster =>
    {
        VirtualNode client = await cluster.AddClientAsync();
        int[] ids = [.. Enumerable.Range(0, 900)];
        await LoadAsync(cluster, client, group: 0, ids);
        (await ReadAsync(client, group: 0, ids)).ShouldBe(0);
        await LoadAsync(cluster, client, group: 1, ids);

        for (int pass = 0; pass < 20; pass++) await ReadAsync(client, group: 1, ids);

        (await ReadAsync(client, group: 1, ids)).ShouldBe(0);
        GetBudget(client).Bytes.ShouldBeInRange(900 * EntryBytes, 1000 * EntryBytes);
    });

    [Fact]
    public void A_scan_of_a_full_L1_gets_no_grants_and_evicts_nothing() => Run(1, 100 * EntryBytes, async cluster =>
    {
        VirtualNode client = await cluster.AddClientAsync();
        int[] ids = [.. Enumerable.Range(0, 1000)];
        await Rows(cluster.Nodes[0], group: 0).GetManyAsync(ids);
        await ReadAsync(client, group: 0, ids[..200]);
        int held = GetBudget(client).Count;
        long granted = CountGrants(cluster);

        await ReadAsync(client, group: 0, ids[200..600]);
        await Rows(client, group: 0).GetManyAsync(ids[600..]);

        CountGrants(cluster).ShouldBe(granted);
        (await ReadAsync(client, group: 0, ids[..held])).ShouldBe(0);
    });

    [Fact]
    public void A_batch_gets_a_copy_of_only_the_key_that_is_read_again() => Run(1, 100 * EntryBytes, async cluster =>
    {
        VirtualNode client = await cluster.AddClientAsync();
        int[] ids = [.. Enumerable.Range(0, 210)];
        await Rows(cluster.Nodes[0], group: 0).GetManyAsync(ids);
        await ReadAsync(client, group: 0, ids[..200]);

        await Rows(client, group: 0).GetManyAsync([.. ids[200..], 199, 199]);

        (await ReadAsync(client, group: 0, [199])).ShouldBe(0);
        (await ReadAsync(client, group: 0, [200])).ShouldBe(1);
    });

    [Theory]
    [InlineData(0.7)]
    [InlineData(0.9)]
    [InlineData(1.1)]
    public void The_hit_ratio_under_Zipf_is_that_of_SIEVE_without_admission(double exponent) => Run(1, 0, cluster =>
    {
        const int Capacity = 500;
        int[] trace = CreateZipfTrace(exponent, keys: 20_000, reads: 100_000);
        var budget = new L1Budget(long.MaxValue, Capacity);
        using var l1 = new L1Cache<int>(cluster.Nodes[0].GetGroup("0").Api, budget);

        double actual = (double)trace.Count(key =>
        {
            if (l1.FindHit(L1Key.Of(key), out _) is not null) return true;
            if (l1.Admits(key, $"{key}")) l1.Put(key, new CurrentEntry());
            return false;
        }) / trace.Length;

        double sieve = GetHitRatioOfSieve(trace, Capacity);
        output.WriteLine($"Exponent {exponent}: {actual:P1} hits, and {sieve:P1} with SIEVE");
        actual.ShouldBeGreaterThan(sieve - 0.005);
        return Task.CompletedTask;
    });

    [Fact]
    public void The_analysis_names_the_setting_of_a_budget_that_is_too_small() => Run(1, 20_000, async cluster =>
    {
        VirtualNode client = await cluster.AddClientAsync();
        await ReadAsync(client, group: 0, new Random(1).GetItems([.. Enumerable.Range(0, 200)], 2000));

        AnalysisFinding finding = (await cluster.AnalyzeAsync()).Findings.ShouldHaveSingleItem();

        (finding.Code, finding.Group).ShouldBe(("local_memory", "0"));
        finding.NextStep.ShouldContain(nameof(PinyonOptions.MaxTypedLocalBytes));
    });

    [Fact]
    public void The_analysis_names_the_setting_if_owners_cannot_track_the_copies() => VirtualCluster.Run(
        nodes: 1,
        pinyon => AddGroups(pinyon.Configure(options => options.MemoryBytes = 4 << 20), count: 1),
        async cluster =>
        {
            await LoadAsync(cluster, await cluster.AddClientAsync(), group: 0, [.. Enumerable.Range(0, 9000)]);

            AnalysisFinding finding = (await cluster.AnalyzeAsync()).Findings.ShouldHaveSingleItem();

            finding.Code.ShouldBe("tracking_memory");
            finding.NextStep.ShouldContain(nameof(PinyonOptions.MemoryBytes));
        });

    [Fact]
    public void The_estimated_size_is_close_to_the_heap() => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon.AddGroup("texts", (int id, CancellationToken _) => Task.FromResult<string?>(null)),
        async cluster =>
        {
            var texts = cluster.Nodes[0].Get<ITypedGroup<int, string>>();
            int[] ids = [.. Enumerable.Range(100_000, 20_000)];
            foreach (int id in ids) await texts.SetAsync(id, new string('x', 84));
            await texts.GetAsync(ids[0]);
            long before = GC.GetTotalMemory(forceFullCollection: true);

            foreach (int id in ids) await texts.GetAsync(id);

            double heap = (double)(GC.GetTotalMemory(forceFullCollection: true) - before) / ids.Length;
            double estimate = (double)GetBudget(cluster.Nodes[0]).Bytes / ids.Length;
            output.WriteLine($"An entry with a value of 190 bytes takes {heap:F0}, and counts {estimate:F0}");
            heap.ShouldBe(estimate, tolerance: estimate / 8);
        });

    [Fact]
    public void A_string_key_counts_as_text_and_as_bytes() => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon.AddGroup("texts", (string id, CancellationToken _) => Task.FromResult<string?>("x")),
        async cluster =>
        {
            var texts = cluster.Nodes[0].Get<ITypedGroup<string, string>>();

            for (int i = 0; i < 2; i++) await texts.GetAsync(new string('k', 2_000));

            GetBudget(cluster.Nodes[0]).Bytes.ShouldBeInRange(6_000, 6_500);
        });

    [Fact]
    public void An_expired_page_is_freed_without_another_read() => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon.AddOutputCache(),
        async cluster =>
        {
            const int Length = 1 << 20;
            var store = cluster.Nodes[0].Get<IOutputCacheStore>();
            await store.SetAsync("page", new byte[Length], tags: null, TimeSpan.FromSeconds(5), default);
            await store.GetAsync("page", default);
            await cluster.PassAsync(1);
            long held = GC.GetTotalMemory(forceFullCollection: true);

            await cluster.PassAsync(10);

            GC.GetTotalMemory(forceFullCollection: true).ShouldBeLessThan(held - (Length / 2));
        });

    [Fact]
    public void A_full_HybridCache_keeps_a_written_object_and_a_read_one_from_its_second_read() => Trio.Run(
        async trio =>
        {
            await trio.B.SetAsync("read", "value");
            for (int i = 0; i < 4; i++) await trio.A.SetAsync($"{i}", "value");

            for (int i = 0; i < 3; i++) await trio.A.TryGetAsync<string>("read");
            trio.Count(HybridCacheEventKind.LocalHit).ShouldBe(1);

            var onlyL1 = new HybridCacheEntryOptions { Flags = HybridCacheEntryFlags.DisableDistributedCache };
            for (int i = 0; i < 100; i++)
            {
                await trio.A.SetAsync($"written {i}", "value", onlyL1);
                (await trio.A.TryGetAsync<string>($"written {i}", onlyL1)).Found.ShouldBeTrue();
            }
        },
        options => options.MaxLocalEntries = 4);

    [Fact]
    public void The_budget_is_read_from_the_configuration()
    {
        using var app = new Application(pinyon => AddGroups(pinyon, count: 1), "Pinyon:MaxTypedLocalBytes=4KB");

        var budget = app.Services.GetRequiredKeyedService<L1Budget>("");

        (budget.Fits(1024), budget.Fits(1025)).ShouldBe((true, false));
    }

    private static L1Budget GetBudget(VirtualNode node) => node.Services.GetRequiredKeyedService<L1Budget>("");

    private static ITypedGroup<int, Row> Rows(VirtualNode node, int group) =>
        node.Services.GetRequiredKeyedService<ITypedGroup<int, Row>>($"{group}");

    private static long CountGrants(VirtualCluster cluster) =>
        cluster.Nodes.Sum(node => node.GetGroup("0").Statistics.NearCache.Granted);

    private static async Task LoadAsync(VirtualCluster cluster, VirtualNode reader, int group, int[] ids)
    {
        foreach (int[] batch in ids.Chunk(500))
        {
            await Rows(reader, group).SetManyAsync(batch.ToDictionary(id => id, id => new Row(id)));
            await cluster.PassAsync(0.1);
            await Rows(reader, group).GetManyAsync(batch);
        }
    }

    /// <summary>Returns the number of reads that L1 has not served.</summary>
    private static async Task<long> ReadAsync(VirtualNode client, int group, int[] ids)
    {
        ITypedGroup<int, Row> rows = Rows(client, group);
        StripedCounter hits = client.GetGroup($"{group}").Api.L2.Counters.L1Hits;
        long before = hits.Value;
        foreach (int id in ids) Assert.Equal(id, (await rows.GetAsync(id))?.Id);
        return ids.Length - (hits.Value - before);
    }

    private static int[] CreateZipfTrace(double exponent, int keys, int reads)
    {
        var random = new Random(1);
        double total = 0;
        double[] sums = [.. Enumerable.Range(1, keys).Select(rank => total += Math.Pow(rank, -exponent))];
        return [.. Enumerable.Range(0, reads).Select(_ => ~Array.BinarySearch(sums, random.NextDouble() * total))];
    }

    // Zhang et al., NSDI 2024.
    private static double GetHitRatioOfSieve(int[] trace, int capacity)
    {
        Dictionary<int, bool> isVisited = [];
        List<int> order = [];
        int hand = 0;
        int hits = 0;
        foreach (int key in trace)
        {
            bool isHit = isVisited.ContainsKey(key);
            isVisited[key] = isHit;
            if (isHit)
            {
                hits++;
                continue;
            }

            if (order.Count == capacity)
            {
                for (; isVisited[order[hand]]; hand = (hand + 1) % capacity) isVisited[order[hand]] = false;
                isVisited.Remove(order[hand]);
                order.RemoveAt(hand);
                hand %= order.Count;
            }

            order.Add(key);
        }

        return (double)hits / trace.Length;
    }

    private static void AddGroups(PinyonBuilder pinyon, int count)
    {
        for (int group = 0; group < count; group++)
        {
            pinyon.AddGroup($"{group}", (int id, CancellationToken _) => Task.FromResult(new Row(id)));
        }
    }

    private static void Run(int groups, long budget, Func<VirtualCluster, Task> test) => VirtualCluster.Run(
        nodes: 1,
        pinyon => AddGroups(
            pinyon.Configure(options => (options.MemoryBytes, options.MaxTypedLocalBytes) = (256 << 20, budget)),
            groups),
        test);

    private sealed record Row(int Id);

    private sealed class CurrentEntry : L1Entry
    {
        public override long Size => 1;

        public override long HitUntil => long.MaxValue;

        public override bool IsCurrent(long nodeTime, long now) => true;
    }
}
