using Pinyon.Resp.Tests.Execution;
using Pinyon.Testing;
using Pinyon.TestKit;

namespace Pinyon.Resp.Tests.Collections;

/// <summary>Adds to large replicated collections through all nodes during a seeded series of failures.</summary>
public sealed class CollectionFailoverTests
{
    private const int InitialItems = 2_000;

    private static readonly Collection[] Collections =
    [
        new("SADD set {0}", "SMEMBERS set"),
        new("HSET hash {0} value", "HKEYS hash"),
        new("ZADD zset 1 {0}", "ZRANGE zset 0 -1"),
        new("LPUSH list {0}", "LRANGE list 0 -1"),
    ];

    private readonly HashSet<string> _sent = [];

    /// <summary>The items that each collection must have.</summary>
    private readonly Dictionary<Collection, HashSet<string>> _required =
        Collections.ToDictionary(collection => collection, _ => new HashSet<string>());

    private RespCluster _cluster = null!;
    private Random _random = null!;

    private enum Fault
    {
        Kill,
        Leave,
        Join,
        Freeze,
        Partition,
    }

    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, Tier.Size(2, 30))];

    [Theory]
    [MemberData(nameof(Seeds))]
    [Trait("Tier", "integration")]
    public void Added_items_survive_single_failures_unless_two_members_serve_the_key(int seed) => ExecutionCluster.Run(
        group => group.ReplicaCount = 1,
        async cluster =>
        {
            _cluster = cluster;
            _random = new Random(seed);
            await FillAsync();
            Fault[] faults = Enum.GetValues<Fault>();
            _random.Shuffle(faults);
            foreach (Fault fault in faults) await RunRoundAsync(fault);
        },
        nodes: 4);

    private async Task FillAsync()
    {
        using TestClient client = _cluster.Connect();
        string[] items = [.. Enumerable.Range(0, InitialItems).Select(_ => CreateItem())];
        foreach (Collection collection in Collections)
        {
            await client.PipelineAsync([.. items.Select(collection.GetAddCommand)]);
            _required[collection].UnionWith(items);
        }
    }

    private async Task RunRoundAsync(Fault fault)
    {
        IReadOnlyList<VirtualNode> nodes = _cluster.Virtual.Nodes;
        foreach (VirtualNode node in nodes) _cluster.Virtual.Delay(node, NextDuration(10));
        VirtualNode victim = _cluster.Virtual.GetOwner(Collections[_random.Next(Collections.Length)].Key);

        // An isolated node without a copy starts an empty collection, which can replace the large one, so it gets no
        // writes. See "Lost or wrong data" in docs/internals/failure-cases.md.
        bool keepsAdditions = fault is not (Fault.Freeze or Fault.Partition);
        Task injection = InjectAsync(fault, victim);
        await Task.WhenAll(nodes
            .Where(node => node != victim || fault is Fault.Join or Fault.Freeze)
            .Select(node => AddAsync(node, injection, keepsAdditions))
            .Append(injection));

        await _cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(5));
        foreach (Collection collection in Collections)
        {
            List<HashSet<string>> views = [];
            foreach (VirtualNode node in _cluster.Virtual.Nodes)
            {
                using TestClient client = _cluster.Connect(node);
                views.Add((await ReadAsync(client, collection)).ShouldNotBeNull($"after {fault}"));
            }

            views.ShouldAllBe(view => view.SetEquals(views[0]), $"after {fault}");
            _required[collection] = views[0];
        }
    }

    private async Task InjectAsync(Fault fault, VirtualNode victim)
    {
        TestContext.Current.TestOutputHelper!.WriteLine($"{fault} {victim.Name}");
        VirtualCluster cluster = _cluster.Virtual;
        await cluster.AdvanceAsync(NextDuration(500));
        switch (fault)
        {
            case Fault.Kill: cluster.Kill(victim); break;
            case Fault.Leave: await cluster.StopAsync(victim); break;
            case Fault.Join: await _cluster.AddAsync(); break;
            case Fault.Freeze: cluster.Freeze(victim); break;
            case Fault.Partition: cluster.Partition(victim); break;
        }

        await cluster.AdvanceAsync(NextDuration(7_000));
        await cluster.HealAsync();
    }

    private async Task AddAsync(VirtualNode node, Task injection, bool keepsAdditions)
    {
        using TestClient client = _cluster.Connect(node);
        while (!injection.IsCompleted)
        {
            Collection collection = Collections[_random.Next(Collections.Length)];
            string item = CreateItem();
            RespReply reply = await client.RequestAsync(collection.GetAddCommand(item));
            if (!reply.IsError && keepsAdditions) _required[collection].Add(item);
            if (_random.Next(20) == 0) await ReadAsync(client, collection);
            await _cluster.Virtual.AdvanceAsync(NextDuration(100));
        }
    }

    // Returns the collection's items after comparing them with the model, or null if the command fails.
    private async Task<HashSet<string>?> ReadAsync(TestClient client, Collection collection)
    {
        string[] required = [.. _required[collection]];
        RespReply reply = await client.RequestAsync(collection.ReadCommand);
        reply.Text.ShouldNotContain("not a valid collection");
        if (reply.IsError) return null;

        HashSet<string> items = [.. reply.Items.Select(item => item.Text)];
        items.Count.ShouldBe(reply.Items.Count, $"{collection.Key} has no item twice");
        items.IsSubsetOf(_sent).ShouldBeTrue($"{collection.Key} has only items that were sent");
        required.Count(item => !items.Contains(item)).ShouldBe(0, $"{collection.Key} has {items.Count} items");
        return items;
    }

    private string CreateItem()
    {
        string item = $"{_sent.Count}".PadRight(_random.Next(100), 'x');
        _sent.Add(item);
        return item;
    }

    private TimeSpan NextDuration(int maxMilliseconds) => TimeSpan.FromMilliseconds(_random.Next(1, maxMilliseconds));

    private sealed record Collection(string AddCommand, string ReadCommand)
    {
        public string Key => ReadCommand.Split(' ')[1];

        public string GetAddCommand(string item) => AddCommand.Replace("{0}", item, StringComparison.Ordinal);
    }
}
