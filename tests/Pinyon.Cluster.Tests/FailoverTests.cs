using System.Net;
using System.Text.Json.Nodes;

namespace Pinyon.Cluster.Tests;

/// <summary>
/// Tests the failover guarantee with real processes: a killed or frozen owner fails no request of the other nodes'
/// clients.
/// </summary>
/// <remarks>
/// Latency depends on the machine, so these tests only print it. Tests in virtual time check its bounds.
/// </remarks>
[Collection(typeof(RunsAlone))]
public sealed class FailoverTests(ITestOutputHelper output)
{
    private const int PerSecond = 2_000;

    /// <summary>New processes are slow until the JIT compiler has warmed up.</summary>
    private static readonly TimeSpan WarmUp = TimeSpan.FromSeconds(8);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("tcp")]
    [InlineData("grpc", Traits = ["Tier", "full"])]
    public async Task Killing_a_node_under_load_fails_no_request(string transport)
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync("--peer-transport", transport);
        using var load = new SteadyLoad([cluster.Nodes[0], cluster.Nodes[1]], PerSecond);
        output.WriteLine($"before: {await load.RunAsync(WarmUp)}");

        Task<SteadyLoad.Report> running = load.RunAsync(TimeSpan.FromSeconds(5));
        await load.UnderWay.WaitAsync(Cancellation);
        Signals.SendKill(cluster.Nodes[2].Process.Id);
        SteadyLoad.Report killed = await running;
        output.WriteLine($"killed: {killed}");

        killed.Failed.ShouldBeEmpty();
    }

    [Theory]
    [InlineData("tcp")]
    [InlineData("grpc", Traits = ["Tier", "full"])]
    public async Task Killing_a_node_fails_no_write_to_the_keys_in_its_near_cache(string transport)
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync("--peer-transport", transport);
        string[] keys = [.. Enumerable.Range(0, 12).Select(i => $"hot-{i}")];
        foreach (string key in keys) await SetAsync(key);
        for (int round = 0; round < 100 || !await HasNearCacheEntriesAsync(cluster, cluster.Nodes[2]); round++)
        {
            round.ShouldBeLessThan(2_000, "no copy was made");
            await Task.WhenAll(cluster.Nodes.SelectMany(node => keys.Select(key => cluster.GetAsync(node, key))));
        }

        Signals.SendKill(cluster.Nodes[2].Process.Id);
        long killed = TimeProvider.System.GetTimestamp();
        await Task.WhenAll(keys.Select(SetAsync));

        output.WriteLine($"longest write: {TimeProvider.System.GetElapsedTime(killed).TotalMilliseconds:0} ms");

        async Task SetAsync(string key) =>
            (await cluster.PostAsync(cluster.Nodes[0], $"{{\"{key}\": 1}}")).StatusCode.ShouldBe(HttpStatusCode.OK);
    }

    [Theory]
    [InlineData("tcp")]
    [InlineData("grpc")]
    [Trait("Tier", "full")]
    public async Task Freezing_a_node_under_load_fails_no_request_and_loses_no_write(string transport)
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync("--peer-transport", transport);
        ServerNode frozen = cluster.Nodes[2];
        using var load = new SteadyLoad([cluster.Nodes[0], cluster.Nodes[1]], PerSecond);
        output.WriteLine($"before: {await load.RunAsync(WarmUp)}");

        Signals.Freeze(frozen.Process.Id);
        SteadyLoad.Report first = await load.RunAsync(TimeSpan.FromSeconds(3));
        output.WriteLine($"frozen, the first 3 s: {first}");
        SteadyLoad.Report then = await load.RunAsync(TimeSpan.FromSeconds(7));
        output.WriteLine($"frozen, 7 s more: {then}");
        Signals.Thaw(frozen.Process.Id);
        SteadyLoad.Report back = await load.RunAsync(TimeSpan.FromSeconds(3));
        output.WriteLine($"back: {back}");

        first.Failed.Concat(then.Failed).Concat(back.Failed).ShouldBeEmpty();
        string[] lost = await MissingAsync(cluster, load.AcknowledgedKeys);
        output.WriteLine($"{load.AcknowledgedKeys.Count()} keys were acknowledged, {lost.Length} of them are lost");
        lost.ShouldBeEmpty();
    }

    [Theory]
    [InlineData("tcp")]
    [InlineData("grpc")]
    public async Task Killing_a_node_loses_no_entry_of_a_replicated_group(string transport)
    {
        await using LocalCluster cluster =
            await LocalCluster.StartAsync("--groups", "default;replicas=1", "--peer-transport", transport);
        string members = string.Join(',', Enumerable.Range(0, 30).Select(i => $"\"key-{i}\":{i}"));
        (await cluster.PostAsync(cluster.Nodes[0], $"{{{members}}}")).StatusCode.ShouldBe(HttpStatusCode.OK);

        Signals.SendKill(cluster.Nodes[2].Process.Id);
        await cluster.Nodes[2].Process.ExitAsync(Cancellation);

        HttpResponseMessage[] answers = await Task.WhenAll(
            Enumerable.Range(0, 30).Select(i => cluster.GetAsync(cluster.Nodes[i % 2], $"key-{i}")));
        answers.ShouldAllBe(answer => answer.StatusCode == HttpStatusCode.OK);
        for (int i = 0; i < answers.Length; i++)
        {
            (await answers[i].Content.ReadAsStringAsync(Cancellation)).ShouldContain($"\"key-{i}\": {i}");
        }
    }

    [Theory]
    [InlineData("tcp")]
    [InlineData("grpc")]
    [Trait("Tier", "full")]
    public async Task Freezing_two_nodes_at_once_fails_no_write_and_leaves_no_later_increment_in_doubt(string transport)
    {
        await using LocalCluster cluster =
            await LocalCluster.StartAsync(4, "--groups", "default;replicas=2", "--peer-transport", transport);
        using var client = new RestClient(cluster.Nodes[0].Http);
        string[] keys = [.. Enumerable.Range(0, 60).Select(i => $"counter-{i}")];
        await Task.WhenAll(keys.Select(key => SetAsync(key, "1")));
        RestReply[] reports = await Task.WhenAll(
            keys.Select(key => client.SendAsync($"GET /v1/groups/default/explain/{key}")));
        string[] frozenNames = [cluster.Nodes[2].Name, cluster.Nodes[3].Name];
        string counter = keys[Array.FindIndex(reports, report =>
            frozenNames.Contains(report.Json.GetProperty("owner").GetString())
            && frozenNames.Contains(report.Json.GetProperty("fallbackNodes")[0].GetString()))];

        // Write only one key, because the writes of other keys would detect the frozen fallback node sooner.
        Signals.Freeze(cluster.Nodes[2].Process.Id);
        Signals.Freeze(cluster.Nodes[3].Process.Id);
        long frozen = TimeProvider.System.GetTimestamp();
        await SetAsync(counter, "41");
        output.WriteLine($"first write: {TimeProvider.System.GetElapsedTime(frozen).TotalMilliseconds:0} ms");

        RestReply increment;
        while ((increment = await client.SendAsync($"POST /v1/groups/default/increment/{counter}")).Status == 503)
        {
            increment.Json.GetProperty("code").GetString().ShouldBe("update_refused");
            TimeProvider.System.GetElapsedTime(frozen).ShouldBeLessThan(TimeSpan.FromMinutes(1));
            await Task.Delay(TimeSpan.FromMilliseconds(250), TimeProvider.System, Cancellation);
        }

        output.WriteLine($"first increment: {TimeProvider.System.GetElapsedTime(frozen).TotalMilliseconds:0} ms");
        increment.ShouldHaveStatus(200);
        (await client.SendAsync($"GET /v1/groups/default/keys/{counter}")).Body.ShouldBe("42"u8.ToArray());
        Signals.Thaw(cluster.Nodes[2].Process.Id);
        Signals.Thaw(cluster.Nodes[3].Process.Id);

        async Task SetAsync(string key, string value) =>
            (await client.SendAsync($"PUT /v1/groups/default/keys/{key}", value)).ShouldHaveStatus(204);
    }

    private static async Task<bool> HasNearCacheEntriesAsync(LocalCluster cluster, ServerNode node)
    {
        using HttpResponseMessage answer = await cluster.GetAsync(node, "statz");
        JsonNode statistics = JsonNode.Parse(await answer.Content.ReadAsStringAsync(Cancellation))!;
        return (long)statistics["groups"]!["default"]!["nearCache"]!["hits"]! > 0;
    }

    /// <summary>Returns the acknowledged keys that a node does not find.</summary>
    private static async Task<string[]> MissingAsync(LocalCluster cluster, IEnumerable<string> keys)
    {
        List<string> missing = [];
        foreach ((int number, string[] part) in keys.Chunk(50).Index())
        {
            HttpResponseMessage[] answers = await Task.WhenAll(
                part.Select(key => cluster.GetAsync(cluster.Nodes[number % 3], key)));
            missing.AddRange(part.Where((_, i) => answers[i].StatusCode is not HttpStatusCode.OK));
        }

        return [.. missing];
    }
}
