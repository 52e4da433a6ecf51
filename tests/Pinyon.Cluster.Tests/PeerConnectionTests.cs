using Pinyon.TestKit.Hosts;

namespace Pinyon.Cluster.Tests;

/// <summary>Tests when members on different hosts open connections to each other.</summary>
[Collection(typeof(RunsAlone))]
[Trait("Tier", "full")]
public sealed class PeerConnectionTests : IDisposable
{
    private readonly string _secretFile = Path.GetTempFileName();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_firewall_that_forgets_connections_causes_no_failover(bool usesGossip)
    {
        using var network = HostNetwork.Create(3);
        await using var cluster = LocalCluster.On(network);
        string[] discovery = usesGossip
            ? ["--join", cluster.Nodes[0].Peer]
            : ["--static", string.Join(',', cluster.Nodes.Select(node => node.Entry))];
        await StartAsync(cluster, cluster.Nodes, discovery);
        using var client = new HttpClient(NodeConnections.To(cluster.Nodes));
        await SendToAllCountersAsync(HttpMethod.Post, "increment", """{"value":1}""");
        int failovers = CountFailovers(cluster);

        network.ForgetConnections();

        await SendToAllCountersAsync(HttpMethod.Get, "keys", "1");
        await SendToAllCountersAsync(HttpMethod.Post, "increment", """{"value":2}""");
        CountFailovers(cluster).ShouldBe(failovers);

        Task SendToAllCountersAsync(HttpMethod method, string route, string expected) =>
            Task.WhenAll(Enumerable.Range(0, 30).Select(async counter =>
            {
                var url = new Uri(cluster.Nodes[counter % 3].Http, $"v1/groups/default/{route}/counter{counter}");
                using var request = new HttpRequestMessage(method, url);
                using HttpResponseMessage response = await client.SendAsync(request, Cancellation);
                (await response.Content.ReadAsStringAsync(Cancellation)).Trim().ShouldBe(expected);
            }));
    }

    public void Dispose() => File.Delete(_secretFile);

    private static int CountFailovers(LocalCluster cluster) =>
        cluster.Nodes.Where(node => node.IsStarted).Sum(node => node.Process.Output.AsSpan().Count(" is down"));

    private string[] GetFlags(string[] discovery) =>
        [.. discovery, "--min-members", "2", "--memory", "32MB", "--peer-secret-file", _secretFile];

    private async Task StartAsync(LocalCluster cluster, IReadOnlyList<ServerNode> nodes, string[] discovery)
    {
        await File.WriteAllTextAsync(_secretFile, new string('a', 32), Cancellation);
        await Task.WhenAll(nodes.Select(node => node.StartAsync(GetFlags(discovery))));
        await Task.WhenAll(nodes.Select(node => cluster.SeesAsync(node, nodes.Count)));
        await cluster.SettledAsync(nodes);
    }
}
