using Pinyon.TestKit.Hosts;

namespace Pinyon.Cluster.Tests;

/// <summary>Tests that new nodes find the running cluster on a faulty network, and found no second one.</summary>
[Collection(typeof(RunsAlone))]
[Trait("Tier", "full")]
public sealed class FoundingTests : IDisposable
{
    private const int PeerPort = 7946;
    private const string Service = "members:7946";

    private readonly HostNetwork _network = HostNetwork.Create(5);
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("--join")]
    [InlineData("--dns")]
    [InlineData("--static")]
    public async Task Two_new_nodes_that_reach_only_each_other_wait_for_the_running_cluster(string discovery)
    {
        using var dns = new DnsServer(_network, FindAddresses);
        await using var cluster = LocalCluster.On(_network, PeerPort);
        string[] flags = GetFlags(cluster, discovery, secret: 'a');
        await Task.WhenAll(cluster.Nodes.Take(3).Select(node => node.StartAsync(flags)));
        await IncrementAsync(cluster.Nodes[0], by: 1_000, expected: 1_000);
        ServerNode[] newcomers = [.. cluster.Nodes.Skip(3)];
        _network.CutOff(_network.Hosts[3], _network.Hosts[4]);

        await ShouldWaitAsync(cluster, newcomers, flags, TimeSpan.FromSeconds(20), reason: "is silent");
        _network.Heal();

        await Task.WhenAll(newcomers.Select(node => node.Process.LineAsync("is ready", Cancellation)));
        await IncrementAsync(newcomers[0], by: 1, expected: 1_001);
    }

    [Theory]
    [InlineData("--join")]
    [InlineData("--dns")]
    [InlineData("--static")]
    public async Task Two_new_nodes_with_the_same_wrong_secret_stay_unready_and_say_why(string discovery)
    {
        using var dns = new DnsServer(_network, FindAddresses);
        await using var cluster = LocalCluster.On(_network, PeerPort);
        string[] flags = GetFlags(cluster, discovery, secret: 'a');
        await Task.WhenAll(cluster.Nodes.Take(2).Select(node => node.StartAsync(flags)));
        string[] wrong = GetFlags(cluster, discovery, secret: 'b');

        await ShouldWaitAsync(cluster, [.. cluster.Nodes.Skip(3)], wrong, TimeSpan.FromSeconds(5), "peer credentials");

        await cluster.Nodes[2].StartAsync(flags); // Their refusals do not keep a correct node from joining.
    }

    [Theory]
    [InlineData("--join", false)]
    [InlineData("--join", true)]
    [InlineData("--dns", false)]
    [InlineData("--static", true)]
    public async Task A_node_joins_although_DNS_answers_take_more_than_a_second(string discovery, bool advertisesNames)
    {
        using var dns = new DnsServer(_network, FindAddresses) { Delay = TimeSpan.FromSeconds(1.2) };
        await using var cluster = LocalCluster.On(_network, PeerPort);
        string[] flags = GetFlags(cluster, discovery, secret: 'a');
        await Task.WhenAll(cluster.Nodes.Take(2).Select(StartAsync));
        await IncrementAsync(cluster.Nodes[0], by: 1_000, expected: 1_000);

        await StartAsync(cluster.Nodes[2]);

        await IncrementAsync(cluster.Nodes[2], by: 1, expected: 1_001);

        Task StartAsync(ServerNode node) =>
            node.StartAsync([.. flags, "--advertise", advertisesNames ? $"{node.Name}:{PeerPort}" : node.Peer]);
    }

    public void Dispose()
    {
        _network.Dispose();
        _directory.Delete(recursive: true);
    }

    private static async Task ShouldWaitAsync(
        LocalCluster cluster, ServerNode[] nodes, string[] flags, TimeSpan duration, string reason)
    {
        foreach (ServerNode node in nodes) node.WaitsUntilReady = false;
        await Task.WhenAll(nodes.Select(node => node.StartAsync(flags)));
        await Task.Delay(duration, TimeProvider.System, Cancellation);
        foreach (ServerNode node in nodes)
        {
            using HttpResponseMessage readiness = await cluster.GetAsync(node, "healthz/ready");
            (await readiness.Content.ReadAsStringAsync(Cancellation)).ShouldContain("waiting");
            await node.Process.LineAsync(reason, Cancellation);
        }
    }

    // Uses so many counters that each member owns some.
    private static async Task IncrementAsync(ServerNode node, int by, int expected)
    {
        using var client = new HttpClient(NodeConnections.To([node]));
        for (int counter = 0; counter < 30; counter++)
        {
            var url = new Uri(node.Http, $"v1/groups/default/increment/counter{counter}?by={by}");
            using HttpResponseMessage response = await client.PostAsync(url, content: null, Cancellation);
            string sum = await response.Content.ReadAsStringAsync(Cancellation);
            sum.Trim().ShouldBe($$"""{"value":{{expected}}}""", node.Process.Output);
        }
    }

    private IEnumerable<string> FindAddresses(string name) =>
        _network.Hosts.Where(host => name == "members" || name == $"node{host.Number}").Select(host => host.Address);

    private string[] GetFlags(LocalCluster cluster, string discovery, char secret)
    {
        string file = Path.Combine(_directory.FullName, $"{secret}");
        File.WriteAllText(file, new string(secret, 32));
        string list = string.Join(',', cluster.Nodes.Select(node => $"{node.Name}={node.Name}:{PeerPort}"));
        string source = discovery is "--static" ? list : Service;
        return [discovery, source, "--min-members", "2", "--memory", "32MB", "--peer-secret-file", file];
    }
}
