using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using Pinyon.Cluster.Tests.RedisFuzzer;
using Pinyon.Resp.Tests.Harness;
using Pinyon.TestKit;
using Pinyon.TestKit.Hosts;

namespace Pinyon.Cluster.Tests;

/// <summary>Freezes or disconnects an owner and lets it return, while Redis clients use the other nodes.</summary>
/// <remarks>The tests run alone, because a replica that is delayed by a second misses writes.</remarks>
[Collection(typeof(RunsAlone))]
public sealed class ReturningNodeTests(ITestOutputHelper output) : IAsyncDisposable
{
    /// <summary>The hash tag of all keys that the writers use, which gives these keys the same owner.</summary>
    private const string Tag = "{writers}";

    private const int DeletedKeys = 1_000;
    private const int KeysPerWriter = 16;

    private readonly CancellationTokenSource _stop = new();
    private readonly List<(Task Run, ConcurrentQueue<string> Acknowledged, string Command)> _writers = [];
    private readonly ConcurrentQueue<string> _faults = new();
    private Dictionary<ServerNode, int> _ports = [];
    private LocalCluster _cluster = null!;
    private ServerNode _owner = null!;
    private ServerNode _heir = null!;
    private ServerNode _third = null!;
    private int _untouchedKeys = 5_000;
    private volatile bool _hasReturned;
    private volatile int _activeKeys = KeysPerWriter;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("single-owner", 80_000)]
    [InlineData("sharded", 240_000, Traits = ["Tier", "full"])]
    public async Task A_frozen_owner_that_missed_many_deletes_returns_without_a_loss(string placement, int deletes)
    {
        // The short case must remain a member, which gossip would not ensure on a slow machine.
        await StartAsync(LocalCluster.WithFreePorts(3), placement, usesGossip: placement is "sharded");
        await StartWritersAsync(_heir, _third);

        Signals.Freeze(_owner.Process.Id);
        Task shortestFreeze = DelayAsync(seconds: 4);
        await DeleteAfterTakeoverAsync();
        await WriteKeysAsync("MSET", "other", deletes);
        await WriteKeysAsync("DEL", "other", deletes);
        await shortestFreeze;

        await ShouldReturnAsync(() => Signals.Thaw(_owner.Process.Id), _heir, _third);
        (await CountKeysAsync("other", deletes)).ShouldBe(0);
    }

    [Theory]
    [InlineData(3)]
    [InlineData(15)]
    [Trait("Tier", "full")]
    public async Task An_owner_that_was_cut_off_returns_without_a_loss(int seconds)
    {
        using var network = HostNetwork.Create(3);
        await StartAsync(LocalCluster.On(network), "single-owner");
        await StartWritersAsync(_heir, _third);

        network.CutOff(_owner.Host!);
        await Task.WhenAll(DelayAsync(seconds), DeleteAfterTakeoverAsync());

        await ShouldReturnAsync(network.Heal, _heir, _third);
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task A_frozen_owner_that_missed_many_writes_returns_without_a_loss()
    {
        _untouchedKeys = 200_000;
        await StartAsync(LocalCluster.WithFreePorts(3), "single-owner", usesGossip: false);
        await StartWritersAsync(_heir, _third);

        Signals.Freeze(_owner.Process.Id);
        Task shortestFreeze = DelayAsync(seconds: 5);
        await DeleteAfterTakeoverAsync();

        // The owner's replication queue overflows, so only a slow resync delivers the keys that now become idle.
        _activeKeys = 1;
        await WriteKeysAsync("MSET", "other", 70_000);
        await shortestFreeze;

        await ShouldReturnAsync(() => Signals.Thaw(_owner.Process.Id), _heir, _third);
        (await CountKeysAsync("other", 70_000)).ShouldBe(70_000);
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task A_removed_owner_returns_without_a_loss_after_its_heir_was_killed()
    {
        await StartAsync(LocalCluster.WithFreePorts(3), "sharded");
        await StartWritersAsync(_third);

        Signals.Freeze(_owner.Process.Id);
        await DeleteAfterTakeoverAsync();
        await SettleAsync(_heir, _third);
        Signals.SendKill(_heir.Process.Id);
        await _heir.Process.ExitAsync(Cancellation);
        await WaitForWritesAsync(KeysPerWriter);

        await ShouldReturnAsync(() => Signals.Thaw(_owner.Process.Id), _third);
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        if (_cluster is not null) await _cluster.DisposeAsync();
        _stop.Dispose();
    }

    private static Task DelayAsync(double seconds) =>
        Task.Delay(TimeSpan.FromSeconds(seconds), TimeProvider.System, Cancellation);

    private static IEnumerable<string[]> GetBatches(string prefix, int count) =>
        Enumerable.Range(0, count).Select(number => $"{prefix}:{number}").Chunk(500);

    private static Task<List<RespReply>> SendAsync(FuzzConnection connection, params IEnumerable<string> lines) =>
        connection.SendAsync([.. lines.Select(line => new FuzzCommand(line.Split(' ')))], Cancellation)
            .WaitAsync(TimeSpan.FromMinutes(1), TimeProvider.System, Cancellation);

    private FuzzConnection Connect(ServerNode node) =>
        node.Host?.Run(() => new FuzzConnection(_ports[node])) ?? new FuzzConnection(_ports[node]);

    private async Task StartAsync(LocalCluster cluster, string placement, bool usesGossip = true)
    {
        _cluster = cluster;
        _ports = cluster.Nodes.ToDictionary(node => node, _ => Ports.Next());
        string members = string.Join(',', cluster.Nodes.Select(node => usesGossip ? node.Peer : node.Entry));
        string[] membership = usesGossip ? ["--join", members, "--min-members", "2"] : ["--static", members];
        await Task.WhenAll(cluster.Nodes.Select(async node =>
        {
            await node.StartAsync(
            [
                .. membership, "--insecure-peers", "on", "--resp", $"{_ports[node]}",
                "--memory", "256MB", "--groups", $"default;placement={placement};replicas=1;hash-tags=on",
            ]);
            await node.Process.LineAsync("Redis clients at", Cancellation);
        }));
        await SettleAsync([.. cluster.Nodes]);

        JsonNode report = await ExplainAsync(cluster.Nodes[0]);
        _owner = cluster.Nodes.Single(node => node.Name == (string?)report["owner"]);
        _heir = cluster.Nodes.Single(node => node.Name == (string?)report["replicas"]![0]);
        _third = cluster.Nodes.Except([_owner, _heir]).Single();
        await WriteKeysAsync("MSET", "untouched", _untouchedKeys);
        await WriteKeysAsync("MSET", "deleted", DeletedKeys);
    }

    private async Task SettleAsync(params ServerNode[] members)
    {
        await Task.WhenAll(members.Select(node => _cluster.SeesAsync(node, members.Length)));
        await _cluster.SettledAsync(members);
        await _cluster.ReplicatedAsync(members);
    }

    private async Task<JsonNode> ExplainAsync(ServerNode node)
    {
        using HttpResponseMessage response = await _cluster.GetAsync(node, $"v1/groups/default/explain/{Tag}");
        return (await response.Content.ReadFromJsonAsync<JsonNode>(Cancellation))!;
    }

    private async Task DeleteAfterTakeoverAsync()
    {
        await WaitForWritesAsync(2 * KeysPerWriter);
        await WriteKeysAsync("DEL", "deleted", DeletedKeys);
    }

    /// <summary>Sets or deletes numbered keys, and repeats each batch until it is acknowledged.</summary>
    private async Task WriteKeysAsync(string command, string prefix, int count)
    {
        using FuzzConnection connection = Connect(_third);
        foreach (string[] keys in GetBatches(prefix, count))
        {
            string arguments = string.Join(' ', keys.Select(key => command is "MSET" ? $"{key} value" : key));
            await Wait.UntilAsync(async () => !(await SendAsync(connection, $"{command} {arguments}"))[0].IsError);
        }
    }

    private async Task<long> CountKeysAsync(string prefix, int count)
    {
        using FuzzConnection connection = Connect(_third);
        IEnumerable<string> lines = GetBatches(prefix, count).Select(keys => $"EXISTS {string.Join(' ', keys)}");
        return (await SendAsync(connection, lines)).Sum(reply => reply.Integer);
    }

    /// <summary>Starts one connection per node and command, so that the outage interrupts every command.</summary>
    private async Task StartWritersAsync(params ServerNode[] nodes)
    {
        foreach (ServerNode node in nodes)
        {
            foreach (string command in new[] { "RPUSH", "INCR", "MULTI" })
            {
                ConcurrentQueue<string> acknowledged = new();
                _writers.Add((WriteAsync(node, command, acknowledged), acknowledged, command));
            }
        }

        await WaitForWritesAsync(KeysPerWriter);
        await _cluster.ReplicatedAsync();
    }

    private async Task WriteAsync(ServerNode node, string command, ConcurrentQueue<string> acknowledged)
    {
        using FuzzConnection connection = Connect(node);
        bool[] hasFailed = new bool[KeysPerWriter];
        for (int step = 0; !_stop.IsCancellationRequested; step++)
        {
            int index = step % _activeKeys;
            string key = $"{Tag}{index}";
            string value = $"{node.Name}-{step}";
            List<RespReply> replies = await SendAsync(connection, command switch
            {
                "RPUSH" => [$"RPUSH {key}list {value}"],
                "INCR" => [$"INCR {key}counter"],
                _ => ["MULTI", $"GETSET {key}{node.Name}a {value}", $"GETSET {key}{node.Name}b {value}", "EXEC"],
            });

            // GETSET returns the values of the previous transaction, which may be partial only if it failed.
            bool isPartial = replies[^1].Items is [var first, var second] && first.Text != second.Text;
            if (isPartial && !hasFailed[index]) _faults.Enqueue($"The keys of a MULTI disagree: {replies[^1]}");

            RespReply? error = replies.Concat(replies[^1].Items).FirstOrDefault(reply => reply.IsError);
            hasFailed[index] = error is not null;
            if (error is null) acknowledged.Enqueue(value);
            else if (_hasReturned) _faults.Enqueue($"{command} failed after the return: {error}");
            await DelayAsync(seconds: 0.01);
        }
    }

    private Task WaitForWritesAsync(int count) => Task.WhenAll(_writers.Select(async writer =>
    {
        int goal = writer.Acknowledged.Count + count;
        await Wait.UntilAsync(() => writer.Run.IsFaulted || writer.Acknowledged.Count >= goal);
        if (writer.Run.IsFaulted) await writer.Run;
    }));

    /// <summary>Ends the outage, waits until all nodes route to the owner again, and checks the data.</summary>
    private async Task ShouldReturnAsync(Action endOutage, params ServerNode[] others)
    {
        output.WriteLine($"Removed by gossip: {_third.Process.Output.Contains($"Departed: {_owner.Name}")}");
        _hasReturned = true;
        endOutage();
        _activeKeys = KeysPerWriter;
        foreach (ServerNode node in others.Append(_owner))
        {
            await Wait.UntilAsync(async () => (string?)(await ExplainAsync(node))["owner"] == _owner.Name);
        }

        await SettleAsync([_owner, .. others]);
        await WaitForWritesAsync(100);
        await _stop.CancelAsync();
        await Task.WhenAll(_writers.Select(writer => writer.Run));

        using FuzzConnection connection = Connect(_third);
        string[] keys = [.. Enumerable.Range(0, KeysPerWriter).Select(index => $"{Tag}{index}")];
        List<RespReply> lists = await SendAsync(connection, keys.Select(key => $"LRANGE {key}list 0 -1"));
        List<RespReply> counters = await SendAsync(connection, keys.Select(key => $"INCRBY {key}counter 0"));
        lists.Concat(counters).ShouldAllBe(reply => !reply.IsError);
        IEnumerable<string> pushes = lists.SelectMany(list => list.Items).Select(item => item.Text);
        Report("pushes lost", GetAcknowledged("RPUSH").Except(pushes).Count());
        Report("increments lost", GetAcknowledged("INCR").Count() - counters.Sum(counter => counter.Integer));
        Report("untouched keys lost", _untouchedKeys - await CountKeysAsync("untouched", _untouchedKeys));
        Report("deleted keys restored", await CountKeysAsync("deleted", DeletedKeys));
        _faults.Distinct().ShouldBeEmpty();

        IEnumerable<string> GetAcknowledged(string command) =>
            _writers.Where(writer => writer.Command == command).SelectMany(writer => writer.Acknowledged);

        void Report(string fault, long count)
        {
            if (count > 0) _faults.Enqueue($"{count} {fault}");
        }
    }
}
