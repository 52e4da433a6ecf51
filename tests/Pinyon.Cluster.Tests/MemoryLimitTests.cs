using System.Collections.Concurrent;
using System.Net;
using System.Text;
using System.Text.Json;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

/// <summary>Tests servers with default settings under a real memory limit.</summary>
/// <remarks>The tests run alone, because a member whose replies are delayed counts as down.</remarks>
[Trait("Tier", "full")]
[Collection(typeof(RunsAlone))]
public sealed class MemoryLimitTests(ITestOutputHelper output)
{
    private const int Clients = 32;
    private const int LargeValueBytes = 5 << 20;

    /// <summary>
    /// The error after a request body has waited ten seconds for its turn. Whether that happens depends on the
    /// machine's speed, so the tests repeat such a request, as the error tells clients to.
    /// </summary>
    private const string BusyMessage = "The node is busy with other large requests; send it again.";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(128, 1)]
    [InlineData(128, 3)]
    [InlineData(256, 3)]
    [InlineData(128, 3, "grpc")]
    public Task Large_writes_from_many_clients_succeed_within_the_memory_limit(
        int megabytes, int nodes, string transport = "tcp") =>
        RunAsync(megabytes, nodes, ["--groups", "default;replicas=1", "--peer-transport", transport], cluster =>
        {
            byte[][] bodies = [.. Enumerable.Range(0, Clients).Select(i => CreateBody($"key-{i}", LargeValueBytes))];
            return SendAllAsync(4 * Clients, i => cluster.PostAsync(cluster.Nodes[0], bodies[i % Clients]));
        });

    [Fact]
    public Task Batches_from_many_clients_succeed_within_the_memory_limit() => RunAsync(128, nodes: 2, [], cluster =>
    {
        string body = $"{{{string.Join(',', Enumerable.Range(0, 4_000).Select(i => $"\"key-{i}\":1"))}}}";
        return SendAllAsync(4 * Clients, _ => cluster.PostAsync(cluster.Nodes[0], body));
    });

    [Fact]
    public Task Concurrent_REST_batches_and_scans_succeed_within_the_memory_limit() =>
        RunAsync(128, 2, [], async cluster =>
        {
            var group = new Uri(cluster.Nodes[0].Http, "v1/groups/default/");
            using var client = new HttpClient { BaseAddress = group };
            string[] keys = [.. Enumerable.Range(0, 1_000).Select(i => $"key-{i}")];
            byte[] largestSet = JsonSerializer.SerializeToUtf8Bytes(
                new { entries = keys.Select(key => new { key, value = new byte[3_000] }) });
            byte[] longestKeys = JsonSerializer.SerializeToUtf8Bytes(
                new { keys = keys.Select(key => key.PadRight(4_000, 'k')) });
            byte[] allKeys = JsonSerializer.SerializeToUtf8Bytes(new { keys });

            await SendAllAsync(4 * Clients, i => (i % 4) switch
            {
                0 => client.PostAsync("batch/set", new ByteArrayContent(largestSet), Token),
                1 => client.PostAsync("batch/get", new ByteArrayContent(longestKeys), Token),
                2 => client.PostAsync("batch/get", new ByteArrayContent(allKeys), Token),
                _ => client.GetAsync("entries?count=10000", Token),
            });
            (await cluster.GetAsync(cluster.Nodes[0], "v1/openapi.json")).EnsureSuccessStatusCode();
        });

    [Fact]
    public async Task A_hundred_slow_readers_of_a_file_leave_the_memory_limit_and_hot_keys_intact()
    {
        await using FileOrigin origin = await FileOrigin.StartAsync();
        VerifiedFile file = origin.Files["large"] = new(1L << 30);
        for (int i = 0; i < 100; i++) origin.Files[$"{i}"] = new(1_000);
        using var client = new HttpClient { Timeout = Timeout.InfiniteTimeSpan };
        await RunAsync(128, 3, ["--groups", $"files={origin.Address}/{{key}};ttl=1h"], async cluster =>
        {
            await cluster.SettledAsync();
            await ReadHotKeysAsync(cluster);
            var slow = Task.WhenAll(Enumerable.Range(0, 100).Select(i => ReadAsync(cluster, i, 3 << 19, pause: 200)));
            await ReadAsync(cluster, reader: 100, length: 20 << 20, pause: 0);
            while (!slow.IsCompleted) await ReadHotKeysAsync(cluster);
            await slow;
        });

        output.WriteLine($"{origin.SliceStarts.Length} loads of {origin.SliceStarts.Distinct().Count()} slices");
        origin.Requests.Count(range => range is null).ShouldBe(101);

        static async Task ReadHotKeysAsync(LocalCluster cluster)
        {
            for (int i = 0; i < 100; i++)
            {
                (await cluster.GetAsync(cluster.Nodes[i % 3], $"v1/groups/files/keys/{i}")).EnsureSuccessStatusCode();
            }
        }

        async Task ReadAsync(LocalCluster cluster, int reader, int length, int pause)
        {
            long start = reader * (9L << 20);
            var url = new Uri(cluster.Nodes[reader % 3].Http, "v1/groups/files/keys/large");
            using var request = new HttpRequestMessage(HttpMethod.Get, url) { Headers = { Range = new(start, null) } };
            using HttpResponseMessage response =
                await client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, Token);
            await using Stream body = await response.EnsureSuccessStatusCode().Content.ReadAsStreamAsync(Token);
            long begin = TimeProvider.System.GetTimestamp();
            for (long position = start; position < start + length; position += 16 << 10)
            {
                (await file.VerifyAsync(body, position, maxBytes: 16 << 10)).ShouldBe(position + (16 << 10));
                await Task.Delay(TimeSpan.FromMilliseconds(pause), TimeProvider.System, Token);
            }

            if (pause == 0) output.WriteLine($"The fast reader took {TimeProvider.System.GetElapsedTime(begin)}");
        }
    }

    [Fact]
    public async Task Large_loads_for_many_clients_succeed_within_the_memory_limit()
    {
        DirectoryInfo origin = Directory.CreateTempSubdirectory("pinyon-origin-");
        try
        {
            for (int i = 0; i < Clients; i++)
            {
                using FileStream file = File.Create(Path.Combine(origin.FullName, $"key-{i}"));
                file.SetLength(LargeValueBytes);
            }

            await RunAsync(128, nodes: 1, ["--groups", $"default=file:{origin.FullName}"], cluster =>
                SendAllAsync(Clients, i => cluster.GetAsync(cluster.Nodes[0], $"api?key=key-{i}")));
        }
        finally
        {
            origin.Delete(recursive: true);
        }
    }

    [Fact]
    public async Task Slow_loads_and_hot_large_values_succeed_within_the_memory_limit()
    {
        const int SlowKeys = 3, HotKeys = 40;
        await using var origin = new Origin
        {
            SlowResponseTime = TimeSpan.FromSeconds(4),
            GetLength = path => path.Contains("slow", StringComparison.Ordinal) ? LargeValueBytes / 2 : 100_000,
        };
        origin.Answer();
        string group = $"default={origin.Address}{{key}};load-timeout=60s;near-cache-min-reads=0;ttl=10m";

        await RunAsync(128, nodes: 3, ["--groups", group], async cluster =>
        {
            await Task.WhenAll(
                SendAllAsync(Clients, i => GetAsync(i / SlowKeys, $"slow-{i % SlowKeys}")),
                SendAllAsync(Tier.Size(usual: 4_000, full: 40_000), i => GetAsync(i, $"hot-{i % HotKeys}")));

            Enumerable.Range(0, SlowKeys).Select(i => origin.CountOf($"/slow-{i}")).ShouldAllBe(count => count == 1);

            Task<HttpResponseMessage> GetAsync(int node, string key) =>
                cluster.GetAsync(cluster.Nodes[node % 3], $"v1/groups/default/keys/{key}");
        });
    }

    [Fact]
    public Task Writes_succeed_within_the_memory_limit_while_a_member_is_down() =>
        RunAsync(128, nodes: 3, [], async cluster =>
        {
            Signals.SendKill(cluster.Nodes[2].Process.Id);
            await cluster.Nodes[2].Process.ExitAsync(Token);
            await SendAllAsync(
                Tier.Size(usual: 6_000, full: 60_000),
                i => cluster.PostAsync(cluster.Nodes[0], CreateBody($"key-{i}", 60_000)));
        });

    private static byte[] CreateBody(string key, int valueBytes) =>
        Encoding.UTF8.GetBytes($$"""{"{{key}}": "{{new string('v', valueBytes)}}"}""");

    private static async Task SendAllAsync(int count, Func<int, Task<HttpResponseMessage>> send)
    {
        ConcurrentBag<string> failures = [];
        var options = new ParallelOptions { MaxDegreeOfParallelism = Clients, CancellationToken = Token };
        await Parallel.ForAsync(0, count, options, async (i, token) =>
        {
            await Wait.UntilAsync(async () =>
            {
                using HttpResponseMessage response = await send(i);
                if (response.StatusCode is HttpStatusCode.OK) return true;

                string error = await response.Content.ReadAsStringAsync(token);
                if (error.Contains(BusyMessage, StringComparison.Ordinal)) return false;

                failures.Add(error);
                return true;
            }, $"request {i} to get memory");
        });
        failures.CountBy(text => text).ShouldBeEmpty();
    }

    private async Task RunAsync(int megabytes, int nodes, string[] flags, Func<LocalCluster, Task> load)
    {
        var cluster = LocalCluster.WithFreePorts(nodes);
        try
        {
            foreach (ServerNode node in cluster.Nodes) node.ControlGroup = new MemoryControlGroup(megabytes);
            await Task.WhenAll(cluster.Nodes.Select(node => node.StartAsync(cluster.Nodes, flags)));

            await load(cluster);

            foreach (ServerNode node in cluster.Nodes.Where(node => !node.Process.HasExited))
            {
                output.WriteLine($"{node.Name}: {node.ControlGroup!.PeakMegabytes} MB charged, "
                    + $"{node.Process.PeakResidentMegabytes()} MB resident, of {megabytes} MB");
                node.Process.Output.ShouldNotContain("OutOfMemory");
            }

            cluster.Nodes.Take(2).ShouldAllBe(node => !node.Process.HasExited);
        }
        finally
        {
            foreach (ServerNode node in cluster.Nodes.Where(node => node.IsStarted))
            {
                output.WriteLine(node.Process.Output);
            }

            await cluster.DisposeAsync();
            foreach (ServerNode node in cluster.Nodes) node.ControlGroup?.Dispose();
        }
    }
}
