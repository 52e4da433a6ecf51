using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using Pinyon.Cluster.Tests.RedisFuzzer;
using Pinyon.Resp.Tests.Harness;
using Pinyon.TestKit;
using Pinyon.TestKit.Hosts;

namespace Pinyon.Cluster.Tests;

/// <summary>
/// Freezes, cuts off or kills one of three servers, while Redis clients of all three update hashes, counters and locks.
/// Database 0 is sharded, and the failing server is the single owner of database 1.
/// </summary>
/// <remarks>The tests run alone, because a starved node would count as a second failure.</remarks>
[Collection(typeof(RunsAlone))]
public sealed class UpdatesDuringOutageTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const int KeyCount = 90;
    private const int InitialCount = 1_000;

    private static readonly TimeProvider Time = TimeProvider.System;

    private readonly ConcurrentQueue<Update> _updates = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly List<Task> _clients = [];
    private readonly long _startedAt = Time.GetTimestamp();
    private Dictionary<ServerNode, int> _ports = [];
    private HostNetwork? _network;
    private LocalCluster _cluster = null!;
    private ServerNode _victim = null!;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private TimeSpan Now => Time.GetElapsedTime(_startedAt);

    private ServerNode[] Others => [.. _cluster.Nodes.Where(node => node != _victim)];

    [Theory]
    [InlineData("freeze", 0, 1, new[] { 5.0 })]
    [InlineData("freeze", 0, 1, new[] { 2.5, 8 }, Traits = ["Tier", "full"])]
    [InlineData("freeze", 1, 2, new[] { 2.5, 5, 8 }, Traits = ["Tier", "full"])]
    [InlineData("cut", 0, 1, new[] { 2.5, 5, 8 }, Traits = ["Tier", "full"])]
    [InlineData("cut", 1, 1, new[] { 2.5, 5, 8 }, Traits = ["Tier", "full"])]
    [InlineData("cut", 1, 2, new[] { 2.5, 5, 8 }, Traits = ["Tier", "full"])]
    public async Task A_short_outage_loses_no_update(string fault, int replicas, int minMembers, double[] durations)
    {
        if (fault is "cut") _network = HostNetwork.Create(3);
        await StartAsync(replicas, minMembers);
        StartClients(_cluster.Nodes);

        foreach (double seconds in durations)
        {
            if (_network is null) Signals.Freeze(_victim.Process.Id);
            else _network.CutOff(_victim.Host!);
            await DelayAsync(seconds);
            if (_network is null) Signals.Thaw(_victim.Process.Id);
            else _network.Heal();
            await RecoverAsync();
        }

        await ShouldHaveAllAsync(mayBeLost: static _ => false);
        _updates.ShouldContain(update => update.IsRefused);
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task A_long_cut_loses_only_the_updates_that_the_isolated_node_acknowledged_at_first()
    {
        _network = HostNetwork.Create(3);
        await StartAsync(replicas: 1, minMembers: 2);
        StartClients(_cluster.Nodes);

        TimeSpan cutAt = Now;
        _network.CutOff(_victim.Host!);
        await DelayAsync(seconds: 60);
        using HttpResponseMessage health = await _cluster.GetAsync(_victim, "healthz");
        (await health.Content.ReadAsStringAsync(Cancellation)).ShouldContain("is cut off");
        ILookup<bool, Update> refusals = _updates.Where(each => each.IsRefused).ToLookup(each => each.Node == _victim);
        _network.Heal();
        await RecoverAsync();

        TimeSpan noticedAt = refusals[true].Min(update => update.End) + TimeSpan.FromSeconds(3);
        await ShouldHaveAllAsync(each => each.Node == _victim && each.End > cutAt && each.End < noticedAt);
        output.WriteLine($"Updates resumed after {(refusals[false].Max(each => each.End) - cutAt).TotalSeconds:F1} s.");
    }

    [Fact]
    public async Task No_update_is_refused_after_a_kill()
    {
        await StartAsync(replicas: 1, minMembers: 3);
        StartClients(Others);
        await WaitForUpdatesAsync(Others);

        Signals.SendKill(_victim.Process.Id);
        await _victim.Process.ExitAsync(Cancellation);
        await WaitForUpdatesAsync(Others);

        await ShouldHaveAllAsync(mayBeLost: static _ => false);
        _updates.SelectMany(update => update.Replies).Where(IsRefusal).Select(reply => reply.Text).ShouldBeEmpty();
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        if (_cluster is not null) await _cluster.DisposeAsync();
        _network?.Dispose();
        _stop.Dispose();
    }

    private static Task DelayAsync(double seconds) => Task.Delay(TimeSpan.FromSeconds(seconds), Time, Cancellation);

    private static Task<List<RespReply>> SendAsync(FuzzConnection connection, params IEnumerable<string> lines) =>
        connection.SendAsync([.. lines.Select(line => new FuzzCommand(line.Split(' ')))], Cancellation)
            .WaitAsync(TimeSpan.FromMinutes(1), Time, Cancellation);

    private async Task<FuzzConnection> ConnectAsync(ServerNode node, int database)
    {
        FuzzConnection connection =
            node.Host?.Run(() => new FuzzConnection(_ports[node])) ?? new FuzzConnection(_ports[node]);
        await SendAsync(connection, $"SELECT {database}");
        return connection;
    }

    private async Task StartAsync(int replicas, int minMembers)
    {
        _cluster = _network is null ? LocalCluster.WithFreePorts(3) : LocalCluster.On(_network);
        _ports = _cluster.Nodes.ToDictionary(node => node, _ => Ports.Next());
        await Task.WhenAll(_cluster.Nodes.Select(async node =>
        {
            await node.StartAsync(
                "--join", string.Join(',', _cluster.Nodes.Select(each => each.Peer)), "--insecure-peers", "on",
                "--min-members", $"{minMembers}", "--resp", $"{_ports[node]}", "--memory", "128MB",
                "--groups", $"default;replicas={replicas},single;db=1;placement=single-owner;replicas={replicas}");
            await node.Process.LineAsync("Redis clients at", Cancellation);
        }));
        await SettleAsync();

        using HttpResponseMessage response = await _cluster.GetAsync(_cluster.Nodes[0], "v1/groups/single/explain/any");
        JsonNode report = (await response.Content.ReadFromJsonAsync<JsonNode>(Cancellation))!;
        _victim = _cluster.Nodes.Single(node => node.Name == (string?)report["owner"]);
        foreach (int database in new[] { 0, 1 })
        {
            using FuzzConnection connection = await ConnectAsync(_victim, database);
            List<RespReply> replies = await SendAsync(connection, Enumerable.Range(0, KeyCount).SelectMany(key =>
                new[] { $"HSET hash{key} first 1", $"SET counter{key} {InitialCount}", $"SET lock{key} holder" }));
            replies.ShouldAllBe(reply => !reply.IsError);
        }
    }

    private async Task SettleAsync()
    {
        await Task.WhenAll(_cluster.Nodes.Select(node => _cluster.SeesAsync(node, 3)));
        await _cluster.SettledAsync();
        await _cluster.ReplicatedAsync();
    }

    private async Task RecoverAsync()
    {
        await WaitForUpdatesAsync(_cluster.Nodes);
        await SettleAsync();
        await WaitForUpdatesAsync(_cluster.Nodes);
    }

    /// <summary>Waits until each client of the nodes has updated all keys in a row without an error.</summary>
    private Task WaitForUpdatesAsync(IReadOnlyList<ServerNode> nodes)
    {
        int earlier = _updates.Count;
        return Wait.UntilAsync(() => _clients.Exists(client => client.IsFaulted) || nodes.All(HasUpdatedAll));

        bool HasUpdatedAll(ServerNode node) => Enumerable.Range(0, 2).All(database => _updates
            .Skip(earlier)
            .Where(update => update.Node == node && update.Database == database)
            .TakeLast(KeyCount)
            .Count(update => !update.Replies.Exists(reply => reply.IsError)) == KeyCount);
    }

    private void StartClients(IEnumerable<ServerNode> nodes) =>
        _clients.AddRange(nodes.SelectMany(node => new[] { UpdateAsync(node, 0), UpdateAsync(node, 1) }));

    private async Task UpdateAsync(ServerNode node, int database)
    {
        using FuzzConnection connection = await ConnectAsync(node, database);
        for (int step = 0; !_stop.IsCancellationRequested; step++)
        {
            int key = step % KeyCount;
            string field = $"{node.Name}-{step}";
            List<RespReply> replies = await SendAsync(
                connection, $"HSET hash{key} {field} 1", $"INCR counter{key}", $"SETNX lock{key} thief");
            _updates.Enqueue(new Update(node, database, key, field, replies, Now));
            await DelayAsync(seconds: 0.005);
        }
    }

    private async Task ShouldHaveAllAsync(Func<Update, bool> mayBeLost)
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_clients);
        List<string> faults = [];
        foreach (IGrouping<(int, int), Update> ofKey in _updates.GroupBy(each => (each.Database, each.Key)))
        {
            (int database, int key) = ofKey.Key;
            using FuzzConnection connection = await ConnectAsync(Others[0], database);
            List<RespReply> stored = await SendAsync(connection, $"HKEYS hash{key}", $"INCR counter{key}");
            string[] fields = [.. stored[0].Items.Select(item => item.Text)];
            Update[] kept = [.. ofKey.Where(update => !mayBeLost(update))];
            long[] counts = [.. kept.Where(each => !each.Counter.IsError).Select(each => each.Counter.Integer)];
            IEnumerable<string> added = kept.Where(each => !each.Hash.IsError).Select(each => each.Field);

            Check("A hash has lost fields", added.Append("first").Except(fields).Any());
            Check("A refused field exists", ofKey.Any(each => IsRefusal(each.Hash) && fields.Contains(each.Field)));
            Check("A count was repeated", counts.Distinct().Count() < counts.Length);
            Check("A counter was reset", counts.Any(count => count <= InitialCount || count >= stored[1].Integer));
            Check("A lock was granted twice", ofKey.Any(each => each.Lock is { IsError: false, Integer: 1 }));

            void Check(string fault, bool isFound) => faults.AddRange(isFound ? [fault] : []);
        }

        output.WriteLine($"{_updates.Count} rounds of updates, {_updates.Count(each => each.IsRefused)} refused.");
        faults.CountBy(fault => fault).ShouldBeEmpty();
    }

    private static bool IsRefusal(RespReply reply) =>
        reply.IsError && reply.Text.Split(' ')[0] is "TRYAGAIN" or "LOADING";

    /// <summary>One client's updates of the hash, the counter and the lock with the same number.</summary>
    private sealed record Update(
        ServerNode Node, int Database, int Key, string Field, List<RespReply> Replies, TimeSpan End)
    {
        public RespReply Hash => Replies[0];

        public RespReply Counter => Replies[1];

        public RespReply Lock => Replies[2];

        public bool IsRefused => Replies.Exists(IsRefusal);
    }
}
