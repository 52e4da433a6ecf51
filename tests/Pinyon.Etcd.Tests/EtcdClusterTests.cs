namespace Pinyon.Etcd.Tests;

/// <summary>Nodes in processes of their own that find each other through a real etcd.</summary>
public sealed class EtcdClusterTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task All_members_notice_when_a_node_is_killed_or_restarted_or_stopped()
    {
        await using EtcdServer etcd = await EtcdServer.StartAsync();
        await using var cluster = LocalCluster.WithFreePorts(3);
        string[] flags = ["--etcd", $"{etcd.Endpoint}", "--memory", "64MB"];
        await Task.WhenAll(cluster.Nodes.Select(node => node.StartAsync(flags)));
        await SeeEachOtherAsync(cluster, cluster.Nodes);
        ServerNode[] others = [cluster.Nodes[0], cluster.Nodes[2]];

        Signals.SendKill(cluster.Nodes[1].Process.Id);
        await SeeEachOtherAsync(cluster, others);
        await cluster.Nodes[1].StartAsync(flags);
        await SeeEachOtherAsync(cluster, cluster.Nodes);
        Signals.SendTerminate(cluster.Nodes[1].Process.Id);
        await SeeEachOtherAsync(cluster, others);

        (await cluster.Nodes[1].Process.ExitAsync(Cancellation)).ShouldBe(0, cluster.Nodes[1].Process.Output);
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task The_diagnosis_and_the_analysis_name_a_node_that_keeps_crashing()
    {
        await using EtcdServer etcd = await EtcdServer.StartAsync();
        await using var cluster = LocalCluster.WithFreePorts(2);
        string[] flags = ["--etcd", $"{etcd.Endpoint}", "--memory", "64MB"];
        foreach (ServerNode node in cluster.Nodes) await node.StartAsync(flags);
        ServerNode crashing = cluster.Nodes[1];

        Action<int>[] signals = [Signals.SendTerminate, Signals.SendKill, Signals.SendKill, Signals.SendKill];
        foreach (Action<int> signal in signals)
        {
            signal(crashing.Process.Id);
            await crashing.Process.ExitAsync(Cancellation);
            await crashing.StartAsync(flags);
        }

        foreach (string path in new[] { "v1/members?diagnose=true", "v1/analysis" })
        {
            using HttpResponseMessage response = await cluster.GetAsync(crashing, path);
            string report = await response.Content.ReadAsStringAsync(Cancellation);
            report.ShouldContain($"{crashing.Name} keeps crashing: it has restarted 3 times");
        }
    }

    [Fact]
    public async Task A_node_with_a_duplicate_name_does_not_start_and_logs_why()
    {
        await using EtcdServer etcd = await EtcdServer.StartAsync();
        await using var cluster = LocalCluster.WithFreePorts(1);
        ServerNode first = cluster.Nodes[0];
        string[] flags = ["--etcd", $"{etcd.Endpoint}", "--memory", "64MB"];
        await first.StartAsync(flags);

        await using var second = ServerNode.Run([
            "--name", first.Name, "--http", $"{Ports.Next()}", "--peer-listen", $"{Ports.Next()}",
            .. flags,
        ]);

        (await second.ExitAsync(Cancellation)).ShouldBe(2, second.Output);
        second.Output.ShouldContain($"Another node named '{first.Name}' is running at 127.0.0.1:{first.PeerPort};");
        second.Output.ShouldNotContain("Exception");
    }

    private static Task SeeEachOtherAsync(LocalCluster cluster, IReadOnlyCollection<ServerNode> nodes) =>
        Task.WhenAll(nodes.Select(node => cluster.SeesAsync(node, nodes.Count)));
}
