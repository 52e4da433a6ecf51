using Pinyon.Testing.InProcess;

namespace Pinyon.Simulation.Tests.Outages;

/// <summary>
/// Freezes or cuts off one node while clients increment counters through all nodes. No acknowledged increment may be
/// lost, except those that the isolated node acknowledges at the start of a long cut.
/// </summary>
internal sealed class Outage(World world, OutageKind kind, int minMembers)
{
    private const int HotCounters = 4;
    private const int ColdCounters = 40;
    private const int ClientsPerNode = 3;

    private static readonly TimeSpan LongCutDuration = TimeSpan.FromSeconds(60);

    /// <summary>The longest time between the returns of the first and the last link after a long cut.</summary>
    private static readonly TimeSpan MaxLongHealing = TimeSpan.FromSeconds(20);

    private readonly CheckedCounter[] _counters = [.. Enumerable.Range(0, HotCounters + ColdCounters)
        .Select(_ => new CheckedCounter($"counter-{world.NextValue()}", world))];

    private SimulatedNode _victim = null!;
    private TimeSpan _start = TimeSpan.MaxValue;
    private TimeSpan _healingStart = TimeSpan.MaxValue;
    private bool _isOver;

    private bool IsLong => kind is OutageKind.LongCut;

    public async Task RunAsync()
    {
        // 1. Create the counters, and choose an owner or any other node.
        await IncrementAllAsync();
        string owner = world.AnyNode().Group.GetOwner(_counters[0].Key).Name;
        _victim = world.Random.Next(4) == 0 ? world.AnyNode() : world.Running.Single(node => node.Member.Name == owner);

        // 2. Use the counters through all nodes until the members must have converged.
        IEnumerable<SimulatedNode> callers = world.Callers.SelectMany(node => Enumerable.Repeat(node, ClientsPerNode));
        var clients = Task.WhenAll(callers.Select(UseAsync));
        await world.PauseAsync(TimeSpan.FromSeconds(1));
        await RunOutageAsync();
        if (!IsLong && world.Random.Next(4) == 0)
        {
            // The node is absent again once it has been in contact with all members.
            await world.PassAsync(Guarantees.ConvergenceTime / 2 + world.UpTo(Guarantees.ConvergenceTime / 2));
            await RunOutageAsync();
        }

        await world.Windows.WhenClosedAsync();
        _isOver = true;
        await clients;

        // 3. Check that every counter still has all of its increments, and accepts updates again.
        await IncrementAllAsync();
    }

    private Task IncrementAllAsync() => Task.WhenAll(_counters.Select(async counter =>
    {
        if (await counter.IncrementAsync(world.AnyNode(), static () => false) is not { } error) return;
        throw new RuleException("An update failed in a healthy cluster.", error);
    }));

    private Task RunOutageAsync()
    {
        bool isLongest = world.Random.Next(3) == 0;
        TimeSpan duration = isLongest ? Guarantees.ShortOutage : world.UpTo(Guarantees.ShortOutage);
        if (IsLong) duration = LongCutDuration;
        _start = world.Now;
        if (kind is OutageKind.Freeze) return Faults.FreezeAsync(world, _victim, duration);
        return world.Windows.RunOutageAsync([_victim], duration, () => CutOffAsync(duration));
    }

    // Clients of the cluster keep their links to both sides.
    private async Task CutOffAsync(TimeSpan duration)
    {
        SimulatedNode[] others = [.. world.Running.Where(node => node != _victim)];
        world.Events.AddFault($"{_victim.Member.Name} is cut off");
        InProcessLinkState state = Faults.GetCutState(world, duration);
        Array.ForEach(others, other => world.SetLink(_victim, other, state, isBothWays: true));

        // The links return together, or one by one.
        TimeSpan healing = world.Random.Next(2) * (IsLong ? MaxLongHealing : duration / 2);
        await world.PassAsync(IsLong ? duration : duration - healing);
        _healingStart = world.Now;
        await Task.WhenAll(others.Select(async other =>
        {
            await world.PauseAsync(healing);
            world.Events.Add($"{_victim.Member.Name} <-> {other.Member.Name} works again");
            world.SetLink(_victim, other, InProcessLinkState.Up, isBothWays: true);
        }));
    }

    private async Task UseAsync(SimulatedNode node)
    {
        while (!_isOver)
        {
            await node.Time.WhenRunningAsync();
            int count = world.Random.Next(2) == 0 ? HotCounters : _counters.Length;
            await IncrementAsync(node, _counters[world.Random.Next(count)]);
            await world.PauseAsync(world.Scenario.MaxPause);
        }
    }

    private async Task IncrementAsync(SimulatedNode node, CheckedCounter counter)
    {
        TimeSpan startedAt = world.Now;
        bool mayReachVictim = node == _victim || world.Applications.Contains(node);
        CacheException? error = await counter.IncrementAsync(node, MayBeLost);
        if (!IsLong || startedAt < _start || world.Now > _healingStart) return;

        TimeSpan sinceCut = startedAt - _start;
        bool hasMinimum = !mayReachVictim && world.Scenario.Nodes - 1 >= minMembers;
        if (error is not null && hasMinimum && sinceCut > Guarantees.UpdateFailoverTime)
        {
            throw new RuleException("Updates have not resumed in time.", error);
        }

        if (error is null && node == _victim && sinceCut > Guarantees.IsolationNoticeTime)
        {
            throw new RuleException("An isolated node has acknowledged an update.", $"{counter.Key} at {startedAt}.");
        }

        bool MayBeLost() =>
            IsLong && mayReachVictim && world.Now > _start && startedAt - _start <= Guarantees.IsolationNoticeTime;
    }
}
