using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>
/// Changes the members of a simulation. Each change completes when every slot is at its assigned owner.
/// </summary>
internal sealed class MemberChanges(World world, HistoryRecorder history)
{
    /// <summary>The number of member names. Names are reused.</summary>
    private const int Names = 7;

    /// <summary>The max downtime of a process that restarts. Long enough for the others to declare it dead.</summary>
    private static readonly TimeSpan MaxOutage = TimeSpan.FromSeconds(12);

    /// <summary>Roughly the startup time of the native executable.</summary>
    private static readonly TimeSpan MinStartTime = TimeSpan.FromMilliseconds(75);

    private static readonly TimeSpan DrainStep = TimeSpan.FromMilliseconds(5);

    /// <summary>The time after which new replicas have all entries.</summary>
    private static readonly TimeSpan ResyncTime = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan JoinTime = TimeSpan.FromMilliseconds(400);

    private static readonly Member DeadSeed = new("gone", "gone:7946");

    private readonly Random _random = world.Random;
    private readonly WorldMonitor _watch = world.Watch;
    private Member[] _listed = [.. world.Nodes.Select(node => node.Member)];
    private int _upgrades;

    /// <summary>
    /// Removes a member from the list, adds one back, or restarts one. Each node sees the change at a different time.
    /// </summary>
    /// <remarks>
    /// Entries migrate with their slots, so nothing is lost or stale, except that near-cache entries may be read for
    /// one more read lease. If a member was lost during the change, two members may have served one slot, and that
    /// period is recorded in the history.
    /// </remarks>
    public async Task ChangeListAsync()
    {
        Moment start = history.Now();
        int losses = world.Events.Losses;
        _watch.IsChanging = true;
        bool restarts = _random.NextDouble() < world.Scenario.RestartShare;
        _listed = restarts ? await WithOneRestartedAsync() : WithOneLessOrMore();
        var after = new MembershipSnapshot(_listed);
        world.Events.AddFault($"the members become {string.Join(", ", _listed.Select(member => member.Name))}");
        bool[] wereLost = await Task.WhenAll(world.Nodes.Select(node => NotifyAsync(node, after)));
        bool wasAnyLost = await _watch.WhenSettledAsync() || wereLost.Contains(true);

        bool isRestart = _watch.Restarting is not null;
        _watch.Restarting = null;
        await world.PassAsync(world.Scenario.NearCacheStaleWindow);
        wasAnyLost |= !isRestart && losses != world.Events.Losses;
        bool mayBeStale = wasAnyLost || world.Scenario.NearCacheStaleWindow > TimeSpan.Zero;
        if (mayBeStale) _watch.RecordChange("members change", start, history.Now());
    }

    /// <summary>
    /// Lets a process leave or kills it, and starts a replacement. The replacement is a new member or reuses the name,
    /// which others may have declared dead.
    /// </summary>
    /// <remarks>
    /// The change spreads by gossip, so members see different rings for a while. If the process left gracefully,
    /// clients must not notice.
    /// </remarks>
    public async Task ReplaceAsync()
    {
        Moment start = history.Now();
        int losses = world.Events.Losses;
        SimulatedNode old = world.AnyNode();
        if (_random.Next(2) == 0 && !old.Time.IsFrozen)
        {
            await KillAsync(old);
            return;
        }

        await LeaveAsync(old);
        await ReturnAsync(old);
        bool wasAnyLost = await _watch.WhenSettledAsync();
        _watch.Restarting = null;
        if (wasAnyLost
            || losses != world.Events.Losses) _watch.RecordChange("a node was replaced", start, history.Now());
    }

    /// <summary>Kills processes at the same moment, and starts each replacement at a random time.</summary>
    public async Task KillAsync(params SimulatedNode[] nodes)
    {
        Moment start = history.Now();
        bool isAlone = _watch.IsAnyBehind(); // the node may have a write that its replica missed
        foreach (SimulatedNode node in nodes)
        {
            world.Events.AddFault($"{node.Member.Name} is killed");
            world.Stop(node);
        }

        await Task.WhenAll(nodes.Select(ReturnAsync));
        Moment returned = history.Now();
        await _watch.WhenSettledAsync();
        await _watch.WhenNoneIsSpareAsync();
        _watch.RecordChange("a node was killed", start, history.Now(), isAlone);
        // a ring mismatch allows another load
        if (world.HasOrigin) _watch.RecordChange("another one started", returned, history.Now());
    }

    /// <summary>
    /// Lets a process leave, starts a replacement later, and kills any process while slots migrate to the replacement.
    /// </summary>
    public async Task KillDuringJoinAsync()
    {
        await world.PassAsync(ResyncTime);
        SimulatedNode old = world.AnyNode();
        await LeaveAsync(old);
        await world.PassAsync(ResyncTime);
        world.Replace(old, SuccessorOf(old), [.. world.Nodes.Select(node => node.Member)]);   // a seed may be killed
        _watch.Restarting = null;
        await world.PauseAsync(JoinTime);
        await KillAsync(world.AnyNode());
    }

    /// <summary>
    /// Restarts the next member in turn, with a newer protocol version. No change is recorded in the history, because
    /// clients must not notice.
    /// </summary>
    public async Task UpgradeAsync()
    {
        SimulatedNode old = world.Nodes[_upgrades++ % world.Nodes.Count];
        await LeaveAsync(old);
        await world.PauseAsync(TimeSpan.FromSeconds(1));
        world.Replace(
            old, Restarted(old.Member.Name) with { ProtocolVersion = old.Member.ProtocolVersion + 1 }, Seeds());
        await _watch.WhenSettledAsync();
        _watch.Restarting = null;
    }

    private async Task LeaveAsync(SimulatedNode node)
    {
        world.Events.AddFault($"{node.Member.Name} leaves");
        await node.Node.LeaveAsync();
        if (node.Gossip is { } gossip) await gossip.LeaveAsync();

        // Drain like a real host, so that applied writes get their replies. Otherwise they would be retried and applied
        // twice.
        var open = world.Running.SelectMany(each => each.Process.Writes).Where(write => write.To == node.Member.Name);
        for (var before = open.ToArray(); open.Any(before.Contains);) await world.PassAsync(DrainStep);
        _watch.Restarting = node.Member.Name;
        world.Stop(node);
    }

    private async Task ReturnAsync(SimulatedNode old)
    {
        await world.PassAsync(MinStartTime + world.UpTo(MaxOutage));
        world.Replace(old, SuccessorOf(old), Seeds());
    }

    private Member SuccessorOf(SimulatedNode old)
    {
        string[] free =
            [.. Enumerable.Range(1, Names).Select(i => $"node{i}").Except(world.Nodes.Select(n => n.Member.Name))];
        return Restarted(_random.Next(2) == 0 ? old.Member.Name : free[_random.Next(free.Length)]);
    }

    private Member Restarted(string name) => new(name, $"{name}:7946")
    {
        RunId = (ulong)_random.NextInt64(1, long.MaxValue),
        Zone = world.Scenario.HasZones ? $"zone{_random.Next(2)}" : "",
    };

    /// <summary>Returns either all members, or one dead seed and one live seed.</summary>
    private Member[] Seeds() =>
        _random.Next(2) == 0 ? [.. world.Nodes.Select(node => node.Member)] : [DeadSeed, world.AnyNode().Member];

    private Member[] WithOneLessOrMore()
    {
        Member[] gone = [.. world.Nodes.Select(node => node.Member).Except(_listed)];
        bool isAtMinimum = _listed.Count(member => member.Weight > 0) == 2; // a last owner could not migrate its slots
        bool isReturn = gone.Length > 0 && (isAtMinimum || _random.Next(2) == 0);
        Member chosen = isReturn ? gone[_random.Next(gone.Length)] : _listed[_random.Next(_listed.Length)];
        return isReturn ? [.. _listed, chosen] : [.. _listed.Where(member => member != chosen)];
    }

    private async Task<Member[]> WithOneRestartedAsync()
    {
        SimulatedNode old = world.NodeOf(_listed[_random.Next(_listed.Length)]);
        Member member = Restarted(old.Member.Name);
        await LeaveAsync(old);
        Member[] members = [.. _listed.Select(each => each.Name == member.Name ? member : each)];
        world.Replace(old, member, members);
        return members;
    }

    /// <summary>Gives a node a new member list.</summary>
    /// <returns>Whether a member was lost while the node applied the change.</returns>
    private async Task<bool> NotifyAsync(SimulatedNode node, MembershipSnapshot members)
    {
        bool wasLost = false;
        await world.PauseAsync(world.Scenario.MaxViewChangeDelay);
        ((MutableMembership)node.Source).Set(members);
        while (node.Node.Views.IsChanging || !node.Node.Members.SequenceEqual(members.SlotOwners!.Members))
        {
            await world.PassAsync(TimeSpan.FromMilliseconds(1));
            wasLost |= _watch.IsAnyLost();
        }

        return wasLost;
    }
}
