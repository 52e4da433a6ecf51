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
