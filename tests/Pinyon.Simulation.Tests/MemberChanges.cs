using Pinyon.Messages;

namespace Pinyon.Simulation.Tests;

/// <summary>Changes the members of a simulation, and reports each change to <see cref="FailureWindows"/>.</summary>
internal sealed class MemberChanges(World world)
{
    /// <summary>The number of member names that are not in use. Names are reused.</summary>
    private const int SpareNames = 3;

    /// <summary>The max downtime of a process that restarts. Long enough for the others to declare it dead.</summary>
    private static readonly TimeSpan MaxOutage = TimeSpan.FromSeconds(12);

    /// <summary>Roughly the startup time of the native executable.</summary>
    private static readonly TimeSpan MinStartTime = TimeSpan.FromMilliseconds(75);

    private static readonly TimeSpan DrainStep = TimeSpan.FromMilliseconds(5);

    private static readonly TimeSpan JoinTime = TimeSpan.FromMilliseconds(400);

    private static readonly TimeSpan LeaveTime = TimeSpan.FromMilliseconds(200);

    private static readonly Member DeadSeed = new("gone", "gone:7946");

    private readonly Random _random = world.Random;
    private Member[] _listed = [.. world.Nodes.Select(node => node.Member)];
    private int _upgrades;

    /// <summary>
    /// Removes a member from the list, adds one back, or restarts one. Each node sees the change at a different time.
    /// </summary>
    public async Task ChangeListAsync()
    {
        await world.Windows.RunChangeAsync(async () =>
        {
            bool restarts = _random.NextDouble() < world.Scenario.RestartShare;
            _listed = restarts ? await WithOneRestartedAsync() : WithOneLessOrMore();
            var after = new MembershipSnapshot(_listed);
            world.Events.AddFault($"the members become {string.Join(", ", _listed.Select(member => member.Name))}");
            await Task.WhenAll(world.Nodes.Select(node => NotifyAsync(node, after)));
        });

        // The guarantees require that all members have applied one change before the next one is made.
        await world.PassAsync(Guarantees.ViewChangeTime + world.Windows.TransferTime);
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
        SimulatedNode old = world.AnyNode();
        if (_random.Next(2) == 0 && !old.Time.IsFrozen)
        {
            await KillAsync(old);
            return;
        }

        await world.Windows.RunChangeAsync(() => LeaveAsync(old));
        await world.PassAsync(MinStartTime + world.UpTo(MaxOutage));
        Join(old, SuccessorOf(old), Seeds());
    }

    /// <summary>Kills processes at the same moment, and starts each replacement at a random time.</summary>
    public Task KillAsync(params SimulatedNode[] nodes) => world.Windows.RunKillAsync(nodes, () =>
    {
        foreach (SimulatedNode node in nodes)
        {
            world.Events.AddFault($"{node.Member.Name} is killed");
            world.Stop(node);
        }

        return Task.WhenAll(nodes.Select(RestartAfterKillAsync));
    });

    /// <summary>
    /// Lets a process leave, starts a replacement later, and kills any process while slots migrate to the replacement.
    /// </summary>
    public async Task KillDuringJoinAsync()
    {
        SimulatedNode old = world.AnyNode();
        await world.Windows.RunChangeAsync(() => LeaveAsync(old));
        await world.Windows.WhenClosedAsync();
        Join(old, SuccessorOf(old), [.. world.Nodes.Select(node => node.Member)]); // a seed may be killed
        await world.PauseAsync(JoinTime);
        await KillAsync(world.AnyNode());
    }

    /// <summary>Lets a process leave, and kills another one during the leave or just after it.</summary>
    public async Task KillDuringLeaveAsync()
    {
        await world.PauseAsync(TimeSpan.FromSeconds(2));
        SimulatedNode old = world.AnyNode();
        Task leave = world.Windows.RunChangeAsync(() => LeaveAsync(old));
        await (_random.Next(4) == 0 ? leave : world.PauseAsync(LeaveTime));
        await Task.WhenAll(leave, KillAsync(world.AnyNode(except: old)));
        await world.Windows.WhenClosedAsync();
        Join(old, SuccessorOf(old), Seeds());
    }

    /// <summary>Restarts the next member in turn, with a newer protocol version. Clients must not notice.</summary>
    public async Task UpgradeAsync()
    {
        SimulatedNode old = world.Nodes[_upgrades++ % world.Nodes.Count];
        await world.Windows.RunChangeAsync(() => LeaveAsync(old));
        await world.PauseAsync(TimeSpan.FromSeconds(1));
        Join(old, Restarted(old.Member.Name) with { ProtocolVersion = old.Member.ProtocolVersion + 1 }, Seeds());
    }

    private void Join(SimulatedNode old, Member member, Member[] seeds)
    {
        world.Windows.AddChange();
        world.Replace(old, member, seeds);
    }

    private async Task LeaveAsync(SimulatedNode node)
    {
        world.Events.AddFault($"{node.Member.Name} leaves");
        node.IsLeaving = true;
        Task leave = node.Node.LeaveAsync();
        await Task.WhenAny(leave, world.PassAsync(Guarantees.MigrationTimeout));
        if (!leave.IsCompleted) throw new RuleException("A leave outlasted its migration timeout.", node.Member.Name);
        await leave;
        if (node.Gossip is { } gossip) await gossip.LeaveAsync();

        // Drain like a real host, so that transactions finish their commits, and applied writes get their replies.
        // Otherwise the writes would be retried and applied twice.
        while (node.OpenTransactions > 0) await world.PassAsync(DrainStep);
        var open = world.Callers.SelectMany(each => each.Process.Writes).Where(write => write.To == node.Member.Name);

        // A request that is detached from an open frame has the frame's header.
        IEnumerable<PeerHeader> headers = open.Select(write => write.Request.Header);
        for (PeerHeader[] before = [.. headers]; headers.Any(before.Contains);) await world.PassAsync(DrainStep);
        world.Events.Add($"{node.Member.Name} exits");
        world.Stop(node);
    }

    private async Task RestartAfterKillAsync(SimulatedNode old)
    {
        await world.PassAsync(MinStartTime + world.UpTo(MaxOutage));
        Member successor = SuccessorOf(old);
        world.Windows.AddRestart(hasOtherSlots: (successor.Name, successor.Zone) != (old.Member.Name, old.Member.Zone));
        world.Replace(old, successor, Seeds());
    }

    private Member SuccessorOf(SimulatedNode old)
    {
        IEnumerable<string> names = Enumerable.Range(1, world.Nodes.Count + SpareNames).Select(i => $"node{i}");
        string[] free = [.. names.Except(world.Nodes.Select(node => node.Member.Name))];
        return Restarted(_random.Next(2) == 0 ? old.Member.Name : free[_random.Next(free.Length)]);
    }

    private Member Restarted(string name) => new(name, $"{name}:7946")
    {
        RunId = (ulong)_random.NextInt64(1, long.MaxValue),
        Zone = world.Scenario.HasZones ? $"zone{_random.Next(2)}" : "",
    };

    /// <summary>Returns either all members, or one dead seed and one live seed.</summary>
    private Member[] Seeds()
    {
        Member[] all = [.. world.Nodes.Select(node => node.Member)];
        if (_random.Next(2) == 0) return all;

        // A leaving node cannot be the only live seed, because it may exit before the first request reaches it.
        SimulatedNode seed = world.AnyNode();
        return seed.IsLeaving ? all : [DeadSeed, seed.Member];
    }

    private Member[] WithOneLessOrMore()
    {
        Member[] gone = [.. world.Nodes.Select(node => node.Member).Except(_listed)];
        bool isAtMinimum = _listed.Length == 2; // a last owner could not migrate its slots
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
    private async Task NotifyAsync(SimulatedNode node, MembershipSnapshot members)
    {
        await world.PauseAsync(world.Scenario.MaxViewChangeDelay);
        ((MutableMembership)node.Source).Set(members);
    }
}
