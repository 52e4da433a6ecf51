using Pinyon.FrontEnds;
using Pinyon.Ordering;
using Pinyon.Reports;
using Pinyon.Store;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Loading;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.NearCaching;

/// <summary>Tests the copies that node 1 keeps of the keys of node 0 that it reads again.</summary>
public sealed class RepeatedReadTests
{
    private static readonly CacheValue Written = new("written"u8.ToArray());

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("get", 100)]
    [InlineData("batch", 100)]
    [InlineData("pipeline", 100)]
    [InlineData("shared frame", 100)]
    [InlineData("stream", 100)]
    [InlineData("get", 100_000)]
    [InlineData("stream", 100_000)]
    public void The_second_read_of_a_key_gets_a_copy_on_every_route(string route, int valueBytes) =>
        new ReadThroughCluster { ValueBytes = valueBytes, MemoryBytes = 64 << 20 }.Run(async cluster =>
        {
            CacheKey[] keys = cluster.KeysOf(0, count: 3);
            await ReadAsync(cluster.On(0), keys);
            ((VirtualTimeContext)SynchronizationContext.Current!).HasTurns = route is "shared frame";

            await ReadAsync(cluster.On(1), keys, route);
            cluster.On(1).Statistics.NearCache.Entries.ShouldBe(0);
            await ReadAsync(cluster.On(1), keys, route);
            cluster.On(1).Statistics.NearCache.Entries.ShouldBe(3);

            (await cluster.CountHopsAsync(() => ReadAsync(cluster.On(1), keys, route))).ShouldBe(0);
            await cluster.On(2).SetAsync(keys[0], Written, Cancellation);
            CacheEntry? entry = await cluster.On(1).GetAsync(keys[0], Cancellation);
            entry.ShouldNotBeNull().Bytes.ToArray().ShouldBe(Written.Bytes.ToArray());
        });

    [Theory]
    [InlineData("default", true)]
    [InlineData("off", false)]
    [InlineData("explicit read rate", false)]
    [InlineData("explicit read rate, but on", true)]
    [InlineData("no loader", false)]
    [InlineData("no loader, but on", true)]
    [InlineData("no near cache", false)]
    [InlineData("single owner", false)]
    [InlineData("short timeout", false)]
    [InlineData("previous protocol", false)]
    public void A_member_asks_for_copies_by_default_only_in_a_group_with_a_loader(string setup, bool asks) =>
        new ReadThroughCluster
        {
            RequestTimeout = TimeSpan.FromSeconds(setup is "short timeout" ? 1 : 3),
            HasPreviousProtocol = setup is "previous protocol",
            Configure = (group, _) =>
            {
                if (setup is "off") group.NearCacheRepeatedReads = false;
                if (setup.EndsWith("but on", StringComparison.Ordinal)) group.NearCacheRepeatedReads = true;
                if (setup.StartsWith("explicit", StringComparison.Ordinal)) group.NearCacheMinReadsPerSecond = 100;
                if (setup.StartsWith("no loader", StringComparison.Ordinal)) group.Loader = null;
                if (setup is "no near cache") group.EnableNearCache = false;
                if (setup is "single owner") group.Placement = GroupPlacement.SingleOwner;
            },
        }.Run(async cluster =>
        {
            await cluster.On(0).SetAsync("key", Written, Cancellation);
            int reader = cluster.On(0).GetOwner("key").Name == "node1" ? 2 : 1;

            for (int i = 0; i < 5; i++) await cluster.On(reader).GetAsync("key", Cancellation);

            (cluster.Hops, cluster.CopyRequests).ShouldBe(asks ? (2, 1) : (5, 0));
        });

    [Theory]
    [InlineData(null, 0)]
    [InlineData(true, 1)]
    public void A_client_asks_for_copies_only_if_it_is_configured_to(bool? isOn, int copies)
    {
        var group = new GroupOptions
        {
            Name = PinyonNodeOptions.DefaultGroup,
            Loader = new ScriptedLoader().LoadAsync,
            NearCacheRepeatedReads = isOn,
        };
        ChangingCluster.Run("aC", group, async cluster =>
        {
            await cluster.SetAsync('a', "key", "value");

            for (int i = 0; i < 3; i++) (await cluster.GetAsync('C', "key")).ShouldBe("value");

            cluster.On('C').Statistics.NearCache.Entries.ShouldBe(copies);
        });
    }

    [Fact]
    public void An_owner_counts_refusals_and_still_grants_hot_keys_of_another_group() =>
        new ReadThroughCluster { NodeCount = 2, GroupCount = 2, ValueBytes = 1, MemoryBytes = 1 << 20 }.Run(
            async cluster =>
            {
                foreach (CacheKey[] batch in cluster.KeysOf(0, count: 3000).Chunk(100))
                {
                    await ReadAsync(cluster.On(0), batch);
                    await cluster.PassAsync(100);
                    await cluster.On(1).Api.L2.LoadManyAsync(
                        [.. batch.Select(key => new L2Request(key, IsForL1: true))], Cancellation);
                }

                CacheKey key = cluster.KeysOf(0, count: 1)[0];
                await cluster.On(0, group: 1).SetAsync(key, new(Written.Bytes) { IsHot = true }, Cancellation);
                await ReadAsync(cluster.On(1, group: 1), [key]);

                NearCacheStatistics full = cluster.On(0).Statistics.NearCache;
                full.Refused.ShouldBePositive();
                (full.Granted + full.Refused).ShouldBe(3000);
                cluster.On(1, group: 1).Statistics.NearCache.Entries.ShouldBe(1);
                cluster[0].TrackingMemory.UsedBytes.ShouldBeInRange(96 << 10, 128 << 10);
            });

    [Fact]
    public void Members_with_different_settings_report_no_problem() =>
        new ReadThroughCluster { Configure = (group, node) => group.NearCacheRepeatedReads = node == 1 }.Run(
            async cluster =>
            {
                CacheKey[] keys = cluster.KeysOf(0, count: 1);
                for (int i = 0; i < 6; i++) await ReadAsync(cluster.On(i % 3), keys);
                await cluster.PassAsync(2000);

                cluster.On(1).Statistics.NearCache.Entries.ShouldBe(1);
                cluster.On(2).Statistics.NearCache.Entries.ShouldBe(0);
                cluster[1].FindProblem(HealthProblem.Groups).ShouldBeNull();
            });

    [Fact]
    public void A_key_gets_no_copy_after_ten_seconds_or_a_write() => new ReadThroughCluster().Run(async cluster =>
    {
        CacheKey[] keys = cluster.KeysOf(0, count: 1);
        await ReadAsync(cluster.On(1), keys);
        await cluster.PassAsync(10_000);
        await ReadAsync(cluster.On(1), keys);
        cluster.CopyRequests.ShouldBe(0);

        for (int i = 0; i < 5; i++)
        {
            await cluster.On(0).SetAsync(keys[0], Written, Cancellation);
            await ReadAsync(cluster.On(1), keys);
        }

        cluster.CopyRequests.ShouldBe(1);
        cluster.On(0).Statistics.NearCache.Granted.ShouldBe(0);
    });

    [Theory]
    [InlineData("get")]
    [InlineData("batch")]
    public void A_warm_key_costs_one_hop_in_ten_seconds(string route) => new ReadThroughCluster().Run(async cluster =>
    {
        CacheKey[] keys = cluster.KeysOf(0, count: 2);
        await CopyAsync(cluster, keys);

        int hops = await cluster.CountHopsAsync(() => ReadForAsync(cluster, keys, seconds: 35, route));

        hops.ShouldBe(route is "get" ? 6 : 3);
    });

    [Fact]
    public void A_value_for_L1_gets_no_second_copy() => new ReadThroughCluster().Run(async cluster =>
    {
        CacheKey key = cluster.KeysOf(0, count: 1)[0];
        await ReadAsync(cluster.On(1), [key]);

        for (int i = 0; i < 6; i++) await cluster.On(1).Api.L2.ReadAsync(new(key, IsForL1: i < 3), Cancellation);

        cluster.CopyRequests.ShouldBe(0);
    });

    [Fact]
    public void Copies_end_when_memory_is_short_and_resume_when_it_is_free() =>
        new ReadThroughCluster { ValueBytes = 8000, MemoryBytes = 4 << 20 }.Run(async cluster =>
        {
            CacheKey[] keys = cluster.KeysOf(0, count: 5);
            await CopyAsync(cluster, keys);
            await ReadAsync(cluster.On(1), cluster.KeysOf(1, count: 1000));
            int requests = cluster.CopyRequests;

            await ReadForAsync(cluster, keys, seconds: 12);
            cluster.On(1).Statistics.NearCache.Entries.ShouldBe(0);
            cluster.CopyRequests.ShouldBe(requests);

            await cluster.On(1).ClearAsync(Cancellation);
            await ReadForAsync(cluster, keys, seconds: 5);
            cluster.On(1).Statistics.NearCache.Entries.ShouldBe(5);
        });

    [Fact]
    public void A_reader_stops_asking_while_its_copies_are_invalidated_unread_and_resumes_later() =>
        new ReadThroughCluster().Run(async cluster =>
        {
            foreach (CacheKey key in cluster.KeysOf(0, count: 400, prefix: "written"))
            {
                await CopyAsync(cluster, [key]);
                await cluster.On(0).SetAsync(key, Written, Cancellation);
                await cluster.PassAsync(10);
            }

            cluster.CopyRequests.ShouldBeInRange(1, 30);

            CacheKey[] keys = cluster.KeysOf(0, count: 50);
            await ReadForAsync(cluster, keys, seconds: 4);
            (await cluster.CountHopsAsync(() => ReadAsync(cluster.On(1), keys))).ShouldBe(0);
        });

    [Fact]
    public void Batches_stay_in_shared_frames_while_an_owner_refuses_copies() =>
        new ReadThroughCluster { Configure = (group, node) => group.EnableNearCache = node != 0 }.Run(async cluster =>
        {
            CacheKey[] keys = cluster.KeysOf(0, count: 50);

            await ReadForAsync(cluster, keys, seconds: 10, "batch");

            cluster.Hops.ShouldBe(100);
            cluster.CopyRequests.ShouldBeInRange(1, 6);
        });

    [Fact]
    public void A_hot_key_whose_reads_end_at_a_copy_is_reported_hot() => new ReadThroughCluster().Run(async cluster =>
    {
        CacheKey[] keys = cluster.KeysOf(0, count: 2);
        await CopyAsync(cluster, keys);

        await ReadForAsync(cluster, [.. Enumerable.Repeat(keys[0], 100)], seconds: 5);

        cluster.Hops.ShouldBe(4);
        (await cluster.On(1).ExplainAsync(keys[0], Cancellation)).IsHot.ShouldBeTrue();
        (await cluster.On(1).ExplainAsync(keys[1], Cancellation)).IsHot.ShouldBeFalse();
        HotKey hottest = cluster[1].GetLocalGroup("g0").Inspector.GetHottestKeys(1).ShouldHaveSingleItem();
        hottest.Key.ToArray().ShouldBe(keys[0].Bytes.ToArray());
        hottest.ReadsPerSecond.ShouldBeGreaterThan(100);
    });

    [Theory]
    [InlineData(true, 4)]
    [InlineData(false, 1)]
    public void The_owner_refreshes_and_keeps_a_key_whose_reads_end_at_a_copy(bool refreshes, int loads) =>
        new ReadThroughCluster
        {
            Configure = (group, _) =>
            {
                group.JitterRatio = 0;
                group.RefreshAfter = refreshes ? TimeSpan.FromSeconds(4) : null;
                group.TimeToIdle = TimeSpan.FromSeconds(6);
            },
        }.Run(async cluster =>
        {
            await ReadForAsync(cluster, cluster.KeysOf(0, count: 1), seconds: 14);

            cluster.Loads.ShouldBe(loads);
            cluster.Hops.ShouldBeLessThan(25);
        });

    [Theory]
    [InlineData(true, 0)]
    [InlineData(false, 0)]
    [InlineData(true, 1)]
    [InlineData(false, 1)]
    public void No_request_fails_while_it_waits_for_the_lease_of_a_failed_reader(bool isKilled, int replicas) =>
        new ReadThroughCluster { Configure = (group, _) => group.ReplicaCount = replicas }.Run(async cluster =>
        {
            CacheKey[] keys = cluster.KeysOf(0, count: 600);
            await CopyAsync(cluster, keys);
            cluster.SetLinks(1, isKilled ? InProcessLinkState.Refused : InProcessLinkState.Silent);
            TimeSpan start = cluster.Elapsed;

            await Task.WhenAll([
                .. keys[..200].Select(key => cluster.On(2).SetAsync(key, Written, Cancellation).AsTask()),
                .. keys[200..300].Select(key => cluster.On(0).SetAsync(key, Written, Cancellation).AsTask()),
                .. keys[300..350].Select(key => cluster.On(2).RemoveAsync(key, Cancellation).AsTask()),
                .. keys[350..400].Select(PurgeAndReloadAsync),
                SetManyAsync(keys[400..]),
                ReadAsync(cluster.On(2), keys),
            ]);

            cluster[0].Statistics.LeaseWaits.ShouldBePositive();
            (cluster.Elapsed - start).TotalMilliseconds.ShouldBeInRange(900, replicas == 0 ? 1340 : 2340);
            await cluster.On(2).ClearAsync(Cancellation);

            async Task PurgeAndReloadAsync(CacheKey key)
            {
                (await cluster.On(2).SoftPurgeAsync(key, cancellationToken: Cancellation)).ShouldBeTrue();
                await ReadAsync(cluster.On(2), [key]);
            }

            async Task SetManyAsync(CacheKey[] batch)
            {
                IReadOnlyList<BatchSetResult> results = await cluster.On(2).SetManyAsync(
                    [.. batch.Select(key => new BatchWrite(key, Written))], Cancellation);
                results.ShouldAllBe(result => result.Error == null);
            }
        });

    private static async Task CopyAsync(ReadThroughCluster cluster, CacheKey[] keys)
    {
        await ReadAsync(cluster.On(1), keys);
        await ReadAsync(cluster.On(1), keys);
    }

    // Reads the keys ten times a second.
    private static async Task ReadForAsync(
        ReadThroughCluster cluster, CacheKey[] keys, int seconds, string route = "get")
    {
        for (int i = 0; i < seconds * 10; i++)
        {
            await ReadAsync(cluster.On(1), keys, route);
            await cluster.PassAsync(100);
        }
    }

    private static async Task ReadAsync(CacheGroup group, CacheKey[] keys, string route = "get")
    {
        switch (route)
        {
            case "batch":
                (await group.GetManyAsync(keys, Cancellation)).ShouldAllBe(result => result.Entry != null);
                break;
            case "pipeline":
                OrderedBatch pipeline = group.Api.CreateBatch(keys.Length, maxValueBytes: 1 << 20, holdsMisses: false);
                int[] indexes = [.. keys.Select(key => pipeline.AddLoad(key))];
                foreach (int i in indexes) (await pipeline.GetOutcomeAsync(i, Cancellation)).IsFound.ShouldBeTrue();
                break;
            case "stream":
                foreach (CacheKey key in keys)
                {
                    await using CacheEntryStream? stream = await group.OpenReadAsync(key, Index.Start, Cancellation);
                    await stream.ShouldNotBeNull().CopyToAsync(Stream.Null, Cancellation);
                }

                break;
            default:
                foreach (CacheKey key in keys) (await group.GetAsync(key, Cancellation)).ShouldNotBeNull();
                break;
        }
    }
}
