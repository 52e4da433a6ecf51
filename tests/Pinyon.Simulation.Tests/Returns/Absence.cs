using Pinyon.Testing.InProcess;

namespace Pinyon.Simulation.Tests.Returns;

/// <summary>
/// Freezes or cuts off one node while clients use the others, and lets it return. Unlike the other faults, this one
/// excuses no stale read and no lost write. From the return on, no request may fail, except that updates are refused
/// until the members have noticed the return.
/// </summary>
internal sealed class Absence(World world, AbsenceKind kind)
{
    private const int ColdKeys = 60;
    private const int HotKeys = 6;
    private const int FloodKeys = 400;

    /// <summary>The time after which a request through another node has made all members notice the absence.</summary>
    private static readonly TimeSpan ConfirmationTime = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan MaxTimeBetweenLinks = TimeSpan.FromSeconds(5);

    private readonly CheckedKey[] _cold = CreateKeys(world, "cold", ColdKeys);
    private readonly CheckedKey[] _hot = CreateKeys(world, "busy", HotKeys);
    private readonly List<Task> _bufferedReads = [];
    private SimulatedNode? _absent;
    private bool _mayFail;
    private TimeSpan _refusalsEnd;
    private bool _isOver;

    public async Task RunAsync()
    {
        // 1. Write all keys, and choose an owner or any other node.
        await Task.WhenAll(_cold.Concat(_hot).Select(key => key.SetAsync(AnyCaller(), () => false)));
        await world.PauseAsync(TimeSpan.FromSeconds(2));
        string owner = GetGroup(AnyCaller()).GetOwner(_hot[0].Key).Name;
        _absent = world.Random.Next(3) == 0 ? world.AnyNode() : world.Running.Single(node => node.Member.Name == owner);

        // 2. Use the keys through the other nodes until the members must have converged.
        var clients = Task.WhenAll([ReadColdKeysAsync(), .. _hot.Select(UseAsync)]);
        await world.PauseAsync(TimeSpan.FromSeconds(1));
        await world.Windows.RunOutageAsync([_absent], ConfirmationTime, () => RunOutageAsync(_absent));
        if (world.Random.Next(3) == 0)
        {
            // The node is absent again while it catches up.
            await world.PauseAsync(kind is AbsenceKind.Freeze ? 8 * world.MaxMessageDelay : TimeSpan.FromSeconds(1.5));
            await world.Windows.RunOutageAsync([_absent], ConfirmationTime, () => RunOutageAsync(_absent));
        }

        await world.Windows.WhenClosedAsync();
        _isOver = true;
        await Task.WhenAll([clients, .. _bufferedReads]);

        // 3. Check all keys, also through the node that has returned.
        _absent = null;
        await Task.WhenAll(_cold.Concat(_hot).Select(key => key.GetAsync(AnyCaller(), () => false)));
    }

    private static CheckedKey[] CreateKeys(World world, string prefix, int count) =>
        [.. Enumerable.Range(0, count).Select(number => new CheckedKey($"{prefix}-{number}", world))];

    private static CacheGroup GetGroup(SimulatedNode node) => node.Node.GetGroup(World.DefaultGroup);

    private SimulatedNode AnyCaller()
    {
        SimulatedNode[] callers = [.. world.Callers.Where(node => node != _absent)];
        return callers[world.Random.Next(callers.Length)];
    }

    // Returns whether a request that starts now may fail, because the outage is in progress or begins meanwhile.
    private Func<bool> MayFail()
    {
        bool startsInOutage = _mayFail;
        int faults = world.Events.Faults;
        return () => startsInOutage || world.Events.Faults != faults;
    }

    private async Task RunOutageAsync(SimulatedNode node)
    {
        SimulatedNode[] others = [.. world.Callers.Where(other => other != node)];
        world.Random.Shuffle(others);
        world.Events.AddFault($"{node.Member.Name} is absent: {kind}");
        _mayFail = true;
        _refusalsEnd = TimeSpan.MaxValue;
        if (kind is AbsenceKind.Freeze) world.Freeze(node);
        else await CutOffAsync(node, others);

        bool isBrief = kind is AbsenceKind.Freeze && world.Random.Next(3) == 0;
        if (isBrief) await world.PauseAsync(ConfirmationTime);
        else await ChangeKeysAsync(node);

        world.Events.Add($"{node.Member.Name} returns");
        _mayFail = false;
        if (kind is AbsenceKind.Freeze) _bufferedReads.Add(ThawAsync(node));
        else await ReconnectAsync(node, others);
        _refusalsEnd = world.Now + Guarantees.ReturnNoticeTime + world.MaxPingTime;
    }

    private async Task CutOffAsync(SimulatedNode node, SimulatedNode[] others)
    {
        Array.ForEach(others, other => world.SetLink(node, other, InProcessLinkState.Silent, isBothWays: true));

        // Without connections, a refusing link would still deliver replies, which is no complete cut.
        if (world.Random.Next(3) > 0 || !world.UsesConnections) return;
        await world.PassAsync(4 * world.MaxMessageDelay);
        Array.ForEach(others, other => world.SetLink(node, other, InProcessLinkState.Refused, isBothWays: true));
    }

    private async Task ChangeKeysAsync(SimulatedNode absent)
    {
        // A node that was cut off notices that only if it sends something.
        if (kind is not AbsenceKind.Freeze && world.Random.Next(2) == 0)
        {
            foreach (SimulatedNode other in world.Running) _ = absent.Node.PingAsync(other.Member.Name);
        }

        await Task.WhenAll([
            .. _cold[..(ColdKeys / 3)].Select(key => key.SetAsync(AnyCaller(), MayFail())),
            .. _cold[^(ColdKeys / 3)..].Select(key => key.RemoveAsync(AnyCaller(), MayFail())),
            world.PassAsync(ConfirmationTime),
        ]);
        await FloodAsync();
        await world.PauseAsync(TimeSpan.FromSeconds(world.Random.Next(2) == 0 ? 1 : 20));
    }

    // Makes the other nodes forget the deletes, or evict the new values.
    private async Task FloodAsync()
    {
        var filler = new CacheValue(new byte[2_000]);
        IEnumerable<CacheKey> all = Enumerable.Range(0, FloodKeys).Select(number => new CacheKey($"flood-{number}"));
        foreach (CacheKey[] keys in all.Chunk(50))
        {
            CacheGroup group = GetGroup(AnyCaller());
            if (world.Scenario.DropsTombstones) await group.RemoveManyAsync(keys);
            if (world.Scenario.IsFull) await group.SetManyAsync([.. keys.Select(key => new BatchWrite(key, filler))]);
        }
    }

    // Requests that were buffered at the frozen node run at once, and must not see its old entries.
    private Task ThawAsync(SimulatedNode node)
    {
        world.Thaw(node);
        return Task.WhenAll(_cold.Select(key => key.GetAsync(node, () => true)));
    }

    private async Task ReconnectAsync(SimulatedNode node, SimulatedNode[] others)
    {
        // A client that alone cannot reach a healthy owner is refused, so its link returns first.
        foreach (SimulatedNode other in others.OrderBy(other => !world.Applications.Contains(other)))
        {
            world.Events.Add($"{node.Member.Name} <-> {other.Member.Name} works again");
            world.SetLink(node, other, InProcessLinkState.Up, isBothWays: true);
            if (kind is AbsenceKind.Links) await world.PauseAsync(MaxTimeBetweenLinks);
        }
    }

    private async Task UseAsync(CheckedKey key)
    {
        while (!_isOver)
        {
            await (world.Random.Next(8) switch
            {
                0 => key.SetAsync(AnyCaller(), MayFail()),
                1 => key.RemoveAsync(AnyCaller(), MayFail()),
                < 5 => key.IncrementAsync(AnyCaller(), MayFail(), mayBeRefused: world.Now < _refusalsEnd),
                _ => key.GetAsync(AnyCaller(), MayFail()),
            });
            await world.PauseAsync(2 * world.Scenario.MaxPause);
        }
    }

    private async Task ReadColdKeysAsync()
    {
        while (!_isOver)
        {
            await _cold[world.Random.Next(ColdKeys)].GetAsync(AnyCaller(), MayFail());
            await world.PauseAsync(world.Scenario.MaxPause / 4);
        }
    }
}
