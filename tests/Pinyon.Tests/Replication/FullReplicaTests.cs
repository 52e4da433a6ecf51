using Pinyon.Testing;

namespace Pinyon.Tests.Replication;

/// <summary>Tests writes to a group that may not evict entries, when only the replica is full.</summary>
public sealed class FullReplicaTests
{
    [Fact]
    public void Write_ThatTheReplicaCannotStore_IsCountedOnce() => VirtualCluster.Run(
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

            foreach (CacheKey key in keys[..Count]) await owner.GetGroup().SetAsync(key, value);

            GroupStatistics stored = replica.GetGroup().Statistics;
            stored.Entries.ShouldBeInRange(1, Count - 1);
            stored.UnstoredCopies.ShouldBe(Count - stored.Entries);
            owner.GetGroup().Statistics.Replicas.Skipped.ShouldBe(Count - stored.Entries);
        });

    private static void Configure(PinyonBuilder pinyon, long memoryBytes) => pinyon
        .Configure(options => options.MemoryBytes = memoryBytes)
        .AddGroup(PinyonNodeOptions.DefaultGroup, group =>
        {
            group.ReplicaCount = 1;
            group.EvictionScope = EvictionScope.None;
        });
}
