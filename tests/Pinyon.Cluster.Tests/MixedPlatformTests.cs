using StackExchange.Redis;

namespace Pinyon.Cluster.Tests;

/// <summary>Clusters of a native node, an arm64 node under QEMU and a Windows node under Wine.</summary>
[Trait("Tier", "release")]
public sealed class MixedPlatformTests
{
    private static readonly string[] Flags = ["--memory", "64MB", "--request-timeout", "30s", "--allow-leave"];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Nodes_on_three_platforms_share_values_and_run_scripts_and_migrate_slots()
    {
        await using var cluster = LocalCluster.WithFreePorts(3);
        cluster.Nodes[1].Platform = Emulator.Arm64;
        cluster.Nodes[2].Platform = Emulator.Windows;
        int respPort = Ports.Next(count: 3);
        await StartAsync(cluster, node => ["--resp", $"{respPort + node}"]);

        await WriteValuesAsync(cluster);

        for (int node = 0; node < 3; node++)
        {
            await ShouldServeAsync(cluster.Nodes[node]);
            await using ConnectionMultiplexer redis = await ConnectionMultiplexer.ConnectAsync(
                $"127.0.0.1:{respPort + node},connectTimeout=60000,syncTimeout=60000");
            IDatabase database = redis.GetDatabase();
            ((string?)await database.ScriptEvaluateAsync("return redis.call('echo', 6 * 7)")).ShouldBe("42");

            // A Lua error unwinds the native stack, which differs on each platform.
            await Should.ThrowAsync<RedisServerException>(database.ScriptEvaluateAsync("redis.call('nothing')"));
        }

        foreach (ServerNode node in cluster.Nodes.Skip(1))
        {
            (await cluster.LeaveAsync(node)).EnsureSuccessStatusCode();
            (await node.Process.ExitAsync(Cancellation)).ShouldBe(0, node.Process.Output);
            await ShouldServeAsync(cluster.Nodes[0]);
        }
    }

    // Wine cannot create the key of a member's certificate.
    [Fact]
    public async Task A_cluster_with_a_secret_accepts_an_Arm64_node()
    {
        await using var cluster = LocalCluster.WithFreePorts(2);
        cluster.Nodes[1].Platform = Emulator.Arm64;
        string secret = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());
        try
        {
            await StartAsync(cluster, _ => ["--peer-secret-file", secret, "--generate-secret"]);

            await WriteValuesAsync(cluster);

            foreach (ServerNode node in cluster.Nodes) await ShouldServeAsync(node);
        }
        finally
        {
            File.Delete(secret);
        }
    }

    private static async Task StartAsync(LocalCluster cluster, Func<int, string[]> getFlags)
    {
        foreach ((int index, ServerNode node) in cluster.Nodes.Index())
        {
            await node.StartAsync([.. Flags, "--join", cluster.Nodes[0].Peer, .. getFlags(index)]);
        }

        await Task.WhenAll(cluster.Nodes.Select(node => cluster.SeesAsync(node, cluster.Nodes.Count)));
    }

    private static async Task WriteValuesAsync(LocalCluster cluster)
    {
        foreach (int key in Enumerable.Range(0, 30))
        {
            using var client = new RestClient(cluster.Nodes[key % cluster.Nodes.Count].Http);
            (await client.SendBytesAsync($"PUT {GetPath(key)}", GetValue(key))).Status.ShouldBeInRange(200, 204);
        }
    }

    // An emulated node can take seconds to compile code. It counts as down meanwhile, and reads of its keys miss.
    private static async Task ShouldServeAsync(ServerNode node)
    {
        using var client = new RestClient(node.Http);
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(200));
        long start = TimeProvider.System.GetTimestamp();
        foreach (int key in Enumerable.Range(0, 30))
        {
            RestReply reply;
            while ((reply = await client.SendAsync($"GET {GetPath(key)}")).Status is 404 or 503)
            {
                TimeProvider.System.GetElapsedTime(start).TotalMinutes.ShouldBeLessThan(2, node.Process.Output);
                await timer.WaitForNextTickAsync(Cancellation);
            }

            reply.ShouldHaveStatus(200).Body.SequenceEqual(GetValue(key)).ShouldBeTrue($"key{key} at {node.Name}");
        }
    }

    private static string GetPath(int key) => $"/v1/groups/default/keys/key{key}";

    // The sizes range from empty to values that members stream.
    private static byte[] GetValue(int key)
    {
        byte[] value = new byte[key * key * 200];
        new Random(key).NextBytes(value);
        return value;
    }
}
