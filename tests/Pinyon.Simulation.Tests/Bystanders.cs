using System.Text;
using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>
/// Keys that clients do not use, so that no write hides their loss. They are written at the start and in bursts, and
/// read after every round. If the world has a second group, they are in that group.
/// </summary>
internal sealed class Bystanders
{
    public const string SecondGroup = "second";

    /// <summary>The value size with which the bystanders need more memory than small nodes have.</summary>
    private const int FillingValueBytes = 3000;

    /// <summary>The time after which the faults of a round have begun and have been detected.</summary>
    private static readonly TimeSpan BurstDelay = TimeSpan.FromSeconds(2.5);

    private readonly World _world;
    private readonly HistoryRecorder _history;
    private readonly CacheKey[] _keys;

    /// <summary>The keys that had a value at their last operation.</summary>
    private readonly HashSet<string> _present = [];

    private long _lastValue;
    private int _countedKills;

    public Bystanders(World world, TimeProvider time)
    {
        _world = world;
        _history = new HistoryRecorder(time);

        // Clients clear the default group in worlds with an origin.
        bool hasOwnGroup = world.Scenario.SecondGroupReplicas is not null;
        bool isCleared = !hasOwnGroup && (world.Scenario.Origin ?? world.Scenario.Factories) is not null;
        string[] keys = [.. Enumerable.Range(1, isCleared ? 0 : world.Scenario.Bystanders).Select(i => $"cold-{i}")];
        _keys = Array.ConvertAll(keys, key => new CacheKey(key));
        KeySet = new KeySet(_history, keys, hasOwnGroup ? SecondGroup : World.DefaultGroup);
    }

    public KeySet KeySet { get; }

    /// <summary>Overwrites and deletes most bystanders while the faults of a round last.</summary>
    public static async Task WriteManyAsync(World world)
    {
        Bystanders bystanders = world.Bystanders;
        await world.PassAsync(BurstDelay);
        CacheKey[] keys = [.. bystanders._keys];
        world.Random.Shuffle(keys);
        int eighth = keys.Length / 8;
        await bystanders.WriteAsync(keys[..(2 * eighth)], OperationKind.Set);
        await bystanders.WriteAsync(keys[eighth..(4 * eighth)], OperationKind.Delete);
        await bystanders.WriteAsync(keys[(4 * eighth)..(6 * eighth)], OperationKind.Delete);
    }

    /// <summary>Gives every bystander a new value.</summary>
    public Task WriteAllAsync() => WriteAsync(_keys, OperationKind.Set);

    /// <summary>Reads all bystanders, compares the misses with their budget, and writes missing keys again.</summary>
    /// <exception cref="RuleException">Too many keys are missing.</exception>
    public async Task CountMissesAsync()
    {
        if (_keys.Length == 0) return;

        SimulatedNode node = _world.AnyNode();
        Operation get = Begin(node, OperationKind.Get);
        CacheGroup group = node.Node.GetGroup(KeySet.Group);
        (CacheKey Key, CacheEntry? Entry)[] results = await CachedEntries.ReadAsync(group, _keys);
        Moment end = _history.Now();
        foreach ((CacheKey key, CacheEntry? found) in results)
        {
            long? value = found is { } entry ? long.Parse(entry.Bytes.Span.TrimStart((byte)' ')) : null;
            _history.Add(key.ToString(), get with { End = end, Value = value });
        }

        CacheKey[] missing = [.. results.Where(result => result.Entry is null).Select(result => result.Key)];
        string[] lost = [.. missing.Select(key => key.ToString()).Where(_present.Contains)];
        int budget = TakeMissBudget();
        if (lost.Length > budget)
        {
            throw new RuleException(
                "More entries were lost than the budget.", $"Budget: {budget}. Lost: {string.Join(", ", lost)}.");
        }

        // Leave some keys deleted, because a later failure might bring their old values back.
        _present.ExceptWith(missing.Select(key => key.ToString()));
        await WriteAsync([.. missing.Where(_ => _world.Random.Next(4) > 0)], OperationKind.Set);
    }

    /// <summary>Checks the history of every bystander.</summary>
    public void Check()
    {
        if (MessageText.IsWanted) _history.Visit(MessageText.PrintHistory);
        _history.Check(_world.Scenario.IsFull ? Consistency.LossyRegister : Consistency.Register);
    }

    // The histories show whether a key may be lost at all. The budget limits how many of those keys are: a kill costs
    // the member's share, here with a margin for uneven shares and for the share of a member that has just left.
    private int TakeMissBudget()
    {
        int kills = _world.Windows.Kills - _countedKills;
        _countedKills += kills;
        bool mayLoseAll = _world.Scenario.DropsTombstones || _world.Windows.HasOutlastedTombstones;
        return mayLoseAll ? _keys.Length : kills * ((2 * _keys.Length / _world.Nodes.Count) + 4);
    }

    private async Task WriteAsync(CacheKey[] keys, OperationKind kind)
    {
        if (keys.Length == 0 || _world.FindServingNode() is not { } node) return;

        CacheGroup group = node.Node.GetGroup(KeySet.Group);
        Operation write = Begin(node, kind) with { Value = kind is OperationKind.Set ? ++_lastValue : null };
        string text = $"{write.Value}".PadLeft(_world.Scenario.IsFull ? FillingValueBytes : 0);
        var value = new CacheValue(Encoding.ASCII.GetBytes(text));
        IEnumerable<(CacheKey Key, CacheException? Error)> results = kind is OperationKind.Set
            ? (await group.SetManyAsync([.. keys.Select(key => new BatchWrite(key, value))]))
                .Select(result => (result.Key, result.Error))
            : (await group.RemoveManyAsync(keys)).Select(result => (result.Key, result.Error));
        Moment end = _history.Now();
        foreach ((CacheKey key, CacheException? error) in results)
        {
            bool isCertain = error is null && !node.Process.IsStopped;
            OperationOutcome outcome = isCertain ? OperationOutcome.Acknowledged : OperationOutcome.Unknown;
            _history.Add(key.ToString(), write with { End = end, Outcome = outcome });
            if (isCertain && kind is OperationKind.Set) _present.Add(key.ToString());
            else _present.Remove(key.ToString());
        }
    }

    private Operation Begin(SimulatedNode node, OperationKind kind)
    {
        Moment now = _history.Now();
        return new Operation
        {
            Client = $"checker via {node.Member.Name}",
            Kind = kind,
            Start = now,
            End = now,
        };
    }
}
