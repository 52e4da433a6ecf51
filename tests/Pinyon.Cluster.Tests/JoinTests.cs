using System.Net;

namespace Pinyon.Cluster.Tests;

/// <summary>Nodes in processes of their own that find each other by gossip.</summary>
[Trait("Program", "native")]
public sealed class JoinTests(ITestOutputHelper output)
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Tier", "full")]
    public async Task Nine_nodes_started_at_once_form_one_cluster_without_their_first_seed()
    {
        await using var cluster = LocalCluster.WithFreePorts(10);
        ServerNode[] started = [.. cluster.Nodes.Skip(1)];
        string all = string.Join(',', cluster.Nodes.Select(AddressOf));

        await Task.WhenAll(started.Select(node => node.StartAsync(["--join", all, "--memory", "64MB"])));

        await ShouldSeeAsync(cluster, started, "after the last start");
        string[] rings = await Task.WhenAll(started.Select(node => cluster.RingAsync(node)));
        rings.Distinct().ShouldHaveSingleItem();
    }

    [Fact]
    public async Task All_members_notice_when_a_node_is_killed_or_restarted_or_stopped()
    {
        await using var cluster = LocalCluster.WithFreePorts(3);
        string[] join = ["--join", AddressOf(cluster.Nodes[0])];
        foreach (ServerNode node in cluster.Nodes) await node.StartAsync(join);
        await ShouldSeeAsync(cluster, cluster.Nodes, "after the start");
        ServerNode[] others = [cluster.Nodes[0], cluster.Nodes[2]];

        Signals.SendKill(cluster.Nodes[1].Process.Id);
        await ShouldSeeAsync(cluster, others, "after the kill");
        await cluster.Nodes[1].StartAsync(join);
        await ShouldSeeAsync(cluster, cluster.Nodes, "after the restart");
        Signals.SendTerminate(cluster.Nodes[1].Process.Id);
        await ShouldSeeAsync(cluster, others, "after it was stopped");

        (await cluster.Nodes[1].Process.ExitAsync(Cancellation)).ShouldBe(0, cluster.Nodes[1].Process.Output);
    }

    [Theory]
    [InlineData("--join", "")]
    [InlineData("--dns", "")]
    [InlineData("--static", "node2=127.0.0.1:1,node1=")]
    public async Task A_node_with_a_duplicate_name_does_not_start_and_logs_why(string source, string list)
    {
        await using var cluster = LocalCluster.WithFreePorts(2);
        string[] members = [source, list + AddressOf(cluster.Nodes[0])];
        await cluster.Nodes[0].StartAsync(["--memory", "64MB", .. members]);
        string[] flags = [.. members, "--name", cluster.Nodes[0].Name];

        await using var second = ServerNode.Run([
            "--http", $"{Ports.Next()}", "--peer-listen", $"{Ports.Next()}", .. flags,
        ]);

        (await second.ExitAsync(Cancellation)).ShouldBe(2, second.Output);
        second.Output.ShouldContain($"Another node named 'node1' is running at {AddressOf(cluster.Nodes[0])};");
        second.Output.ShouldNotContain("Exception");
        await cluster.SeesAsync(cluster.Nodes[0], members: list.Split(',').Length);
    }

    [Fact]
    public async Task A_running_node_stays_up_and_logs_when_its_seed_starts_with_the_same_name()
    {
        await using var cluster = LocalCluster.WithFreePorts(2);
        string[] flags = ["--name", cluster.Nodes[0].Name, "--join", AddressOf(cluster.Nodes[0]), "--memory", "64MB"];
        await using var early = ServerNode.Run(
            ["--http", $"{Ports.Next()}", "--peer-listen", $"{Ports.Next()}", .. flags]);
        await early.LineAsync("is ready", Cancellation);   // the other one is yet to start

        await cluster.Nodes[0].StartAsync("--memory", "64MB");

        await early.LineAsync($"The node at {AddressOf(cluster.Nodes[0])} belongs to another cluster", Cancellation);
        await cluster.SeesAsync(cluster.Nodes[0], members: 1);
        early.HasExited.ShouldBeFalse(early.Output);
    }

    [Fact]
    public async Task A_node_replaced_while_frozen_isolates_itself_and_migrates_no_slots()
    {
        await using var cluster = LocalCluster.WithFreePorts(2);
        (ServerNode stays, ServerNode hangs) = (cluster.Nodes[0], cluster.Nodes[1]);
        string[] flags = ["--join", AddressOf(stays), "--memory", "64MB"];
        await stays.StartAsync(flags); // It founds the cluster, so the start migrates nothing to it.
        await hangs.StartAsync(flags);
        await ShouldSeeAsync(cluster, cluster.Nodes, "after the start");
        Signals.Freeze(hangs.Process.Id);
        await using var next = ServerNode.Run(
            ["--name", hangs.Name, "--http", $"{Ports.Next()}", "--peer-listen", $"{Ports.Next()}", .. flags]);
        await next.LineAsync("is ready", Cancellation);

        Signals.Thaw(hangs.Process.Id);
        await hangs.Process.LineAsync("has separated from the cluster", Cancellation);
        await cluster.SeesAsync(hangs, members: 1);
        using HttpResponseMessage readiness = await cluster.GetAsync(hangs, "healthz/ready");
        readiness.StatusCode.ShouldBe(HttpStatusCode.ServiceUnavailable);
        await cluster.SeesAsync(stays, members: 2);

        string log = hangs.Process.Output;
        log.ShouldContain($"Another node named '{hangs.Name}' is running at ", customMessage: log);
        log.ShouldNotContain($"Finished migrating to {stays.Name}", customMessage: log);
        log.ShouldNotContain($"replicas to {stays.Name}", customMessage: log);
    }

    [Fact]
    public async Task Nodes_find_each_other_through_a_DNS_name_alone()
    {
        await using var cluster = LocalCluster.WithFreePorts(2);
        ServerNode[] nodes = [.. cluster.Nodes];

        // One name for both nodes would need a DNS server, so each node is given a name that resolves to the other.
        await Task.WhenAll(
            nodes[0].StartAsync("--dns", $"localhost:{nodes[1].PeerPort}", "--memory", "64MB"),
            nodes[1].StartAsync("--dns", $"localhost:{nodes[0].PeerPort}", "--memory", "64MB"));

        await ShouldSeeAsync(cluster, nodes, "after the start");
    }

    private static string AddressOf(ServerNode node) => $"127.0.0.1:{node.PeerPort}";

    private async Task ShouldSeeAsync(LocalCluster cluster, IReadOnlyCollection<ServerNode> nodes, string when)
    {
        long start = TimeProvider.System.GetTimestamp();
        await Task.WhenAll(nodes.Select(node => cluster.SeesAsync(node, nodes.Count)));
        double seconds = TimeProvider.System.GetElapsedTime(start).TotalSeconds;
        output.WriteLine($"{nodes.Count} members see each other {seconds:0.0} s {when}");
    }
}
