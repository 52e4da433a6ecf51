using System.Net;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests;

/// <summary>Three real server processes. Pinyon.Cluster.Tests covers such clusters in depth.</summary>
/// <remarks>The fast tier starts the server as it was built, without the precompiled code of the other tiers.</remarks>
public sealed class SmokeTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Three_gossip_nodes_serve_every_key_before_and_after_one_leaves()
    {
        await using var cluster = LocalCluster.WithFreePorts(3);
        string[] flags = ["--join", cluster.Nodes[0].Peer, "--memory", "64MB", "--allow-leave"];
        await cluster.Nodes[0].StartAsync(flags);
        await Task.WhenAll(cluster.Nodes.Skip(1).Select(node => node.StartAsync(flags)));
        await Task.WhenAll(cluster.Nodes.Select(node => cluster.SeesAsync(node, members: 3)));

        string[] keys = [.. Enumerable.Range(0, 30).Select(number => $"key{number}")];
        foreach (string key in keys) (await cluster.PostAsync(cluster.Nodes[0], Json(key))).EnsureSuccessStatusCode();
        await ShouldServeAsync(cluster, cluster.Nodes, keys);

        (await cluster.DeleteAsync(cluster.Nodes[1], keys[0])).EnsureSuccessStatusCode();
        (await cluster.GetAsync(cluster.Nodes[2], keys[0])).StatusCode.ShouldBe(HttpStatusCode.NotFound);

        RunningProcess leaving = cluster.Nodes[0].Process;
        (await cluster.LeaveAsync(cluster.Nodes[0])).EnsureSuccessStatusCode();
        (await leaving.ExitAsync(Cancellation)).ShouldBe(0, leaving.Output);
        await ShouldServeAsync(cluster, cluster.Nodes.Skip(1), keys[1..]);
    }

    private static string Json(string key) => $$"""{"{{key}}": "value of {{key}}"}""";

    private static async Task ShouldServeAsync(LocalCluster cluster, IEnumerable<ServerNode> nodes, string[] keys)
    {
        foreach (ServerNode node in nodes)
        {
            foreach (string key in keys)
            {
                using HttpResponseMessage response = await cluster.GetAsync(node, key);
                (await response.Content.ReadAsStringAsync(Cancellation)).ShouldBe(Json(key), node.Process.Output);
            }
        }
    }
}
