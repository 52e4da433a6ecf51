using Pinyon.TestKit.Hosts;

namespace Pinyon.Cluster.Tests.Discovery;

/// <summary>Tests new nodes that cannot reach the running ones for longer than they wait for them.</summary>
[Collection(typeof(RunsAlone))]
[Trait("Tier", "full")]
public sealed class LateMergeTests
{
    private const string Report = "belongs to another cluster with the same name";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task They_merge_with_the_cluster_at_their_seeds_and_report_one_that_has_other_seeds()
    {
        using var network = HostNetwork.Create(6);
        await using var cluster = LocalCluster.On(network);
        ServerNode[] old = [.. cluster.Nodes.Take(2)];
        ServerNode[] added = [cluster.Nodes[2], cluster.Nodes[3]];
        ServerNode[] foreign = [cluster.Nodes[4], cluster.Nodes[5]];
        await Task.WhenAll(StartAsync(old, seeds: old), StartAsync(foreign, seeds: foreign));
        (await Keys.WriteAsync(old[0], "old")).ShouldBe([Keys.Written]);
        (await Keys.WriteAsync(old[0], "kept", prefix: "other")).ShouldBe([Keys.Written]);
        network.CutOff(network.Hosts[2], network.Hosts[3]);
        foreach (ServerNode node in added) node.WaitsUntilReady = false;
        await StartAsync(added, seeds: [.. old, .. added, foreign[0]]);
        await Task.Delay(TimeSpan.FromSeconds(50), TimeProvider.System, Token);
        await Task.WhenAll(added.Select(node => node.Process.LineAsync("is ready", Token)));
        (await Keys.WriteAsync(added[0], "new")).ShouldBe([Keys.Written]);

        network.Heal();

        ServerNode[] merged = [.. old, .. added];
        foreach (ServerNode node in merged) await cluster.SeesAsync(node, 4);
        foreach (ServerNode node in merged)
        {
            await LocalCluster.UntilAsync(node, "read the writes of both sides", async () =>
                await Keys.ReadAsync(node) is ["new"] && await Keys.ReadAsync(node, prefix: "other") is ["kept"]);
        }

        await cluster.SettledAsync(merged);
        (await Keys.WriteAsync(old[1], "newest")).ShouldBe([Keys.Written]);
        (await Keys.ReadAsync(added[1])).ShouldBe(["newest"]);
        (await Keys.ReadAsync(foreign[0])).ShouldBe([Keys.Missing]);
        foreach (ServerNode node in (ServerNode[])[added[0], foreign[0]])
        {
            await node.Process.LineAsync(Report, Token);
            await LocalCluster.UntilAsync(node, "report the other cluster", async () =>
            {
                using HttpResponseMessage health = await cluster.GetAsync(node, "healthz");
                return (await health.Content.ReadAsStringAsync(Token)).Contains(Report, StringComparison.Ordinal);
            });
        }
    }

    private static Task StartAsync(ServerNode[] nodes, ServerNode[] seeds) => Task.WhenAll(nodes.Select(node =>
        node.StartAsync(
            "--join", string.Join(',', seeds.Select(seed => seed.Peer)), "--min-members", "2", "--memory", "32MB",
            "--insecure-peers")));
}
