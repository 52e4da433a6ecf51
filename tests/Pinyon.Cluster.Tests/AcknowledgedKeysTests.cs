using System.Text.Json.Nodes;
using Pinyon.Cluster.Tests.RedisFuzzer;
using Pinyon.Resp.Tests.Harness;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

/// <summary>Kills and restarts servers whose databases have a replica and evict nothing.</summary>
/// <remarks>The tests run alone, because a replica that is delayed by a second misses writes.</remarks>
[Collection(typeof(RunsAlone))]
[Trait("Tier", "full")]
public sealed class AcknowledgedKeysTests : IAsyncDisposable
{
    private const int PipelineLength = 100;

    private static readonly string Value = new('v', 1_000);

    private readonly LocalCluster _cluster = LocalCluster.WithFreePorts(3);
    private readonly Dictionary<ServerNode, int> _ports = [];
    private string[] _flags = [];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("sharded", 1)]
    [InlineData("sharded", 2)]
    [InlineData("single-owner", 2)]
    public async Task A_full_cluster_loses_no_key_in_a_rolling_restart_and_a_crash(string placement, int databases)
    {
        await StartAsync(placement, databases);
        long count = await FillAsync(databases, maxKeys: int.MaxValue);

        foreach (ServerNode node in _cluster.Nodes)
        {
            await StopAsync(node, Signals.SendTerminate);
            await StartAsync(node);
        }

        (await CountAsync(_cluster.Nodes[0], databases)).ShouldBe(count);
        (ServerNode owner, ServerNode replica) = await FindCopiesAsync();
        await StopAsync(owner, Signals.SendKill);
        (await CountAsync(replica, databases)).ShouldBe(count);
    }

    [Theory]
    [InlineData("sharded")]
    [InlineData("single-owner")]
    public async Task The_owner_can_crash_as_soon_as_its_restarted_replica_is_ready(string placement)
    {
        await StartAsync(placement, databases: 1, "--migration-rate", "2MB");
        long count = await FillAsync(databases: 1, maxKeys: 10_000);
        (ServerNode owner, ServerNode replica) = await FindCopiesAsync();

        await StopAsync(replica, Signals.SendKill);
        await StartAsync(replica);
        await StopAsync(owner, Signals.SendKill);

        (await CountAsync(replica, databases: 1)).ShouldBe(count);
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    private static async Task StopAsync(ServerNode node, Action<int> signal)
    {
        signal(node.Process.Id);
        await node.Process.ExitAsync(Cancellation);
    }

    private static Task<List<RespReply>> SendAsync(
        FuzzConnection connection, int database, params IEnumerable<string> lines) => connection.SendAsync(
        [.. lines.Prepend($"SELECT {database}").Select(line => new FuzzCommand(line.Split(' ')))], Cancellation);

    private async Task StartAsync(string placement, int databases, params string[] flags)
    {
        string options = $"placement={placement};replicas=1;eviction-scope=none";
        string groups = databases == 1 ? $"default;{options}" : $"default;{options},db1;{options}";
        _flags = ["--memory", "32MB", "--min-members", "2", "--groups", groups, .. flags];
        foreach (ServerNode node in _cluster.Nodes) _ports[node] = Ports.Next();
        await Task.WhenAll(_cluster.Nodes.Select(StartAsync));
        await _cluster.SettledAsync();
        await _cluster.ReplicatedAsync();
    }

    private async Task StartAsync(ServerNode node)
    {
        await node.StartAsync(_cluster.Nodes, [.. _flags, "--resp", $"{_ports[node]}"]);
        await node.Process.LineAsync("Redis clients at", Cancellation);
    }

    /// <summary>Writes to each database until a whole pipeline fails, and counts the acknowledged keys.</summary>
    private async Task<long> FillAsync(int databases, int maxKeys)
    {
        using var connection = new FuzzConnection(_ports[_cluster.Nodes[0]]);
        long count = 0;
        for (int database = 0; database < databases; database++)
        {
            for (int first = 0, stored = 1; stored > 0 && first < maxKeys; first += PipelineLength)
            {
                IEnumerable<string> sets = Enumerable.Range(first, PipelineLength).Select(i => $"SET key{i} {Value}");
                List<RespReply> replies = await SendAsync(connection, database, sets);
                replies.ShouldAllBe(reply => !reply.IsError || reply.Text.StartsWith("OOM", StringComparison.Ordinal));
                stored = replies.Skip(1).Count(reply => !reply.IsError);
                count += stored;
            }
        }

        return count;
    }

    private async Task<long> CountAsync(ServerNode node, int databases)
    {
        using var connection = new FuzzConnection(_ports[node]);
        long count = 0;
        for (int database = 0; database < databases; database++)
        {
            RespReply? size = null;
            await Wait.UntilAsync(async () => !(size = (await SendAsync(connection, database, "DBSIZE"))[1]).IsError);
            count += size!.Integer;
        }

        return count;
    }

    private async Task<(ServerNode Owner, ServerNode Replica)> FindCopiesAsync()
    {
        using HttpResponseMessage response =
            await _cluster.GetAsync(_cluster.Nodes[0], "v1/groups/default/explain/key0");
        JsonNode report = (await response.Content.ReadFromJsonAsync<JsonNode>(Cancellation))!;
        return (Find(report["owner"]), Find(report["replicas"]![0]));

        ServerNode Find(JsonNode? name) => _cluster.Nodes.Single(node => node.Name == (string?)name);
    }
}
