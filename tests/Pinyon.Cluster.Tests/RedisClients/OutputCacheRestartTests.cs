using StackExchange.Redis;

namespace Pinyon.Cluster.Tests.RedisClients;

/// <summary>Microsoft's Redis output cache evicts tags in a database with a replica, while a node restarts.</summary>
/// <remarks>The test runs alone, because a replica that is delayed by a second misses writes.</remarks>
[Collection(typeof(RunsAlone))]
[Trait("Tier", "full")]
[Trait("Program", "native")]
public sealed class OutputCacheRestartTests(ITestOutputHelper output)
{
    private const int RestartedNode = 1;
    private const int PagesPerTag = 10;

    // With this many tags, the restarted node almost certainly owns some of their sorted sets.
    private static readonly string[] Tags = [.. Enumerable.Range(0, 30).Select(i => $"tag{i}")];

    [Theory(Timeout = 180_000)]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Eviction_by_tag_leaves_no_tagged_page_while_a_node_restarts(bool isKilled)
    {
        CancellationToken timeout = TestContext.Current.CancellationToken;
        await using var cluster = new RedisCluster(3);
        await cluster.StartNodeAsync(0);
        await Task.WhenAll(cluster.StartNodeAsync(1), cluster.StartNodeAsync(2));
        await cluster.SettleAsync(0, 1, 2);
        await using OutputCacheApplication first = await StartApplicationAsync(cluster, 0);
        await using OutputCacheApplication other = await StartApplicationAsync(cluster, 2);
        string[] pages = await first.GetPagesAsync(Tags, PagesPerTag);
        await first.WaitForCommandsAsync();

        // The kill does not overlap with requests, because a ZADD that is in flight to a killed owner can be lost.
        if (isKilled)
        {
            await cluster.KillNodeAsync(RestartedNode);
        }
        else
        {
            await EvictUntilAsync(StopNodeAsync(cluster, timeout), "while the node stops");
        }

        await EvictUntilAsync(Task.CompletedTask, "while the node is down");
        await EvictUntilAsync(StartNodeAsync(cluster), "while the node starts");
        await EvictUntilAsync(Task.CompletedTask, "after the restart");

        async Task EvictUntilAsync(Task change, string phase)
        {
            int rounds = 0;
            do
            {
                (await other.GetPagesAsync(Tags, PagesPerTag)).Except(pages).ShouldBeEmpty($"Pages were lost {phase}.");
                await other.EvictAsync(Tags);
                await other.WaitForCommandsAsync();

                string[] evicted = pages;
                pages = await first.GetPagesAsync(Tags, PagesPerTag);
                await first.WaitForCommandsAsync();
                pages.Intersect(evicted).ShouldBeEmpty($"Evicted pages were served {phase}.");
                rounds++;
            }
            while (!change.IsCompleted);

            await change;
            output.WriteLine($"{rounds} rounds {phase}");
        }
    }

    private static Task<OutputCacheApplication> StartApplicationAsync(RedisCluster cluster, int node)
    {
        ConfigurationOptions options = cluster.GetOptions(node);
        options.DefaultDatabase = RedisCluster.ReplicatedDatabase;
        return OutputCacheApplication.StartAsync(options);
    }

    private static async Task StopNodeAsync(RedisCluster cluster, CancellationToken timeout)
    {
        RunningProcess process = cluster.Processes.Nodes[RestartedNode].Process;
        Signals.SendTerminate(process.Id);
        (await process.ExitAsync(timeout)).ShouldBe(0, process.Output);
    }

    private static async Task StartNodeAsync(RedisCluster cluster)
    {
        await cluster.StartNodeAsync(RestartedNode);
        await cluster.SettleAsync(0, 1, 2);
    }
}
