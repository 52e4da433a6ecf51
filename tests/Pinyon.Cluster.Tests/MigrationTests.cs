using System.Net;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

/// <summary>
/// Tests the failover guarantee with real processes: a node that joins, leaves or restarts fails no request, loses no
/// entry and causes no warning.
/// </summary>
[Collection(typeof(RunsAlone))]
public sealed class MigrationTests(ITestOutputHelper output)
{
    private const int PerSecond = 1_000;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false, Traits = ["Tier", "full"])]
    [InlineData(true)]
    public async Task A_rolling_restart_fails_no_request_and_loses_no_entry(bool gossips)
    {
        await using var cluster = LocalCluster.WithFreePorts(3);
        foreach (ServerNode node in cluster.Nodes) node.Variables = [$"PINYON__PEER_SECRET={new string('7', 64)}"];
        foreach (ServerNode node in cluster.Nodes) await StartAsync(cluster, node, gossips);
        await Task.WhenAll(cluster.Nodes.Select(node => cluster.SeesAsync(node, 3)));
        List<string> kept = [];

        foreach (ServerNode node in cluster.Nodes)
        {
            using var load = new SteadyLoad([.. cluster.Nodes.Where(other => other != node)], PerSecond);
            (await load.RunAsync(TimeSpan.FromSeconds(1))).Failed.ShouldBeEmpty();
            SteadyLoad.Report report = await load.RunDuringAsync(async () =>
            {
                Signals.SendTerminate(node.Process.Id);
                (await node.Process.ExitAsync(Cancellation)).ShouldBe(0, node.Process.Output);
                await StartAsync(cluster, node, gossips);
                await Task.WhenAll(cluster.Nodes.Select(each => cluster.SeesAsync(each, 3)));
            });
            output.WriteLine($"{node.Name}: {report}");
            report.Failed.ShouldBeEmpty();
            kept.AddRange(load.AcknowledgedKeys);
        }

        await ShouldHaveAsync(cluster, kept);
        foreach (ServerNode node in cluster.Nodes) Signals.SendTerminate(node.Process.Id);
        await Task.WhenAll(cluster.Nodes.Select(node => node.Process.ExitAsync(Cancellation)));
        cluster.ShouldHaveNoWarnings();
    }

    [Fact]
    public async Task A_join_and_a_leave_under_load_fail_no_request_and_lose_no_entry()
    {
        await using var cluster = LocalCluster.WithFreePorts(3);
        ServerNode[] first = [cluster.Nodes[0], cluster.Nodes[1]];
        foreach (ServerNode node in first) await StartAsync(cluster, node, gossips: true);
        await cluster.SeesAsync(first[0], 2);
        using var load = new SteadyLoad(first, PerSecond);
        (await load.RunAsync(TimeSpan.FromSeconds(2))).Failed.ShouldBeEmpty();

        SteadyLoad.Report report = await load.RunDuringAsync(async () =>
        {
            cluster.Nodes[2].WaitsUntilReady = false;
            await StartAsync(cluster, cluster.Nodes[2], gossips: true);
            await cluster.SeesAsync(first[0], 3);
            await ShouldHaveAsync(cluster, [.. load.AcknowledgedKeys]);
            (await cluster.LeaveAsync(cluster.Nodes[2])).StatusCode.ShouldBe(HttpStatusCode.Accepted);
            (await cluster.Nodes[2].Process.ExitAsync(Cancellation)).ShouldBe(0, cluster.Nodes[2].Process.Output);
            await Task.WhenAll(first.Select(node => cluster.SeesAsync(node, 2)));
            await cluster.SettledAsync(first);
        });
        output.WriteLine($"{report}");

        report.Failed.ShouldBeEmpty();
        await ShouldHaveAsync(cluster, [.. load.AcknowledgedKeys], nodes: 2);
        cluster.ShouldHaveNoWarnings();
    }

    [Fact]
    public async Task A_join_and_a_leave_during_reads_cause_no_reload_from_the_origin()
    {
        await using var origin = new Origin();
        origin.Answer();
        await using var cluster = LocalCluster.WithFreePorts(3);
        string[] options =
            ["--join", $"127.0.0.1:{cluster.Nodes[0].PeerPort}", "--groups", $"users={origin.Address}{{key}}"];
        ServerNode[] first = [cluster.Nodes[0], cluster.Nodes[1]];
        foreach (ServerNode node in first) await node.StartAsync(options);
        string[] keys = [.. Enumerable.Range(0, 500).Select(i => $"key-{i}")];
        List<string> paths = [.. keys.Select(key => $"_geecache/users/{key}")];
        await ShouldHaveAsync(cluster, paths, nodes: 2);

        Task changes = JoinAndLeaveAsync();
        do await ShouldHaveAsync(cluster, paths, nodes: 2);
        while (!changes.IsCompleted);
        await changes;

        keys.Where(key => origin.CountOf($"/{key}") != 1).ShouldBeEmpty();
        cluster.ShouldHaveNoWarnings();

        async Task JoinAndLeaveAsync()
        {
            await cluster.Nodes[2].StartAsync(options);
            await cluster.SeesAsync(first[0], 3);
            Signals.SendTerminate(cluster.Nodes[2].Process.Id);
            await Task.WhenAll(first.Select(node => cluster.SeesAsync(node, 2)));
        }
    }

    private static Task StartAsync(LocalCluster cluster, ServerNode node, bool gossips) => gossips
        ? node.StartAsync("--join", string.Join(',', cluster.Nodes.Select(each => $"127.0.0.1:{each.PeerPort}")),
            "--memory", "64MB", "--allow-leave")
        : node.StartAsync(cluster.Nodes, "--memory", "64MB");

    private async Task ShouldHaveAsync(LocalCluster cluster, List<string> keys, int nodes = 3)
    {
        List<string> missing = [];
        foreach ((int number, string[] part) in keys.Chunk(50).Index())
        {
            HttpResponseMessage[] answers = await Task.WhenAll(
                part.Select(key => cluster.GetAsync(cluster.Nodes[number % nodes], key)));
            missing.AddRange(part.Where((_, i) => answers[i].StatusCode is not HttpStatusCode.OK));
        }

        output.WriteLine($"{keys.Count} keys were acknowledged, {missing.Count} of them are lost");
        missing.ShouldBeEmpty();
    }
}
