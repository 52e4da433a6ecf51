using Pinyon.Reports;
using Pinyon.Testing;
using Pinyon.TestKit;
using Pinyon.Tests.Operations;
using Pinyon.Tests.Procedures;

namespace Pinyon.Tests.Replication;

/// <summary>Tests entries that fit on one member, but not on a smaller one that receives them.</summary>
public sealed class FullReplicaTests
{
    [Fact]
    public void A_write_that_the_replica_cannot_store_is_counted_once() => VirtualCluster.Run(
        1,
        pinyon => Configure(pinyon, memoryBytes: 16 << 20),
        async cluster =>
        {
            const int Count = 300;
            VirtualNode owner = cluster.Nodes[0];
            VirtualNode replica = await cluster.AddAsync(pinyon => Configure(pinyon, memoryBytes: 2 << 20));
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(5));
            var value = new CacheValue(new byte[10_000]);
            CacheKey[] keys = [.. GroupCluster.CreateKeys(10 * Count).Where(key => cluster.GetOwner(key) == owner)];

            // The owner applies all writes before the replica can announce that it is full.
            cluster.Delay(replica, TimeSpan.FromMilliseconds(10));
            await Task.WhenAll(keys[..Count].Select(key => owner.GetGroup().SetAsync(key, value).AsTask()));

            GroupStatistics stored = replica.GetGroup().Statistics;
            stored.Entries.ShouldBeInRange(1, Count - 1);
            stored.UnstoredCopies.ShouldBe(Count - stored.Entries);
            owner.GetGroup().Statistics.Replicas.Skipped.ShouldBe(Count - stored.Entries);
        });

    [Theory]
    [InlineData(EvictionScope.All)]
    [InlineData(EvictionScope.None)]
    public async Task Collections_too_large_for_the_replica_are_all_counted_but_logged_once(EvictionScope scope)
    {
        var log = new FakeLogCollector();
        var group = new GroupOptions { Name = PinyonNodeOptions.DefaultGroup, ReplicaCount = 1, EvictionScope = scope };
        await using var cluster =
            new TestCluster { Groups = [group], LoggerFactory = log.CreateFactory(), MemoryBytes = 64 << 20 };
        Member[] members = [TestCluster.MemberNamed("a"), TestCluster.MemberNamed("b")];
        PinyonNode owner = cluster.Start("a", members);
        cluster.MemoryBytes = 2 << 20;
        PinyonNode replica = cluster.Start("b", members);
        Script.Register(owner);

        foreach (CacheKey key in TestCluster.KeysOf(owner, "a").Take(2))
        {
            (await owner.GetGroup(group.Name).RunAsync($"hash {key}; patch {key} {3 << 20}")).ShouldBe("Stored Stored");
        }

        replica.GetGroup(group.Name).Statistics.UnstoredCopies.ShouldBe(2);
        replica.FindProblem(HealthProblem.UnstoredCopies).ShouldNotBeNull().ShouldContain("too large");
        await log.WaitForEventAsync("47 CopiesTooLarge");
        log.Events.Where(name => name.Contains("Copies", StringComparison.Ordinal)).ShouldBe(["47 CopiesTooLarge"]);
    }

    [Fact]
    public void An_entry_too_large_for_its_migration_target_is_counted() => VirtualCluster.Run(
        1,
        pinyon => pinyon.Configure(options => options.MemoryBytes = 64 << 20)
            .AddGroup(PinyonNodeOptions.DefaultGroup, group => group.ReplicaCount = 0),
        async cluster =>
        {
            CacheKey[] keys = [.. GroupCluster.CreateKeys(10)];
            var value = new CacheValue(new byte[3 << 20]);
            foreach (CacheKey key in keys) await cluster.Nodes[0].GetGroup().SetAsync(key, value);

            VirtualNode small = await cluster.AddAsync(pinyon => pinyon
                .Configure(options => options.MemoryBytes = 2 << 20)
                .AddGroup(PinyonNodeOptions.DefaultGroup, group => group.ReplicaCount = 0));
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(5));

            int moved = keys.Count(key => cluster.GetOwner(key) == small);
            moved.ShouldBeGreaterThan(0);
            small.GetGroup().Statistics.UnstoredCopies.ShouldBe(moved);
        });

    [Theory]
    [InlineData(3, 1, 30, true)]
    [InlineData(3, 1, 50, false)]
    [InlineData(3, 1, 58, false)]
    [InlineData(4, 2, 58, false)]
    [Trait("Tier", "integration")]
    public void New_writes_take_priority_over_restoring_replicas_while_members_are_replaced(
        int members, int replicas, int usedPercent, bool restoresReplicas) => VirtualCluster.Run(
        members,
        pinyon => Configure(pinyon, memoryBytes: 4 << 20, replicas),
        async cluster =>
        {
            var value = new CacheValue(new byte[1_000]);
            int count = 0;
            while (cluster.Nodes[0].GetGroup().Statistics.UnevictableBytes < (4 << 20) / 100 * usedPercent)
            {
                await WriteAsync();
            }

            await cluster.AdvanceAsync(TimeSpan.FromSeconds(2));
            foreach (VirtualNode node in cluster.Nodes)
            {
                await cluster.StopAsync(node);
                await WriteAsync();
                cluster.Nodes.All(each => each.Node.Statistics.UnderReplicatedSlots == 0).ShouldBe(restoresReplicas);
                await cluster.AddAsync();
                await WriteAsync();
                if (restoresReplicas) await cluster.AdvanceAsync(TimeSpan.FromSeconds(5));
            }

            await cluster.AdvanceAsync(TimeSpan.FromSeconds(15));
            (await cluster.Nodes[0].GetGroup().CountAsync()).ShouldBe(count);
            cluster.Nodes.Sum(node => node.GetGroup().Statistics.Entries).ShouldBe(count * (replicas + 1));

            async Task WriteAsync()
            {
                for (int i = 0; i < 20; i++) await cluster.Nodes[0].GetGroup().SetAsync($"key{count++}", value);
            }
        });

    private static void Configure(PinyonBuilder pinyon, long memoryBytes, int replicas = 1) => pinyon
        .Configure(options => options.MemoryBytes = memoryBytes)
        .AddGroup(PinyonNodeOptions.DefaultGroup, group =>
        {
            group.ReplicaCount = replicas;
            group.EvictionScope = EvictionScope.None;
        });
}
