using System.Net;
using System.Text;
using System.Text.Json;
using Pinyon.TestKit.Hosts;

namespace Pinyon.TestKit.Processes;

/// <summary>A cluster whose nodes run as separate processes.</summary>
internal sealed class LocalCluster : IAsyncDisposable
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(2);

    private readonly HttpClient _client;

    public LocalCluster(IReadOnlyList<ServerNode> nodes)
    {
        Nodes = nodes;
        _client = new HttpClient(NodeConnections.To(nodes));
    }

    public IReadOnlyList<ServerNode> Nodes { get; }

    public static Task<LocalCluster> StartAsync(params IEnumerable<string> flags) => StartAsync(3, flags);

    /// <summary>Creates a cluster whose nodes have free ports and are not started yet.</summary>
    public static LocalCluster WithFreePorts(int count) =>
        new([.. Enumerable.Range(1, count).Select(i => ServerNode.WithFreePorts($"node{i}"))]);

    /// <summary>Creates a cluster with one node on each host. The nodes are not started yet.</summary>
    public static LocalCluster On(HostNetwork network, int? peerPort = null) => new([.. network.Hosts.Select(host =>
        new ServerNode($"node{host.Number}", Ports.Next(), peerPort ?? Ports.Next(), host.Address) { Host = host })]);

    public static async Task<LocalCluster> StartAsync(int count, params IEnumerable<string> flags)
    {
        LocalCluster cluster = WithFreePorts(count);
        await Task.WhenAll(cluster.Nodes.Select(node => node.StartAsync(cluster.Nodes, flags)));
        return cluster;
    }

    /// <summary>Starts three nodes that read their member list from a file.</summary>
    public static async Task<LocalCluster> StartWithFileAsync(string file)
    {
        var cluster = new LocalCluster([.. new[] { "node1", "node2", "node3" }.Select(ServerNode.WithFreePorts)]);
        await File.WriteAllLinesAsync(file, cluster.Nodes.Select(node => node.Entry));
        await Task.WhenAll(cluster.Nodes.Select(node => node.StartAsync(["--members-file", file])));
        return cluster;
    }

    /// <summary>Waits until a node sees the given number of members.</summary>
    public Task SeesAsync(ServerNode node, int members) => UntilAsync(node, $"see {members} members", async () =>
    {
        var health = new Uri(node.Http, "healthz");
        string text = await _client.GetStringAsync(health, TestContext.Current.CancellationToken);
        return text.Contains($"\"members\":{members}");
    });

    /// <summary>Waits until the migrations of a membership change end, as <c>pinyon members</c> shows.</summary>
    /// <param name="nodes">The members to check, or null for all.</param>
    public async Task SettledAsync(IEnumerable<ServerNode>? nodes = null)
    {
        foreach (ServerNode node in nodes ?? Nodes)
        {
            await UntilAsync(node, "finish moving slots", async () => await MovingAsync(node) == 0);
        }
    }

    /// <summary>Waits until the replicas of all slots are complete, so that a node can fail without a loss.</summary>
    /// <param name="nodes">The members to check, or null for all.</param>
    public async Task ReplicatedAsync(IEnumerable<ServerNode>? nodes = null)
    {
        foreach (ServerNode node in nodes ?? Nodes)
        {
            await UntilAsync(node, "resync its replicas", async () =>
                (await StatisticsAsync(node)).GetProperty("node").GetProperty("underReplicatedSlots").GetInt64() == 0);
        }
    }

    /// <summary>Returns the ring checksum of a node.</summary>
    public async Task<string> RingAsync(ServerNode node)
    {
        HttpResponseMessage answer = await GetAsync(node, "healthz");
        string text = await answer.Content.ReadAsStringAsync(TestContext.Current.CancellationToken);
        return JsonSerializer.Deserialize<JsonElement>(text).GetProperty("ring").GetString()!;
    }

    public Task<HttpResponseMessage> GetAsync(ServerNode node, string path) =>
        _client.GetAsync(new Uri(node.Http, path), TestContext.Current.CancellationToken);

    public Task<HttpResponseMessage> PostAsync(ServerNode node, string json) =>
        PostAsync(node, Encoding.UTF8.GetBytes(json));

    public Task<HttpResponseMessage> PostAsync(ServerNode node, byte[] body) =>
        _client.PostAsync(node.Http, new ByteArrayContent(body), TestContext.Current.CancellationToken);

    /// <summary>Requests that a node migrates its entries and exits. It needs <c>--allow-leave</c>.</summary>
    public Task<HttpResponseMessage> LeaveAsync(ServerNode node) =>
        _client.PostAsync(new Uri(node.Http, "leavez"), content: null, TestContext.Current.CancellationToken);

    public Task<HttpResponseMessage> DeleteAsync(ServerNode node, string path) =>
        _client.DeleteAsync(new Uri(node.Http, path), TestContext.Current.CancellationToken);

    /// <summary>The client statistics of a node.</summary>
    public async Task<ClientCounts> ClientCountsAsync(ServerNode node)
    {
        JsonElement clients = (await StatisticsAsync(node)).GetProperty("clients");
        return clients.Deserialize<ClientCounts>(JsonSerializerOptions.Web);
    }

    /// <summary>
    /// Returns the index of the node that stores a key. Removes the key to see which node's entry count drops.
    /// </summary>
    public async Task<int> FindOwnerAsync(string key)
    {
        for (int i = 0; i < Nodes.Count; i++)
        {
            long before = await EntriesAsync(Nodes[i]);
            await DeleteAsync(Nodes[0], key);
            bool held = await EntriesAsync(Nodes[i]) < before;
            await PostAsync(Nodes[0], $$"""{"{{key}}": 1}""");
            if (held)
            {
                return i;
            }
        }

        throw new InvalidOperationException($"No node has '{key}'.");
    }

    public static async Task UntilAsync(ServerNode node, string what, Func<Task<bool>> holds)
    {
        long start = TimeProvider.System.GetTimestamp();
        while (!await holds())
        {
            if (TimeProvider.System.GetElapsedTime(start) > WaitTimeout)
            {
                Assert.Fail($"{node.Name} did not {what} within {WaitTimeout.TotalSeconds} s:\n{node.Process.Output}");
            }

            await Task.Delay(TimeSpan.FromMilliseconds(20), TimeProvider.System, TestContext.Current.CancellationToken);
        }
    }

    private async Task<long> MovingAsync(ServerNode node)
    {
        JsonElement migration = (await StatisticsAsync(node)).GetProperty("node").GetProperty("migration");
        return migration.GetProperty("slotsImporting").GetInt64() + migration.GetProperty("slotsMigrating").GetInt64();
    }

    private async Task<long> EntriesAsync(ServerNode node) =>
        (await StatisticsAsync(node)).GetProperty("groups").GetProperty("default").GetProperty("store")
            .GetProperty("entries").GetInt64();

    private async Task<JsonElement> StatisticsAsync(ServerNode node)
    {
        HttpResponseMessage answer = await GetAsync(node, "statz");
        string text = await answer.Content.ReadAsStringAsync(TestContext.Current.CancellationToken);
        return JsonSerializer.Deserialize<JsonElement>(text);
    }

    /// <summary>
    /// Asserts that every node still responds to a valid request. Tests of invalid input end with this check.
    /// </summary>
    public async Task ShouldAnswerAsync()
    {
        foreach (ServerNode node in Nodes)
        {
            var key = $"good-{node.Name}";
            (await PostAsync(node, $$"""{"{{key}}": 1}""")).StatusCode.ShouldBe(HttpStatusCode.OK, node.Process.Output);
            foreach (ServerNode other in Nodes)
            {
                HttpResponseMessage answer = await GetAsync(other, key);
                string text = await answer.Content.ReadAsStringAsync(TestContext.Current.CancellationToken);
                text.ShouldBe($$"""{"{{key}}": 1}""");
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        foreach (ServerNode node in Nodes)
        {
            await node.DisposeAsync();
        }
    }
}
