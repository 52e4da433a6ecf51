using Pinyon.AspNetCore.Monitoring;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests;

/// <summary>Tests groups whose entries may not be evicted.</summary>
public sealed class NoEvictionTests
{
    private const long MemoryBytes = 4 << 20;

    [Theory]
    [InlineData(1_000)]
    [InlineData(100_000)]
    public void Writes_succeed_right_after_a_full_group_is_cleared(int length) => Run(nodes: 1, async cluster =>
    {
        CacheGroup group = cluster.Nodes[0].GetGroup();
        int count = await FillAsync(group, length);
        (await group.CountAsync()).ShouldBe(count);
        group.Statistics.UnevictableBytes.ShouldBeInRange(MemoryBytes * 2 / 3, MemoryBytes * 3 / 4);

        await group.ClearAsync();

        (await FillAsync(cluster.Nodes[0].GetGroup("db1"), length)).ShouldBeGreaterThan(count / 3);
    });

    [Theory]
    [InlineData(1_000)]
    [InlineData(100_000)]
    [Trait("Tier", "integration")]
    public void Migrating_to_a_full_member_reports_every_lost_entry(int length) => Run(nodes: 2, async cluster =>
    {
        VirtualNode remaining = cluster.Nodes[0];
        CacheGroup group = remaining.GetGroup();
        int count = await FillAsync(group, length);
        var health = new NodeHealthCheck(remaining.Node, lifetime: null);
        await cluster.AdvanceAsync(TimeSpan.FromMinutes(2));
        health.Problem.ShouldBeNull();

        await cluster.StopAsync(cluster.Nodes[1]);

        (group.Statistics.Entries + group.Statistics.UnstoredCopies).ShouldBeGreaterThanOrEqualTo(count);
        group.Statistics.Evictions.ShouldBe(0);
        health.Problem.ShouldNotBeNull().ShouldContain("of the group 'default' that may not be evicted");
        await cluster.AdvanceAsync(TimeSpan.FromMinutes(11));
        health.Problem.ShouldBeNull();
    });

    [Fact]
    public void Writes_succeed_right_after_the_entries_of_a_full_group_expire() => Run(nodes: 1, async cluster =>
    {
        CacheGroup group = cluster.Nodes[0].GetGroup();
        var value = new CacheValue(new byte[1_000]) { TimeToLive = TimeSpan.FromMilliseconds(1) };
        for (int i = 0; i < 2_500; i++) await group.SetAsync($"expiring{i}", value);

        await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(2));

        (await FillAsync(group, length: 1_000)).ShouldBeGreaterThan(2_500);
    });

    [Fact]
    public void Health_is_degraded_for_a_minute_after_a_rejected_write() => Run(nodes: 1, async cluster =>
    {
        var health = new NodeHealthCheck(cluster.Nodes[0].Node, lifetime: null);

        await FillAsync(cluster.Nodes[0].GetGroup(), length: 100_000);

        await cluster.AdvanceAsync(TimeSpan.FromSeconds(55));
        health.Problem.ShouldNotBeNull().ShouldStartWith("Writes to the group 'default' have failed");
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(10));
        health.Problem.ShouldBeNull();
    });

    private static void Run(int nodes, Func<VirtualCluster, Task> test) => VirtualCluster.Run(
        nodes,
        pinyon => pinyon
            .Configure(options => options.MemoryBytes = MemoryBytes)
            .AddGroup(PinyonNodeOptions.DefaultGroup, group =>
            {
                group.EvictionScope = EvictionScope.None;
                group.ReplicaCount = 0;
            }),
        test);

    /// <summary>Writes new keys until one fails as out of memory, and returns the number of stored keys.</summary>
    private static async Task<int> FillAsync(CacheGroup group, int length)
    {
        var value = new CacheValue(new byte[length]);
        for (int count = 0; count < 2 * MemoryBytes / length; count++)
        {
            try
            {
                await group.SetAsync($"key{count}", value);
            }
            catch (CacheException exception) when (exception.Failure is CacheFailure.OutOfMemory)
            {
                return count;
            }
        }

        throw new InvalidOperationException("The group has accepted more than the memory of two nodes.");
    }
}
