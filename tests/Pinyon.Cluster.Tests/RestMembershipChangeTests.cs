using System.Text.Json;

namespace Pinyon.Cluster.Tests;

/// <summary>Tests every REST operation on entries while real nodes join, leave and are killed.</summary>
public sealed class RestMembershipChangeTests
{
    private const string Group = "/v1/groups/default";

    private static readonly byte[] LargeValue = [.. Enumerable.Range(0, 100_000).Select(number => (byte)number)];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Every_REST_operation_succeeds_during_a_join_and_a_leave()
    {
        await using var cluster = LocalCluster.WithFreePorts(3);
        await StartAsync(cluster, count: 2);
        using var client = new RestClient(cluster.Nodes[0].Http);

        // On a busy machine, the first large write between two nodes can time out while its code is compiled.
        for (int i = 0; i < 8; i++) await client.SendBytesAsync($"PUT {Group}/keys/warm-up{i}", LargeValue);

        await RepeatDuringAsync(() => StartAsync(cluster, count: 3), round => RunRoundAsync(client, round));
        await RepeatDuringAsync(LeaveAsync, round => RunRoundAsync(client, round));

        Task LeaveAsync()
        {
            Signals.SendTerminate(cluster.Nodes[1].Process.Id);
            return cluster.Nodes[1].Process.ExitAsync(Cancellation);
        }
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task Every_REST_operation_succeeds_after_a_node_is_killed()
    {
        await using var cluster = LocalCluster.WithFreePorts(3);
        await StartAsync(cluster, count: 3);
        using var client = new RestClient(cluster.Nodes[0].Http);

        Signals.SendKill(cluster.Nodes[1].Process.Id);
        await cluster.Nodes[1].Process.ExitAsync(Cancellation);
        await RepeatDuringAsync(SettleAsync, async key =>
        {
            (await client.SendAsync($"PUT {Group}/keys/{key}", "1")).ShouldHaveStatus(204);
            (await ScanAsync(client, "keys", key)).ShouldContain(key);
            (await client.SendAsync($"POST {Group}/invalidate?prefix={key}")).ShouldHaveStatus(204);
            (await client.SendAsync($"GET {Group}/keys/{key}")).ShouldHaveStatus(404);
            (await client.SendAsync($"PUT {Group}/keys/{key}", "1")).ShouldHaveStatus(204);
            (await client.SendAsync($"GET {Group}/keys/{key}")).ShouldHaveStatus(200);
            (await client.SendAsync($"POST {Group}/increment/{key}")).ShouldHaveStatus(200);
            (await client.SendAsync($"PATCH {Group}/keys/{key}?ttl=1h")).ShouldHaveStatus(204);
            (await client.SendAsync($"GET {Group}/explain/{key}")).ShouldHaveStatus(200);
            (await client.SendAsync($"GET {Group}/keys/{key}:x?lease=1s")).ShouldHaveStatus(404);
        });

        for (int round = 0; round < 10; round++) await RunRoundAsync(client, $"afterwards{round}");

        async Task SettleAsync()
        {
            ServerNode[] survivors = [cluster.Nodes[0], cluster.Nodes[2]];
            await Task.WhenAll(survivors.Select(node => cluster.SeesAsync(node, 2)));
            await cluster.SettledAsync(survivors);
        }
    }

    /// <summary>Starts nodes until the given number are running, and waits until their slots have migrated.</summary>
    private static async Task StartAsync(LocalCluster cluster, int count)
    {
        ServerNode[] nodes = [.. cluster.Nodes.Take(count)];
        foreach (ServerNode node in nodes.Where(node => !node.IsStarted))
        {
            await node.StartAsync("--join", nodes[0].Peer, "--memory", "64MB", "--groups", "default;replicas=1,other");
        }

        await Task.WhenAll(nodes.Select(node => cluster.SeesAsync(node, count)));
    }

    private static async Task RepeatDuringAsync(Func<Task> change, Func<string, Task> runRound)
    {
        Task changing = change();
        do
        {
            await runRound(Guid.NewGuid().ToString("N"));
        }
        while (!changing.IsCompleted);
        await changing;
    }

    private static async Task RunRoundAsync(RestClient client, string name)
    {
        string key = $"{Group}/keys/{name}";
        string tag = (await client.SendBytesAsync($"PUT {key}?tag={name}", LargeValue, "Content-Type: a/b"))
            .ShouldHaveStatus(204).ETag;
        RestReply range = await client.SendAsync($"GET {key}", null, "Range: bytes=-3", $"If-Match: {tag}");
        range.ShouldHaveStatus(206).Body.ShouldBe(LargeValue[^3..]);
        range.Headers["Content-Type"].ShouldBe("a/b");
        (await client.SendAsync($"PATCH {key}?ttl=1h", null, $"If-Match: {tag}")).ShouldHaveStatus(204);
        (await client.SendAsync($"GET {Group}/explain/{name}")).ShouldHaveStatus(200);
        (await client.SendAsync($"POST {Group}/invalidate?tag={name}")).ShouldHaveStatus(204);

        // A lease ends when its key moves to another owner.
        string lease = (await client.SendAsync($"GET {key}?lease=1s")).ShouldHaveStatus(404).Headers["Pinyon-Lease"];
        (await client.SendAsync($"PUT {key}", "x", $"Pinyon-Lease: {lease}")).Status.ShouldBeOneOf(204, 409);
        (await client.SendAsync($"DELETE {Group}/leases/{name}", null, $"Pinyon-Lease: {lease}")).ShouldHaveStatus(409);

        (await client.SendAsync($"POST {Group}/increment/{name}:n?by=2")).Text.ShouldBe("{\"value\":2}\n");
        (await client.SendAsync($"DELETE {key}:n")).ShouldHaveStatus(204);

        string[] keys = [.. Enumerable.Range(0, 10).Select(number => $"{name}:{number}")];
        await BatchAsync("set", new { entries = keys.Select(each => new { key = each, value = "" }) }, "stored");
        await BatchAsync("get", new { keys }, "found");
        await BatchAsync("delete", new { keys = keys[1..] }, "deleted");
        (await client.SendAsync($"POST {Group}/invalidate?prefix={name}")).ShouldHaveStatus(204);
        (await client.SendAsync($"HEAD {key}:0")).ShouldHaveStatus(404);

        (await ScanAsync(client, "keys", name)).ShouldBeEmpty();
        (await ScanAsync(client, "entries", name)).ShouldBeEmpty();
        (await client.SendAsync("POST /v1/groups/other/clear")).ShouldHaveStatus(204);

        async Task BatchAsync(string operation, object body, string success)
        {
            RestReply reply = await client.SendAsync($"POST {Group}/batch/{operation}", JsonSerializer.Serialize(body));
            reply.ShouldHaveStatus(200).Json.GetProperty("results").EnumerateArray()
                .ShouldAllBe(result => result.GetProperty(success).GetBoolean(), reply.Text);
        }
    }

    /// <summary>Returns the keys with a prefix from all pages of a scan of "keys" or "entries".</summary>
    private static async Task<List<string?>> ScanAsync(RestClient client, string list, string prefix)
    {
        List<string?> keys = [];
        for (string? cursor = ""; cursor is not null;)
        {
            RestReply reply = await client.SendAsync($"GET {Group}/{list}?prefix={prefix}&cursor={cursor}");
            JsonElement page = reply.ShouldHaveStatus(200).Json;
            keys.AddRange(page.GetProperty(list).EnumerateArray().Select(item => item.GetProperty("key").GetString()));
            cursor = page.GetProperty("cursor").GetString();
        }

        return keys;
    }
}
