namespace Pinyon.Cluster.Tests;

/// <summary>Tests servers that are started with different settings for one group.</summary>
public sealed class DifferingGroupsTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Servers_with_different_group_settings_are_reported_or_refused()
    {
        await using var cluster = LocalCluster.WithFreePorts(3);
        IReadOnlyList<ServerNode> nodes = cluster.Nodes;
        await nodes[0].StartAsync(nodes, "--groups", "default;replicas=0");
        await nodes[1].StartAsync(nodes, "--groups", "default;replicas=1");

        await nodes[0].Process.LineAsync("ReplicaCount is 0 here and 1 there", Token);
        HttpResponseMessage health = await cluster.GetAsync(nodes[0], "healthz");
        string report = await health.Content.ReadAsStringAsync(Token);
        report.ShouldContain("ReplicaCount is 0 here and 1 there");
        report.ShouldContain("cannot be reached"); // The third member has not started.
        (await cluster.GetAsync(nodes[0], "healthz/ready")).IsSuccessStatusCode.ShouldBeTrue();

        string members = string.Join(',', nodes.Select(node => node.Entry));
        await using RunningProcess refused = ServerNode.Run(
            "--name", nodes[2].Name, "--http", $"{nodes[2].HttpPort}", "--peer-listen", nodes[2].Peer,
            "--static", members, "--groups", "default;hash-tags=on");
        (await refused.ExitAsync(Token)).ShouldNotBe(0);
        refused.Output.ShouldContain("give the changed group a new name");
    }
}
