using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>Lets the members of a world come and go. Each change ends when every slot is where it belongs.</summary>
internal sealed class MemberChanges(World world, HistoryRecorder history)
{
    /// <summary>Names that members can have; one that was given up comes again later.</summary>
    private const int Names = 7;

    /// <summary>Of a process that starts again: the others may have agreed that it is dead.</summary>
    private static readonly TimeSpan LongestAbsence = TimeSpan.FromSeconds(12);

    /// <summary>About what the native executable needs.</summary>
    private static readonly TimeSpan ShortestStart = TimeSpan.FromMilliseconds(75);

    private static readonly TimeSpan DrainStep = TimeSpan.FromMilliseconds(5);

    /// <summary>After this, new replicas have everything.</summary>
    private static readonly TimeSpan RefillTime = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan JoinTime = TimeSpan.FromMilliseconds(400);

    private static readonly Member DeadSeed = new("gone", "gone:7946");

    private readonly Random _random = world.Random;
    private readonly WorldWatch _watch = world.Watch;
    private Member[] _listed = [.. world.Nodes.Select(node => node.Member)];
    private int _upgrades;

    /// <summary>
    /// Takes a member off the list, puts one back, or lets one leave and start anew; each node learns of it at another
    /// time.
    /// </summary>
    /// <remarks>
    /// Entries go with their slots, so nothing is lost or stale. Only copies may be read for a lease longer.
    /// If a member was lost meanwhile, two others may have answered for a slot: that is written down.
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
        bool[] wereLost = await Task.WhenAll(world.Nodes.Select(node => TellAsync(node, after)));
        bool wasAnyLost = await _watch.WhenSettledAsync() || wereLost.Contains(true);

        bool isRestart = _watch.Restarting is not null;
        _watch.Restarting = null;
        await world.PassAsync(world.Scenario.CopiesOutlive);
        wasAnyLost |= !isRestart && losses != world.Events.Losses;
        bool mayBeStale = wasAnyLost || world.Scenario.CopiesOutlive > TimeSpan.Zero;
        if (mayBeStale) _watch.WriteDown("members change", start, history.Now());
    }

    /// <summary>Lets a process leave, or kills it, and starts another one in its place: under its name, which others
    /// may have taken for dead, or as another member.</summary>
    /// <remarks>
    /// The members learn of it from each other, so that for a while each sees another ring. If the process has left,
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
        if (wasAnyLost || losses != world.Events.Losses) _watch.WriteDown("a node was replaced", start, history.Now());
    }

    /// <summary>Kills processes at the same moment, and starts others in their places, each at its own time.</summary>
    public async Task KillAsync(params SimulatedNode[] nodes)
    {
        Moment start = history.Now();
        bool isAlone = _watch.IsAnyBehind();   // with a write that its replica has missed
        foreach (SimulatedNode node in nodes)
        {
            world.Events.AddFault($"{node.Member.Name} is killed");
            world.Stop(node);
        }

        await Task.WhenAll(nodes.Select(ReturnAsync));
        Moment returned = history.Now();
        await _watch.WhenSettledAsync();
        await _watch.WhenNoneIsSpareAsync();
        _watch.WriteDown("a node was killed", start, history.Now(), isAlone);
        if (world.HasOrigin) _watch.WriteDown("another one started", returned, history.Now());   // rings differ (P2)
    }

    /// <summary>Lets a process leave, starts another one later, and kills any process while slots move to that one.
    /// </summary>
    public async Task KillDuringJoinAsync()
    {
        await world.PassAsync(RefillTime);
        SimulatedNode old = world.AnyNode();
        await LeaveAsync(old);
        await world.PassAsync(RefillTime);
        world.Replace(old, SuccessorOf(old), [.. world.Nodes.Select(node => node.Member)]);   // a seed may be killed
        _watch.Restarting = null;
        await world.PauseAsync(JoinTime);
        await KillAsync(world.AnyNode());
    }

    /// <summary>Restarts the next member in turn, with a newer version of the protocol. Nothing is written down:
    /// clients must not notice.</summary>
    public async Task UpgradeAsync()
    {
        SimulatedNode old = world.Nodes[_upgrades++ % world.Nodes.Count];
        await LeaveAsync(old);
        await world.PauseAsync(TimeSpan.FromSeconds(1));
        world.Replace(old, Anew(old.Member.Name) with { ProtocolVersion = old.Member.ProtocolVersion + 1 }, Seeds());
        await _watch.WhenSettledAsync();
        _watch.Restarting = null;
    }

    private async Task LeaveAsync(SimulatedNode node)
    {
        world.Events.AddFault($"{node.Member.Name} leaves");
        await node.Node.LeaveAsync();
        if (node.Gossip is { } gossip) await gossip.LeaveAsync();

        // As a host does it: writes that it has applied get their answers. Without, they would be made twice (R5).
        var open = world.Running.SelectMany(each => each.Process.Writes).Where(write => write.To == node.Member.Name);
        for (var before = open.ToArray(); open.Any(before.Contains);) await world.PassAsync(DrainStep);
        _watch.Restarting = node.Member.Name;
        world.Stop(node);
    }

    private async Task ReturnAsync(SimulatedNode old)
    {
        await world.PassAsync(ShortestStart + world.UpTo(LongestAbsence));
        world.Replace(old, SuccessorOf(old), Seeds());
    }

    private Member SuccessorOf(SimulatedNode old)
    {
        string[] free =
            [.. Enumerable.Range(1, Names).Select(i => $"node{i}").Except(world.Nodes.Select(n => n.Member.Name))];
        return Anew(_random.Next(2) == 0 ? old.Member.Name : free[_random.Next(free.Length)]);
    }

    private Member Anew(string name) =>
        new(name, $"{name}:7946") { RunId = (ulong)_random.NextInt64(1, long.MaxValue) };

    /// <summary>All members, or a seed that is down and only one that is not.</summary>
    private Member[] Seeds() =>
        _random.Next(2) == 0 ? [.. world.Nodes.Select(node => node.Member)] : [DeadSeed, world.AnyNode().Member];

    private Member[] WithOneLessOrMore()
    {
        Member[] gone = [.. world.Nodes.Select(node => node.Member).Except(_listed)];
        bool isLeast = _listed.Count(member => member.Weight > 0) == 2;   // one alone could not hand over
        bool isReturn = gone.Length > 0 && (isLeast || _random.Next(2) == 0);
        Member chosen = isReturn ? gone[_random.Next(gone.Length)] : _listed[_random.Next(_listed.Length)];
        return isReturn ? [.. _listed, chosen] : [.. _listed.Where(member => member != chosen)];
    }

    private async Task<Member[]> WithOneRestartedAsync()
    {
        SimulatedNode old = world.NodeOf(_listed[_random.Next(_listed.Length)]);
        Member member = Anew(old.Member.Name);
        await LeaveAsync(old);
        Member[] members = [.. _listed.Select(each => each.Name == member.Name ? member : each)];
        world.Replace(old, member, members);
        return members;
    }

    /// <returns>Whether a member was lost while the node learned of the change.</returns>
    private async Task<bool> TellAsync(SimulatedNode node, MembershipSnapshot members)
    {
        bool wasLost = false;
        await world.PauseAsync(world.Scenario.SlowestNews);
        ((MutableMembership)node.Source).Set(members);
        while (node.Node.Views.IsChanging || !node.Node.Members.SequenceEqual(members.SlotOwners!.Members))
        {
            await world.PassAsync(TimeSpan.FromMilliseconds(1));
            wasLost |= _watch.IsAnyLost();
        }

        return wasLost;
    }
}
