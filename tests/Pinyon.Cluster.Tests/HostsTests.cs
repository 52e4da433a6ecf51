using System.Net;
using Pinyon.TestKit;
using Pinyon.TestKit.Hosts;

namespace Pinyon.Cluster.Tests;

/// <summary>
/// Tests the failover guarantee between hosts. Packets to a disconnected host are silently dropped, as with an
/// unplugged cable.
/// </summary>
[Collection(typeof(RunsAlone))]
[Trait("Tier", "full")]
public sealed class HostsTests(ITestOutputHelper output)
{
    private const int PerSecond = 500;

    private const int Keys = 200;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Isolating_a_host_fails_no_request_on_other_hosts_and_loses_no_key()
    {
        using var network = HostNetwork.Create(3);
        await using LocalCluster cluster = await StartAsync(network);
        ServerNode[] others = [cluster.Nodes[0], cluster.Nodes[1]];
        using var load = new SteadyLoad(others, PerSecond);
        output.WriteLine($"before: {await load.RunAsync(TimeSpan.FromSeconds(4))}");

        SteadyLoad.Report report = await load.RunDuringAsync(async () =>
        {
            network.CutOff(network.Hosts[2]);
            await Task.WhenAll(others.Select(node => cluster.SeesAsync(node, 2)));
            network.Heal();
            await Task.WhenAll(cluster.Nodes.Select(node => cluster.SeesAsync(node, 3)));
            await cluster.SettledAsync();
        });
        output.WriteLine($"cut off, and back: {report}");

        report.Failed.ShouldBeEmpty();
        (await FindWrongAsync(cluster, load.AcknowledgedKeys, HttpStatusCode.OK)).ShouldBeEmpty();
    }

    [Fact]
    public async Task A_one_way_partition_fails_no_request_at_the_third_node()
    {
        using var network = HostNetwork.Create(3);
        await using LocalCluster cluster = await StartAsync(network);
        using var load = new SteadyLoad([cluster.Nodes[2]], PerSecond);
        output.WriteLine($"before: {await load.RunAsync(TimeSpan.FromSeconds(4))}");

        network.Cut(network.Hosts[0], network.Hosts[1]);
        SteadyLoad.Report report = await load.RunAsync(TimeSpan.FromSeconds(10));
        output.WriteLine($"cut: {report}");

        report.Failed.ShouldBeEmpty();
        await Task.WhenAll(cluster.Nodes.Select(node => cluster.SeesAsync(node, 3)));
        string[] gone = [.. cluster.Nodes.SelectMany(node => node.Process.Output.Split('\n'))
            .Where(line => line.Contains("Departed:"))];
        gone.ShouldBeEmpty();
    }

    [Theory]
    [InlineData("default;replicas=0")]
    [InlineData("")]
    public async Task Both_halves_of_a_partition_serve_and_the_newest_writes_win_after_healing(string groups)
    {
        using var network = HostNetwork.Create(4);
        await using LocalCluster cluster = await StartAsync(network, groups);
        ServerNode left = cluster.Nodes[0], right = cluster.Nodes[2];
        foreach (string name in new[] { "left", "right", "gone-left", "gone-right" })
        {
            await SetAsync(cluster, left, name, "before");
        }

        network.CutOff(network.Hosts[2], network.Hosts[3]);
        await Task.WhenAll(cluster.Nodes.Select(node => cluster.SeesAsync(node, 2)));
        await SetAsync(cluster, right, "left", "older");
        await SetAsync(cluster, left, "left", "newer");
        await SetAsync(cluster, left, "right", "older");
        await SetAsync(cluster, right, "right", "newer");
        await DeleteAsync(cluster, left, "gone-left");
        await DeleteAsync(cluster, right, "gone-right");
        long healed = TimeProvider.System.GetTimestamp();
        network.Heal();
        await Task.WhenAll(cluster.Nodes.Select(node => cluster.SeesAsync(node, 4)));
        output.WriteLine($"one view after {TimeProvider.System.GetElapsedTime(healed).TotalSeconds:0.0} s");
        await cluster.SettledAsync();

        (await Task.WhenAll(cluster.Nodes.Select(cluster.RingAsync))).Distinct().ShouldHaveSingleItem();

        // The guarantee lets the halves converge after they agree on the members. The simulation checks its time limit.
        await Wait.UntilAsync(async () => await FindOutdatedAsync() is []);
        (await FindOutdatedAsync()).ShouldBeEmpty();

        async Task<List<string>> FindOutdatedAsync() =>
        [
            .. await FindWrongAsync(cluster, [.. KeysOf("left"), .. KeysOf("right")], HttpStatusCode.OK, "newer"),
            .. await FindWrongAsync(
                cluster, [.. KeysOf("gone-left"), .. KeysOf("gone-right")], HttpStatusCode.NotFound),
        ];
    }

    internal static async Task<LocalCluster> StartAsync(HostNetwork network, string groups = "")
    {
        var cluster = LocalCluster.On(network);
        string[] flags =
        [
            "--join", string.Join(',', cluster.Nodes.Select(node => node.Peer)), "--insecure-peers", "on",
            "--memory", "64MB", .. groups.Length > 0 ? new[] { "--groups", groups } : [],
        ];
        await Task.WhenAll(cluster.Nodes.Select(node => node.StartAsync(flags)));
        await Task.WhenAll(cluster.Nodes.Select(node => cluster.SeesAsync(node, network.Hosts.Count)));
        return cluster;
    }

    private static IEnumerable<string> KeysOf(string name) => Enumerable.Range(0, Keys).Select(i => $"{name}-{i}");

    private static async Task SetAsync(LocalCluster cluster, ServerNode node, string name, string value)
    {
        string members = string.Join(',', KeysOf(name).Select(key => $"\"{key}\":\"{value}\""));
        HttpResponseMessage answer = await cluster.PostAsync(node, $"{{{members}}}");
        answer.StatusCode.ShouldBe(HttpStatusCode.OK, node.Process.Output);
    }

    private static async Task DeleteAsync(LocalCluster cluster, ServerNode node, string name)
    {
        HttpResponseMessage[] answers = await Task.WhenAll(
            KeysOf(name).Select(key => cluster.DeleteAsync(node, key)));
        answers.ShouldAllBe(answer => answer.StatusCode == HttpStatusCode.OK);
    }

    /// <summary>
    /// Checks a third of the keys through each node, so that every node forwards requests to every other node.
    /// </summary>
    private static async Task<List<string>> FindWrongAsync(
        LocalCluster cluster, IEnumerable<string> keys, HttpStatusCode code, string value = "")
    {
        List<string> wrong = [];
        foreach ((int number, string[] part) in keys.Chunk(50).Index())
        {
            string[] answers = await Task.WhenAll(part.Select(async key =>
            {
                ServerNode node = cluster.Nodes[number % cluster.Nodes.Count];
                HttpResponseMessage answer = await cluster.GetAsync(node, key);
                string text = await answer.Content.ReadAsStringAsync(Cancellation);
                return answer.StatusCode == code && text.Contains(value) ? "" : $"{key} at {node.Name}: {text}";
            }));
            wrong.AddRange(answers.Where(answer => answer.Length > 0));
        }

        return wrong;
    }
}
