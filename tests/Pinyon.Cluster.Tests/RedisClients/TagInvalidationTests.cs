using Pinyon.Cluster.Tests.Monitoring;

namespace Pinyon.Cluster.Tests.RedisClients;

/// <summary>Symfony and Laravel invalidate tags in a replicated database while a node is restarted.</summary>
/// <remarks>The test runs alone, because a replica that is delayed by a second misses writes.</remarks>
[Collection(typeof(RunsAlone))]
[Trait("Tier", "full")]
public sealed class TagInvalidationTests(ITestOutputHelper output)
{
    /// <summary>The number of entries that the scripts store for each tag.</summary>
    private const int EntriesPerTag = 30;

    /// <summary>How many tags are stored at any time. Each node owns some of them.</summary>
    private const int StoredTags = 24;

    [Theory(Timeout = 180_000)]
    [InlineData("symfony_cache.php", false)]
    [InlineData("symfony_cache.php", true)]
    [InlineData("laravel_cache.php", false)]
    [InlineData("laravel_cache.php", true)]
    public async Task Invalidation_leaves_no_tagged_entry_while_a_node_restarts(string script, bool restartsAtOnce)
    {
        await using var cluster = new RedisCluster(3) { Flags = ["--eviction-scope", "volatile", "--replicas", "1"] };
        await cluster.StartNodeAsync(0);
        await Task.WhenAll(cluster.StartNodeAsync(1), cluster.StartNodeAsync(2));
        await cluster.SettleAsync(0, 1, 2);
        var stored = new Queue<string>(Enumerable.Range(0, StoredTags).Select(i => $"tag{i}"));
        List<string> invalidated = [];
        await RunAsync("store", 1, [.. stored]);
        await CountShouldBeAsync(StoredTags * EntriesPerTag, 2, [.. stored]);

        await cluster.KillNodeAsync(1);
        await InvalidateUntilAsync(restartsAtOnce ? Task.CompletedTask : cluster.SettleAsync(0, 2));
        await InvalidateUntilAsync(RestartAsync());
        output.WriteLine($"{invalidated.Count} tags were invalidated during the restart.");

        // Tags that were stored during the restart have lost no entry, and can be invalidated through the new process.
        await CountShouldBeAsync(StoredTags * EntriesPerTag, 1, [.. stored]);
        await RunAsync("invalidate", 1, [.. stored]);
        for (int node = 0; node < 3; node++)
        {
            await CountShouldBeAsync(0, node, [.. invalidated, .. stored]);
        }

        async Task RestartAsync()
        {
            await cluster.StartNodeAsync(1);
            await cluster.SettleAsync(0, 1, 2);
        }

        // Each round invalidates the oldest tag, and stores a new one.
        async Task InvalidateUntilAsync(Task change)
        {
            do
            {
                TestContext.Current.CancellationToken.ThrowIfCancellationRequested();
                string tag = stored.Dequeue();
                await CountShouldBeAsync(EntriesPerTag, 2, tag);
                await RunAsync("invalidate", 0, tag);
                await CountShouldBeAsync(0, 2, tag);
                invalidated.Add(tag);

                string newTag = $"tag{invalidated.Count + stored.Count}";
                await RunAsync("store", 2, newTag);
                stored.Enqueue(newTag);
            }
            while (!change.IsCompleted);
            await change;
        }

        async Task CountShouldBeAsync(int expected, int node, params string[] tags) =>
            (await RunAsync("count", node, tags)).ShouldBe($"{expected}", $"{string.Join(' ', tags)} on node {node}");

        Task<string> RunAsync(string action, int node, params string[] tags) => Tool.RunAsync("php",
        [
            Path.Combine(ClientScriptTests.Scripts, script), action,
            $"{cluster.GetUrl(node)}/{RedisCluster.ReplicatedDatabase}", .. tags,
        ]);
    }
}
