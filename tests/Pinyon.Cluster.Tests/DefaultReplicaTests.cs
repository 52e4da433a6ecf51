using Pinyon.Cluster.Tests.RedisFuzzer;
using Pinyon.Resp.Tests.Harness;

namespace Pinyon.Cluster.Tests;

/// <summary>Kills one of three servers that have no settings for their groups.</summary>
public sealed class DefaultReplicaTests
{
    private static readonly int[] Databases = [0, 3];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Counters_hashes_and_locks_survive_a_kill()
    {
        await using var cluster = LocalCluster.WithFreePorts(3);
        var ports = cluster.Nodes.ToDictionary(node => node, _ => Ports.Next());
        await Task.WhenAll(cluster.Nodes.Select(async node =>
        {
            await node.StartAsync(
                "--join", cluster.Nodes[0].Peer, "--resp", $"{ports[node]}", "--memory", "64MB",
                "--request-timeout", "30s");
            await node.Process.LineAsync("Redis clients at", Cancellation);
        }));
        await Task.WhenAll(cluster.Nodes.Select(node => cluster.SeesAsync(node, 3)));
        await cluster.SettledAsync();
        await cluster.ReplicatedAsync();
        using var connection = new FuzzConnection(ports[cluster.Nodes[0]]);
        await ShouldReplyAsync(connection, "INCR counter#", 1);
        await ShouldReplyAsync(connection, "HSET hash# first 1", 1);
        await ShouldReplyAsync(connection, "SETNX lock# holder", 1);

        Signals.SendKill(cluster.Nodes[2].Process.Id);
        await cluster.Nodes[2].Process.ExitAsync(Cancellation);
        await Task.WhenAll(cluster.Nodes.Take(2).Select(node => cluster.SeesAsync(node, 2)));

        await ShouldReplyAsync(connection, "INCR counter#", 2);
        await ShouldReplyAsync(connection, "HEXISTS hash# first", 1);
        await ShouldReplyAsync(connection, "SETNX lock# thief", 0);
    }

    // Sends a command for 60 keys in each database, with the key's number in the place of '#'.
    private static async Task ShouldReplyAsync(FuzzConnection connection, string command, long expected)
    {
        foreach (int database in Databases)
        {
            IEnumerable<string> lines = Enumerable.Range(0, 60)
                .Select(key => command.Replace("#", $"{key}", StringComparison.Ordinal))
                .Prepend($"SELECT {database}");
            List<RespReply> replies =
                await connection.SendAsync([.. lines.Select(line => new FuzzCommand(line.Split(' ')))], Cancellation);
            replies.Skip(1).Select(reply => reply.Raw).Distinct().ShouldBe([$":{expected}\r\n"], command);
        }
    }
}
