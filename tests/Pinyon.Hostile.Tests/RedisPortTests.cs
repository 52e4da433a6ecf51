using System.Net;
using System.Text.Json;
using Pinyon.Hostile.Tests.Clients;
using static Pinyon.Hostile.Tests.Clients.RedisKinds;

namespace Pinyon.Hostile.Tests;

/// <summary>Tests each kind of hostile Redis client against real nodes.</summary>
public sealed class RedisPortTests(ITestOutputHelper output)
{
    /// <summary>Nearly all of the 192 connections that a node in a 128 MB container accepts.</summary>
    private const int Connections = 170;

    private const string Ok = "+OK\r\n";

    private static readonly TimeSpan AttackDuration = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan ReplyTimeout = TimeSpan.FromSeconds(30);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Every_kind_of_invalid_input_gets_a_clear_error()
    {
        (string Kind, string Error)[] cases =
        [
            ("announced", "-ERR Protocol error: invalid bulk length; a command may have at most 6291456 bytes"),
            ("nested", "-ERR Protocol error: expected '$', got '*'"),
            ("inline", "-ERR Protocol error: too big inline request"),
            ("http", "-ERR This port speaks the Redis protocol. Send HTTP requests to the --http port"),
            ("lying", "-ERR Protocol error: a bulk string does not have its announced length"),
            ("multi", "-ERR a transaction and its watched keys can use at most 6291456 bytes"),
            ("exec", "-ERR The command was executed, but its reply is too large"),
        ];
        int port = Ports.Next();
        await using LocalCluster cluster = await LocalCluster.StartAsync(1, "--resp", $"{port}", "--max-body", "6MB");
        using RawClient good = await RawClient.ConnectAsync(port);
        await ExpectAsync(good, Encode("SET", HostileKind.SmallValueKey, new string('x', 60_000)), Ok);

        foreach ((string name, string error) in cases)
        {
            HostileKind kind = All.Single(each => each.Name == $"redis-{name}");
            using RawClient client = await RawClient.ConnectAsync(port);
            Task<string> replies = client.ReadToEndAsync();

            // A thousand repeats exceed both the announced length of a value and the limit of a transaction.
            // QUIT ends the connection, because closing the sending half would cancel a long read.
            IEnumerable<byte> repeats = Enumerable.Repeat(kind.RepeatedBytes, 1000).SelectMany(bytes => bytes);
            await client.SendAsync([.. kind.Bytes, .. repeats, .. "QUIT\r\n"u8]);

            (await replies.WaitAsync(ReplyTimeout, Cancellation)).ShouldContain(error);
        }

        await ExpectAsync(good, Encode("EXISTS", HostileKind.SmallValueKey, "a"), ":1\r\n");
    }

    // In the cluster of two, one node owns the key of an attack, and the other forwards its commands.
    [Theory]
    [InlineData(1, 0)]
    [InlineData(2, 0)]
    [InlineData(2, 1)]
    [Trait("Tier", "full")]
    public async Task A_node_in_a_128_MB_container_keeps_serving_under_every_attack(int nodes, int attacked)
    {
        using var controlGroup = new MemoryControlGroup(megabytes: 128);
        await using var cluster = LocalCluster.WithFreePorts(nodes);
        int[] ports = [.. cluster.Nodes.Select(_ => Ports.Next())];
        ServerNode victim = cluster.Nodes[attacked];
        victim.ControlGroup = controlGroup;
        await Task.WhenAll(cluster.Nodes.Select((node, i) =>
            node.StartAsync(cluster.Nodes, "--resp", $"{ports[i]}", "--eviction", "lru")));
        using RawClient good = await RawClient.ConnectAsync(ports[attacked]);
        string filler = new('x', 2000);
        for (int i = 0; i < 200 * nodes; i++)
        {
            string batch = string.Concat(Enumerable.Range(0, 50).Select(j => Encode("SET", $"fill-{i}-{j}", filler)));
            await ExpectAsync(good, batch, string.Concat(Enumerable.Repeat(Ok, 50)));
        }

        foreach (HostileKind kind in All)
        {
            await ExpectAsync(good, Encode("SET", HostileKind.LargeValueKey, new string('x', 2_000_000)), Ok);
            await ExpectAsync(good, Encode("SET", HostileKind.SmallValueKey, new string('x', 60_000)), Ok);
            using (var clients = new HostileClients())
            {
                var listener = new IPEndPoint(IPAddress.Loopback, ports[attacked]);
                await clients.OpenAsync(kind, listener, Connections, perSecond: 2_000, Cancellation);
                await UseAsync(good, kind);
            }

            await WaitUntilReleasedAsync(cluster, victim, kind);
            output.WriteLine($"{kind.Name}: {controlGroup.PeakMegabytes} MB charged at most");
        }

        victim.Process.Output.ShouldNotContain("OutOfMemory", customMessage: victim.Process.Output);
        victim.Process.Output.Split('\n').Length.ShouldBeLessThan(5 * All.Length, victim.Process.Output);
    }

    /// <summary>Sends ordinary commands for the duration of an attack, and checks their replies.</summary>
    private static async Task UseAsync(RawClient client, HostileKind attack)
    {
        string messages = string.Concat(Enumerable.Repeat(Encode("PUBLISH", Channel, new string('m', 8000)), 20));
        long start = TimeProvider.System.GetTimestamp();
        for (int i = 0; TimeProvider.System.GetElapsedTime(start) < AttackDuration; i++)
        {
            string key = $"good-{i % 10}";
            string value = $"{i}".PadRight(20_000, 'v');
            string commands = Encode("SET", key, value) + Encode("GET", key) + Encode("DEL", key);
            await ExpectAsync(client, commands, $"{Ok}${value.Length}\r\n{value}\r\n:1\r\n");
            if (attack.Name is "redis-subscriber")
            {
                // The number of receivers changes while subscribers are closed.
                await ExpectAsync(client, $"CLIENT REPLY OFF\r\n{messages}CLIENT REPLY ON\r\n", Ok);
            }
        }
    }

    /// <summary>Waits until the well-behaved client is the only one, and the buffer memory is free.</summary>
    private static async Task WaitUntilReleasedAsync(LocalCluster cluster, ServerNode node, HostileKind attack)
    {
        long start = TimeProvider.System.GetTimestamp();
        while (true)
        {
            using HttpResponseMessage response = await cluster.GetAsync(node, "statz");
            string text = await response.Content.ReadAsStringAsync(Cancellation);
            JsonElement resp = JsonSerializer.Deserialize<JsonElement>(text).GetProperty("resp");
            long clients = resp.GetProperty("connectedClients").GetInt64();
            if (clients == 1 && resp.GetProperty("bufferBytes").GetInt64() == 0) return;

            TimeProvider.System.GetElapsedTime(start).ShouldBeLessThan(ReplyTimeout, $"{attack.Name}: {resp}");
            await Task.Delay(TimeSpan.FromMilliseconds(20), TimeProvider.System, Cancellation);
        }
    }

    private static async Task ExpectAsync(RawClient client, string commands, string replies)
    {
        await client.SendAsync(commands).WaitAsync(ReplyTimeout, Cancellation);
        (await client.ReadAsync(replies.Length).WaitAsync(ReplyTimeout, Cancellation)).ShouldBe(replies);
    }
}
