using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.Testing;
using Pinyon.TestKit;

namespace Pinyon.AspNetCore.Tests.Testing;

/// <summary>
/// The failover and expiration guarantees for entries that are read but not written: they survive in full caches, and
/// their time to idle counts from the last read on every member.
/// </summary>
public sealed class EntriesInUseTests
{
    private const int Small = 200;
    private const int Medium = 8 << 10;
    private const int Large = 70 << 10;

    private static readonly int[] Sizes = [Medium, Small, Large];
    private static readonly TimeSpan TimeToIdle = TimeSpan.FromSeconds(6);
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    public static TheoryData<EvictionPolicyKind, int> PoliciesAndSizes => [.. Cases];

    public static TheoryData<EvictionPolicyKind, int, int> PoliciesSizesAndReplicas =>
        [.. Cases.Select(each => (each.Policy, each.Size, 0)), .. Cases.Select(each => (each.Policy, each.Size, 1))];

    // The fast tier combines the other value sizes only with the default policy.
    private static IEnumerable<(EvictionPolicyKind Policy, int Size)> Cases =>
        from policy in Enum.GetValues<EvictionPolicyKind>()
        from size in Sizes.Take(policy is EvictionPolicyKind.WTinyLfu ? Sizes.Length : Tier.Size(1, Sizes.Length))
        select (policy, size);

    private static CancellationToken None => CancellationToken.None;

    [Theory]
    [MemberData(nameof(PoliciesAndSizes))]
    [Trait("Tier", "integration")]
    public void Hot_keys_in_a_full_cache_survive_a_node_crash(EvictionPolicyKind policy, int valueBytes)
    {
        var workload = new Workload(policy, valueBytes, Replicas: 1);
        VirtualCluster.Run(nodes: 3, workload.Configure, async cluster =>
        {
            CacheGroup group = cluster.Nodes[0].GetGroup();
            await workload.RunAsync(cluster, group, key => workload.ReadOrWriteAsync(group, key));

            await KillAndCheckAsync(cluster, group, workload);
        });
    }

    [Theory]
    [InlineData(EvictionPolicyKind.WTinyLfu)]
    [InlineData(EvictionPolicyKind.Lru)]
    public void Hot_keys_served_from_a_near_cache_survive_a_node_crash(EvictionPolicyKind policy)
    {
        var workload = new Workload(policy, Medium, Replicas: 1) { HasNearCache = true };
        VirtualCluster.Run(nodes: 3, workload.Configure, async cluster =>
        {
            CacheGroup group = cluster.Nodes[0].GetGroup();
            await workload.RunAsync(cluster, group, key => workload.ReadOrWriteAsync(group, key));

            group.Statistics.NearCache.Hits.ShouldBeGreaterThan(10 * workload.HotKeys.Length);
            await KillAndCheckAsync(cluster, group, workload);
        });
    }

    [Theory]
    [InlineData(EvictionPolicyKind.WTinyLfu, 0)]
    [InlineData(EvictionPolicyKind.Lru, 0)]
    [InlineData(EvictionPolicyKind.Lru, 2)]
    [Trait("Tier", "integration")]
    public void Hot_keys_served_from_L1_survive_a_node_crash(EvictionPolicyKind policy, int reader)
    {
        var workload = new Workload(policy, Medium, Replicas: 1) { Group = "hybrid", HasNearCache = true };
        VirtualCluster.Run(nodes: 3, pinyon => workload.Configure(pinyon.AddHybridCache()), async cluster =>
        {
            CacheGroup group = cluster.Nodes[0].GetGroup(workload.Group);
            HybridCache cache = cluster.Nodes[reader].Get<HybridCache>();
            await workload.RunAsync(cluster, group, async key =>
                await cache.GetOrCreateAsync(key, _ => new ValueTask<string>("value"), cancellationToken: None));

            await KillAndCheckAsync(cluster, group, workload);
        });
    }

    [Theory]
    [MemberData(nameof(PoliciesSizesAndReplicas))]
    [Trait("Tier", "integration")]
    public void Hot_keys_in_a_full_cache_survive_a_rolling_restart(
        EvictionPolicyKind policy, int valueBytes, int replicas)
    {
        var workload = new Workload(policy, valueBytes, replicas);
        VirtualCluster.Run(nodes: 3, workload.Configure, async cluster =>
        {
            CacheGroup group = cluster.Nodes[0].GetGroup();
            await workload.RunAsync(cluster, group, key => workload.ReadOrWriteAsync(group, key));

            foreach (VirtualNode node in cluster.Nodes)
            {
                await cluster.StopAsync(node);
                await cluster.AdvanceAsync(Second);
                VirtualNode added = await cluster.AddAsync();
                await cluster.AdvanceAsync(Second);
                await workload.WriteColdAsync(added.GetGroup(), workload.ColdWritesPerRound);
            }

            int found = await CountAsync(cluster.Nodes[0].GetGroup(), workload.HotKeys);
            found.ShouldBeGreaterThanOrEqualTo(workload.HotKeys.Length * 98 / 100);
        });
    }

    [Theory]
    [InlineData(Small, false)]
    [InlineData(Small, true)]
    [InlineData(Large, false)]
    public void Sliding_entries_in_use_survive_a_node_crash_and_expire_when_idle(int valueBytes, bool isHot) =>
        VirtualCluster.Run(
            nodes: 3,
            pinyon => AddIdleGroup(pinyon, replicas: 1),
            async cluster =>
            {
                CacheGroup group = cluster.Nodes[0].GetGroup();
                string[] keys = CreateKeys(30);
                var value = new CacheValue(new byte[valueBytes]) { IsHot = isHot };
                foreach (string key in keys) await group.SetAsync(key, value, None);
                for (int i = 0; i < 10; i++)
                {
                    await cluster.AdvanceAsync(Second);
                    (await CountAsync(group, keys)).ShouldBe(keys.Length);
                }

                cluster.Kill(cluster.Nodes[2]);

                await cluster.AdvanceAsync(2 * Second);
                (await CountAsync(group, keys)).ShouldBe(keys.Length);
                await cluster.AdvanceAsync(TimeToIdle + Second / 2);
                (await CountAsync(group, keys)).ShouldBe(0);
            });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void An_active_session_survives_the_crash_of_its_owner(bool refreshes) => VirtualCluster.Run(
        nodes: 3,
        pinyon => pinyon.AddDistributedCache(),
        async cluster =>
        {
            VirtualNode owner = cluster.GetOwner("session");
            IDistributedCache cache = cluster.Nodes.First(node => node != owner).Get<IDistributedCache>();
            var options = new DistributedCacheEntryOptions { SlidingExpiration = TimeToIdle };
            await cache.SetAsync("session", [1], options, None);
            // The last use comes so late that the replica's copy expires before the report arrives.
            int[] pauses = [4_000, 4_000, 4_000, 5_999];
            foreach (int pause in pauses)
            {
                await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(pause));
                await (refreshes ? cache.RefreshAsync("session", None) : cache.GetAsync("session", None));
            }

            await cluster.AdvanceAsync(Second);
            cluster.Kill(owner);
            await cluster.AdvanceAsync(4 * Second);

            (await cache.GetAsync("session", None)).ShouldBe([1]);
        });

    [Fact]
    public void Migration_preserves_the_time_to_live() => VirtualCluster.Run(nodes: 3, _ => { }, async cluster =>
    {
        CacheGroup group = cluster.Nodes[0].GetGroup();
        string[] keys = CreateKeys(30);
        Task nearlyExpired = cluster.AdvanceAsync(29 * Second);
        var value = new CacheValue(new byte[1], timeToLive: 30 * Second);
        foreach (string key in keys) await group.SetAsync(key, value, None);
        await cluster.AdvanceAsync(5 * Second);

        await cluster.StopAsync(cluster.Nodes[2]);
        await cluster.AddAsync();

        await nearlyExpired;
        foreach (string key in keys) (await group.GetAsync(key, None)).ShouldNotBeNull(key);
        await cluster.AdvanceAsync(2 * Second);
        foreach (string key in keys) (await group.GetAsync(key, None)).ShouldBeNull(key);
    });

    [Theory]
    [InlineData(Small, 0)]
    [InlineData(Small, 1)]
    [InlineData(Large, 0)]
    [InlineData(Large, 1)]
    public void Migration_and_inspection_do_not_reset_the_time_to_idle(int valueBytes, int replicas) =>
        VirtualCluster.Run(nodes: 3, pinyon => AddIdleGroup(pinyon, replicas), async cluster =>
        {
            CacheGroup group = cluster.Nodes[0].GetGroup();
            string[] keys = CreateKeys(30);
            Task expired = cluster.AdvanceAsync(TimeToIdle + Second / 2);
            var value = new CacheValue(new byte[valueBytes]) { Tags = ["tag"] };
            foreach (string key in keys) await group.SetAsync(key, value, None);
            await cluster.AdvanceAsync(2 * Second);

            await cluster.StopAsync(cluster.Nodes[2]);
            await cluster.AddAsync();
            await group.RemoveByTagAsync("other", None);
            foreach (string key in keys) await group.ExplainAsync(key, None);
            await cluster.AdvanceAsync(Second);

            (await group.CountAsync(None)).ShouldBe(keys.Length);
            cluster.Nodes.Sum(node => node.GetGroup().Statistics.Store.Gets).ShouldBe(0);
            await expired;
            (await CountAsync(group, keys)).ShouldBe(0);
        });

    [Fact]
    public void Hinted_handoff_does_not_reset_the_time_to_idle() => VirtualCluster.Run(
        nodes: 3,
        pinyon => AddIdleGroup(pinyon, replicas: 0),
        async cluster =>
        {
            VirtualNode owner = cluster.GetOwner("key");
            CacheGroup group = cluster.Nodes.First(node => node != owner).GetGroup();
            cluster.Partition(owner);
            foreach (VirtualNode node in cluster.Nodes) await node.Node.PingAsync(owner.Name, None);
            await group.SetAsync("key", new CacheValue(new byte[1]) { TimeToIdle = 20 * Second }, None);
            Task expired = cluster.AdvanceAsync(21 * Second);
            await cluster.AdvanceAsync(5 * Second);

            await cluster.HealAsync();

            (await group.CountAsync(None)).ShouldBe(1);
            await expired;
            (await group.GetAsync("key", None)).ShouldBeNull();
        });

    private static void AddIdleGroup(PinyonBuilder pinyon, int replicas) =>
        pinyon.AddGroup(PinyonNodeOptions.DefaultGroup, group =>
        {
            group.TimeToIdle = TimeToIdle;
            group.ReplicaCount = replicas;
        });

    private static string[] CreateKeys(int count) => [.. Enumerable.Range(0, count).Select(i => $"hot-{i}")];

    private static async Task KillAndCheckAsync(VirtualCluster cluster, CacheGroup group, Workload workload)
    {
        VirtualNode killed = cluster.Nodes[2];
        string[] keys = [.. workload.HotKeys.Where(key => cluster.GetOwner(key) == killed)];
        cluster.Kill(killed);

        // Wait until near-cache entries are invalid, and the survivors have copied their entries to each other.
        await cluster.AdvanceAsync(10 * Second);
        keys.ShouldNotBeEmpty();
        (await CountAsync(group, keys)).ShouldBeGreaterThanOrEqualTo((int)Math.Ceiling(keys.Length * 0.95));
    }

    private static async Task<int> CountAsync(CacheGroup group, string[] keys)
    {
        int found = 0;
        foreach (string key in keys) found += await group.GetAsync(key) is null ? 0 : 1;
        return found;
    }

    /// <summary>Reads hot keys between writes of cold keys, which fill the caches several times over.</summary>
    private sealed record Workload(EvictionPolicyKind Policy, int ValueBytes, int Replicas)
    {
        private const int Rounds = 24;

        private readonly byte[] _value = new byte[ValueBytes];
        private int _coldKeys;

        public string Group { get; init; } = PinyonNodeOptions.DefaultGroup;

        public bool HasNearCache { get; init; }

        public string[] HotKeys => CreateKeys(EntriesPerNode / (HasNearCache ? 16 : 6));

        public int ColdWritesPerRound => EntriesPerNode / 4;

        private int MemoryBytes => ValueBytes switch { Small => 1 << 20, Medium => 4 << 20, _ => 8 << 20 };

        private int EntriesPerNode => MemoryBytes / (ValueBytes + 100);

        public void Configure(PinyonBuilder pinyon) => pinyon
            .Configure(options => options.MemoryBytes = MemoryBytes)
            .AddGroup(Group, group =>
            {
                group.Eviction = Policy;
                group.ReplicaCount = Replicas;
                group.EnableNearCache = HasNearCache;
                group.NearCacheMinReadsPerSecond = 0;
                group.MidpointOldTime = TimeSpan.FromMilliseconds(100);
            });

        public async Task RunAsync(VirtualCluster cluster, CacheGroup group, Func<string, Task> read)
        {
            for (int round = 0; round < Rounds; round++)
            {
                await WriteColdAsync(group, ColdWritesPerRound);
                foreach (string key in HotKeys) await read(key);
                await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(200));
            }

            cluster.Nodes.ShouldAllBe(node => node.GetGroup(Group).Statistics.Store.Evicted > 0);
        }

        public async Task ReadOrWriteAsync(CacheGroup group, string key)
        {
            if (await group.GetAsync(key) is null) await group.SetAsync(key, new CacheValue(_value));
        }

        public async Task WriteColdAsync(CacheGroup group, int count)
        {
            for (int i = 0; i < count; i++) await group.SetAsync($"cold-{_coldKeys++}", new CacheValue(_value));
        }
    }
}
