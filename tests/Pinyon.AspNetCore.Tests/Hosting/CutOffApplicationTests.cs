using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Pinyon.AspNetCore.Monitoring;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests an application whose node is cut off from the other two.</summary>
public sealed class CutOffApplicationTests
{
    private static readonly string[] Keys = [.. Enumerable.Range(0, 12).Select(number => $"key{number}")];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(HybridCacheEntryFlags.None)]
    [InlineData(HybridCacheEntryFlags.DisableDistributedCache)]
    public void It_runs_its_factories_uncached_and_stays_ready(HybridCacheEntryFlags flags) => Run(async cluster =>
    {
        VirtualNode node = cluster.Nodes[0];
        (await ReadAllAsync(node, "old", flags)).ShouldBe(["old"]);

        await CutOffAsync(cluster, node);

        (await ReadAllAsync(node, "first", flags)).ShouldBe(["first"]);
        (await ReadAllAsync(node, "second", flags)).ShouldBe(["second"]);
        HealthCheckResult health = await new NodeHealthCheck(node.Node, lifetime: null).CheckHealthAsync(new(), Token);
        health.Status.ShouldBe(HealthStatus.Degraded);
        health.Description.ShouldNotBeNull().ShouldContain("cut off: it reaches 1 of 3 members");
    });

    [Fact]
    public void Its_removals_fail_and_are_replayed() => Run(async cluster =>
    {
        (VirtualNode node, VirtualNode other) = (cluster.Nodes[0], cluster.Nodes[1]);
        await CutOffAsync(cluster, node);
        await ReadAllAsync(other, "old");

        await Assert.ThrowsAsync<CacheException>(() => node.Get<HybridCache>().RemoveByTagAsync("tag", Token).AsTask());
        await cluster.HealAsync();
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(1));

        (await ReadAllAsync(other, "new")).ShouldBe(["new"]);
    });

    private static void Run(Func<VirtualCluster, Task> test) =>
        VirtualCluster.Run(3, pinyon => pinyon.AddHybridCache(), test);

    private static Task CutOffAsync(VirtualCluster cluster, VirtualNode node)
    {
        cluster.Partition(node);
        return cluster.AdvanceAsync(TimeSpan.FromSeconds(8));
    }

    // Returns the distinct values.
    private static async Task<IEnumerable<string>> ReadAllAsync(
        VirtualNode node, string value, HybridCacheEntryFlags flags = default)
    {
        var cache = node.Get<HybridCache>();
        string[] values = await Task.WhenAll(Keys.Select(async key => await cache.GetOrCreateAsync(
            key, _ => new ValueTask<string>(value), new() { Flags = flags }, ["tag"], Token)));
        return values.Distinct();
    }
}
