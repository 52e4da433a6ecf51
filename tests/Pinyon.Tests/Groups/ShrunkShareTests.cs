using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Groups;

/// <summary>Restarts nodes after a new group has lowered a group's share below its unevictable entries.</summary>
[Trait("Tier", "integration")]
public sealed class ShrunkShareTests
{
    private const string Members = "abc";
    private const int MemoryBytes = 8 << 20;

    [Theory]
    [InlineData(GroupPlacement.SingleOwner, "db1", 2_000)]
    [InlineData(GroupPlacement.SingleOwner, "db2", 2_000)]
    [InlineData(GroupPlacement.SingleOwner, "db3", 100_000)]
    [InlineData(GroupPlacement.Sharded, "db1", 2_000)]
    public void A_rolling_restart_after_the_first_write_to_another_database_loses_nothing(
        GroupPlacement placement, string database, int length) => Run(placement, length, async cluster =>
    {
        await cluster['a'].GetGroup(database).SetAsync("a", new CacheValue(new byte[1]));

        foreach (char name in Members + Members) await RestartAsync(cluster, name);

        (await cluster['a'].GetGroup(database).CountAsync()).ShouldBe(1);
    });

    [Theory]
    [InlineData(GroupPlacement.SingleOwner, 2_000)]
    [InlineData(GroupPlacement.SingleOwner, 300_000)]
    [InlineData(GroupPlacement.Sharded, 2_000)]
    public void Deploying_a_group_that_fills_its_share_with_evictable_entries_loses_nothing(
        GroupPlacement placement, int length) => Run(placement, length, async cluster =>
    {
        cluster.Groups = [Deployment.UsersWith(group => group.CapacityShare = 2), .. cluster.Groups];
        foreach (char name in Members + Members)
        {
            await RestartAsync(cluster, name);
            await FillAsync(cluster.UsersOn(name), count: 3 * MemoryBytes / 10_000, length: 10_000);
        }
    });

    [Theory]
    [InlineData(EvictionScope.None, 2_000)]
    [InlineData(EvictionScope.None, 300_000)]
    [InlineData(EvictionScope.Volatile, 2_000)]
    public void Migrated_entries_displace_the_evictable_entries_of_a_new_group(EvictionScope scope, int length)
    {
        GroupOptions group = ChangingCluster.Group();
        group.EvictionScope = scope;
        ChangingCluster.Run("a", group, async cluster =>
        {
            int count = MemoryBytes / 100 * 65 / length;
            await FillAsync(cluster.On('a'), count, length);
            cluster.MemoryBytes = MemoryBytes;
            cluster.Groups = [group, Deployment.UsersWith()];
            cluster.Start("b", "ab");
            await cluster.ChangeAsync("ab");
            await cluster.PassAsync(4_000);
            await FillAsync(cluster.UsersOn('b'), count: 2 * MemoryBytes / 10_000, length: 10_000);

            await cluster['a'].LeaveAsync();

            cluster.On('b').Statistics.Entries.ShouldBe(count);
            await FillAsync(cluster.UsersOn('b'), count: 100, length: 10_000);
        });
    }

    // Fills 55% of one node's memory in the default group, and checks that the entries and replicas survive a change.
    private static void Run(GroupPlacement placement, int length, Func<ChangingCluster, Task> change)
    {
        GroupOptions group = ChangingCluster.Group(replicas: 1);
        group.Placement = placement;
        group.EvictionScope = EvictionScope.None;
        ChangingCluster.Run("", group, async cluster =>
        {
            cluster.MemoryBytes = MemoryBytes;
            foreach (char name in Members) cluster.Start($"{name}", Members, joins: false);
            int count = MemoryBytes / 100 * 55 / length;
            await FillAsync(cluster.On('a'), count, length);

            await change(cluster);

            await cluster.PassAsync(15_000);
            (await cluster.On('a').CountAsync()).ShouldBe(count);
            Members.Sum(name => cluster.On(name).Statistics.Entries).ShouldBe(2 * count);
        });
    }

    private static async Task FillAsync(CacheGroup group, int count, int length)
    {
        var value = new CacheValue(new byte[length]);
        for (int i = 0; i < count; i++) await group.SetAsync($"key{i}", value);
    }

    private static async Task RestartAsync(ChangingCluster cluster, char name)
    {
        await cluster[name].LeaveAsync();
        await cluster.StopAsync(name);
        await cluster.PassAsync(100);
        cluster.Start($"{name}", Members, isReady: false);
        await cluster[name].JoinAsync();
        await cluster.PassAsync(4_000);
    }
}
