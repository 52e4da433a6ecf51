using static Pinyon.Hostile.Tests.Clients.RedisKinds;

namespace Pinyon.Hostile.Tests;

/// <summary>Tests other clients of real nodes beside a command that would take minutes.</summary>
public sealed class SlowCommandTests
{
    private const string Set = "large";

    private static readonly TimeSpan ReplyTimeout = TimeSpan.FromSeconds(20);

    private static readonly string EndlessRead = Encode(["SINTERCARD", "20000", .. Enumerable.Repeat(Set, 20_000)]);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Tier", "full")]
    public async Task Transactions_on_other_keys_stay_whole_while_a_client_repeats_a_slow_read()
    {
        await using var cluster = LocalCluster.WithFreePorts(3);
        int[] ports = await StartAsync(cluster);
        var slowReads = Task.WhenAll(ports.Select(async port =>
        {
            using RawClient hog = await RawClient.ConnectAsync(port);
            for (int i = 0; i < 3; i++) (await CallAsync(hog, EndlessRead)).ShouldStartWith("-");
        }));

        await Task.WhenAll(Enumerable.Range(0, 24).Select(async number =>
        {
            using RawClient client = await RawClient.ConnectAsync(ports[number % ports.Length]);
            string transfer = Encode("MULTI") + Encode("DECR", $"a{number}") + Encode("INCR", $"b{number}")
                + Encode("EXEC") + Encode("SET", $"plain{number}", "value");
            for (int count = 1; !slowReads.IsCompleted; count++)
            {
                string expected = $"+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:-{count}\r\n:{count}\r\n+OK\r\n";
                await client.SendAsync(transfer);
                (await client.ReadAsync(expected.Length).WaitAsync(ReplyTimeout, Cancellation)).ShouldBe(expected);
            }
        }));
        await slowReads;
    }

    // One of the two nodes owns the set, and the other forwards the read.
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task A_slow_read_ends_when_its_client_disconnects(int node)
    {
        await using var cluster = LocalCluster.WithFreePorts(2);
        int[] ports = await StartAsync(cluster, "--request-timeout", "30s");
        using RawClient other = await RawClient.ConnectAsync(ports[node]);
        using (RawClient hog = await RawClient.ConnectAsync(ports[node])) await hog.SendAsync(EndlessRead);

        // A write waits for a running read of its key. The read starts within the first of these writes.
        for (long start = TimeProvider.System.GetTimestamp(), i = 0; !HasLasted(start, seconds: 2); i++)
        {
            (await CallAsync(other, Encode("SADD", Set, $"new{i}"))).ShouldBe(":1");
        }
    }

    private static bool HasLasted(long start, int seconds) =>
        TimeProvider.System.GetElapsedTime(start) > TimeSpan.FromSeconds(seconds);

    private static async Task<int[]> StartAsync(LocalCluster cluster, params string[] flags)
    {
        int[] ports = [.. cluster.Nodes.Select(_ => Ports.Next())];
        await Task.WhenAll(cluster.Nodes.Select((node, i) =>
            node.StartAsync(cluster.Nodes, ["--resp", $"{ports[i]}", "--memory", "256MB", .. flags])));
        using RawClient client = await RawClient.ConnectAsync(ports[0]);
        foreach (int[] members in Enumerable.Range(0, 100_000).Chunk(2_000))
        {
            (await CallAsync(client, Encode(["SADD", Set, .. members.Select(each => $"{each}")]))).ShouldBe(":2000");
        }

        return ports;
    }

    private static async Task<string> CallAsync(RawClient client, string command)
    {
        await client.SendAsync(command);
        return await client.ReadLineAsync().WaitAsync(ReplyTimeout, Cancellation);
    }
}
