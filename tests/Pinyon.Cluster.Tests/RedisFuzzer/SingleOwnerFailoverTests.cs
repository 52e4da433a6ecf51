using System.Collections.Concurrent;
using System.Net.Sockets;
using Pinyon.Resp.Tests.Harness;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests.RedisFuzzer;

/// <summary>Kills the owner of a single-owner database while clients write through every node.</summary>
/// <remarks>The test runs alone, because a replica that is delayed by a second misses writes.</remarks>
[Collection(typeof(RunsAlone))]
[Trait("Tier", "full")]
[Trait("Program", "native")]
public sealed class SingleOwnerFailoverTests(ITestOutputHelper output)
{
    private const int Writers = 9;
    private const int WritesPerPhase = 200;

    private const string Script = "redis.call('set', ARGV[1], ARGV[1]) return redis.call('sadd', 'index', ARGV[1])";

    /// <summary>The keys whose writes were acknowledged. Each has its name as its value, and is in the index.</summary>
    private readonly ConcurrentQueue<string> _acknowledged = new();

    private readonly int[] _writeCounts = new int[Writers];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact(Timeout = 180_000)]
    public async Task Killing_the_owner_of_a_database_with_a_replica_loses_no_acknowledged_write()
    {
        await using var cluster = LocalCluster.WithFreePorts(3);
        int[] ports = [.. cluster.Nodes.Select(_ => Ports.Next())];
        string seeds = string.Join(',', cluster.Nodes.Select(node => node.Peer));
        await Task.WhenAll(cluster.Nodes.Select(async (node, index) =>
        {
            await node.StartAsync(
                "--join", seeds, "--resp", $"{ports[index]}", "--memory", "256MB",
                "--placement", "single-owner", "--replicas", "1");
            await node.Process.LineAsync("Redis clients at", Cancellation);
            await cluster.SeesAsync(node, ports.Length);
        }));
        await cluster.SettledAsync();
        await cluster.ReplicatedAsync();
        int owner = await SingleOwner.FindAsync(cluster, ports[0], database: 0);

        using var stop = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);
        Task[] writers = [.. Enumerable.Range(0, Writers).Select(i => WriteAsync(i, ports[i % 3], stop.Token))];
        await WaitForWritesAsync(Enumerable.Range(0, Writers));
        Signals.SendKill(cluster.Nodes[owner].Process.Id);
        await cluster.Nodes[owner].Process.ExitAsync(Cancellation);
        int beforeKill = _acknowledged.Count;
        await WaitForWritesAsync(Enumerable.Range(0, Writers).Where(i => i % 3 != owner));
        await stop.CancelAsync();
        await Task.WhenAll(writers);

        output.WriteLine($"{_acknowledged.Count} writes were acknowledged, {beforeKill} of them before the kill.");
        foreach (int port in ports.Where(port => port != ports[owner])) await ShouldHaveAllWritesAsync(port);
    }

    // Alternates between a pipeline, a transaction and a script with undeclared keys.
    private static FuzzCommand[] CreateWrite(string key, int step)
    {
        FuzzCommand[] plain = [new(["SET", key, key]), new(["SADD", "index", key])];
        return (step % 3) switch
        {
            0 => plain,
            1 => [new(["MULTI"]), .. plain, new(["EXEC"])],
            _ => [new(["EVAL", Script, "0", key])],
        };
    }

    private async Task WriteAsync(int writer, int port, CancellationToken stop)
    {
        using var connection = new FuzzConnection(port);
        try
        {
            for (int step = 0; !stop.IsCancellationRequested; step++)
            {
                string key = $"{writer}-{step}";
                List<RespReply> replies = await connection.SendAsync(CreateWrite(key, step), Cancellation);
                if (replies.Concat(replies[^1].Items).Any(reply => reply.IsError)) continue;
                _acknowledged.Enqueue(key);
                Interlocked.Increment(ref _writeCounts[writer]);
            }
        }
        catch (Exception failure) when (failure is IOException or SocketException)
        {
            output.WriteLine($"Writer {writer} has lost its connection.");
        }
    }

    private async Task WaitForWritesAsync(IEnumerable<int> writers)
    {
        int[] earlier = [.. _writeCounts];
        await Wait.UntilAsync(() => writers.All(i => Volatile.Read(ref _writeCounts[i]) > earlier[i] + WritesPerPhase));
    }

    private async Task ShouldHaveAllWritesAsync(int port)
    {
        using var connection = new FuzzConnection(port);
        foreach (string[] keys in _acknowledged.Chunk(500))
        {
            List<RespReply> replies = await connection.SendAsync(
                [new(["MGET", .. keys]), new(["SMISMEMBER", "index", .. keys])], Cancellation);
            replies.Where(reply => reply.IsError).ShouldBeEmpty();
            keys.Where((key, i) => replies[0].Items[i].Text != key).ShouldBeEmpty("lost keys");
            keys.Where((_, i) => replies[1].Items[i].Integer != 1).ShouldBeEmpty("lost members of the index");
        }
    }
}
