using Pinyon.Testing.InProcess;

namespace Pinyon.Simulation.Tests;

/// <summary>
/// Faults that start at a random time in the first second and last up to <see cref="World.MaxFaultDuration"/>.
/// </summary>
internal static class Faults
{
    private const int MaxBreaks = 8;

    private static readonly TimeSpan LastBegin = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan MaxApplicationFreeze = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan MaxClockJump = TimeSpan.FromMinutes(5);

    private static readonly TimeSpan MaxStarvationTime = TimeSpan.FromSeconds(8);

    private static readonly TimeSpan MaxTimerDelay = TimeSpan.FromMilliseconds(60);

    /// <summary>Injects a random fault other than a membership change.</summary>
    public static Task AnyAsync(World world) => world.Random.Next(world.UsesConnections ? 8 : 6) switch
    {
        0 or 1 => FreezeANodeAsync(world),
        2 or 3 => CutALinkAsync(world),
        4 => SetAClockAsync(world),
        5 => PartitionAsync(world, world.MaxFaultDuration),
        _ => BreakConnectionsAsync(world),
    };

    /// <summary>Injects a random fault that may cause a member to be considered lost.</summary>
    public static Task LoseAMemberAsync(World world) => world.Random.Next(4) switch
    {
        0 or 1 => FreezeANodeAsync(world),
        2 => CutALinkAsync(world),
        _ => PartitionAsync(world, world.MaxFaultDuration),
    };

    /// <summary>Moves a node's wall clock forward or back. This may matter only during a failure.</summary>
    public static async Task SetAClockAsync(World world)
    {
        await world.PauseAsync(LastBegin);
        SimulatedNode node = world.AnyNode();
        TimeSpan jump = world.UpTo(2 * MaxClockJump) - MaxClockJump;
        world.Events.AddFault($"the clock of {node.Member.Name} jumps by {jump.TotalSeconds:F0} s");
        world.Windows.AreClocksWrong = true;
        node.Time.ShiftWallClock(jump);
    }

    /// <summary>Freezes a process and resumes it. Messages are delayed but not lost.</summary>
    public static async Task FreezeANodeAsync(World world)
    {
        await world.PauseAsync(LastBegin);
        await FreezeAsync(world, world.AnyNode(), world.UpTo(world.MaxFaultDuration));
    }

    /// <summary>Makes the timers of some processes run late, as if they were short of processor time.</summary>
    public static async Task StarveNodesAsync(World world)
    {
        SimulatedNode[] nodes = [.. world.Running.Where(_ => world.Random.Next(2) == 0)];
        world.Events.AddFault($"{string.Join(", ", nodes.Select(node => node.Member.Name))} are starved");
        await world.Windows.RunStarvationAsync(async () =>
        {
            foreach (SimulatedNode node in nodes) node.Timers.NextDelay = () => world.UpTo(MaxTimerDelay);
            await world.PauseAsync(MaxStarvationTime);
            foreach (SimulatedNode node in nodes) node.Timers.NextDelay = null;
            world.Events.Add("no node is starved");
        });
    }

    /// <summary>Freezes a client of the cluster. No guarantee has an exception for that.</summary>
    public static async Task FreezeAnApplicationAsync(World world)
    {
        await world.PauseAsync(LastBegin);
        SimulatedNode application = world.Applications[world.Random.Next(world.Applications.Count)];
        world.Events.AddFault($"{application.Member.Name} freezes");
        application.Time.Freeze();
        world.HoldLinksOfFrozenProcesses();
        await world.PauseAsync(MaxApplicationFreeze);
        world.Events.Add($"{application.Member.Name} goes on");
        world.HoldLinksOfFrozenProcesses(except: application);
        application.Time.Thaw();
    }

    /// <summary>Cuts off a client from one member, which then cannot invalidate that client's copies.</summary>
    public static async Task CutOffAnApplicationAsync(World world)
    {
        await world.PauseAsync(LastBegin);
        SimulatedNode application = world.Applications[world.Random.Next(world.Applications.Count)];
        SimulatedNode member = world.AnyNode();
        world.Events.AddFault($"{member.Member.Name} -> {application.Member.Name} is cut");
        world.SetLink(member, application, InProcessLinkState.Silent, isBothWays: false);
        await world.PauseAsync(world.MaxFaultDuration);
        world.SetLink(member, application, InProcessLinkState.Up, isBothWays: false);
        world.Events.Add($"{member.Member.Name} -> {application.Member.Name} works again");
    }

    /// <summary>Freezes <paramref name="node"/> for <paramref name="duration"/>, unless it is frozen.</summary>
    public static async Task FreezeAsync(World world, SimulatedNode node, TimeSpan duration)
    {
        if (node.Time.IsFrozen) return;
        world.Events.AddFault($"{node.Member.Name} freezes");
        await world.Windows.RunOutageAsync([node], duration, async () =>
        {
            world.Freeze(node);
            await world.PassAsync(duration);
            world.Events.Add($"{node.Member.Name} goes on");
            world.Thaw(node);
        });
    }

    /// <summary>Interrupts all messages between two nodes, in one direction or both.</summary>
    public static async Task CutALinkAsync(World world)
    {
        await world.PauseAsync(LastBegin);
        SimulatedNode from = world.AnyNode(), to = world.AnyNode(except: from);
        bool isBothWays = world.Random.Next(2) == 0;
        string way = $"{from.Member.Name} {(isBothWays ? "<->" : "->")} {to.Member.Name}";
        TimeSpan duration = world.UpTo(world.MaxFaultDuration);
        world.Events.AddFault($"{way} is cut");
        await world.Windows.RunOutageAsync([from, to], duration, async () =>
        {
            world.SetLink(from, to, GetCutState(world, duration), isBothWays);
            await world.PassAsync(duration);
            world.SetLink(from, to, InProcessLinkState.Up, isBothWays);
            world.Events.Add($"{way} works again");
        });
    }

    /// <summary>Interrupts all messages between a minority of the nodes, or half of them, and the others.</summary>
    public static async Task PartitionAsync(World world, TimeSpan maxDuration)
    {
        await world.PauseAsync(LastBegin);
        await SplitAsync(world, world.UpTo(maxDuration));
    }

    /// <summary>Freezes a process or splits the network: once until tombstones have expired, then briefly.</summary>
    public static async Task OutlastTombstonesAsync(World world)
    {
        await world.PauseAsync(LastBegin);
        TimeSpan duration = world.Windows.HasOutlastedTombstones
            ? world.UpTo(world.MaxFaultDuration)
            : Guarantees.TombstoneLifetime + world.UpTo(TimeSpan.FromMinutes(1));
        await (world.Random.Next(2) == 0 ? FreezeAsync(world, world.AnyNode(), duration) : SplitAsync(world, duration));
    }

    /// <summary>Breaks the connections between two nodes several times, and drops the messages in flight.</summary>
    public static async Task BreakConnectionsAsync(World world)
    {
        SimulatedNode one = world.AnyNode(), other = world.AnyNode(except: one);
        for (int i = world.Random.Next(1, MaxBreaks); i > 0; i--)
        {
            await world.PauseAsync(LastBegin / 2);
            world.Events.AddFault($"{one.Member.Name} and {other.Member.Name} lose their connections");
            world.Windows.AddBrokenConnection();
            world.BreakConnections(one, other);
        }
    }

    /// <summary>Lets a process leave or kills it, and starts a replacement.</summary>
    public static async Task ReplaceANodeAsync(World world)
    {
        await world.PauseAsync(LastBegin);
        await world.Changes.ReplaceAsync();
    }

    /// <summary>Kills a process and starts a replacement.</summary>
    public static async Task KillOneAsync(World world)
    {
        await world.PauseAsync(LastBegin);
        await world.Changes.KillAsync(world.AnyNode());
    }

    /// <summary>Writes the bystanders during an outage, and kills a process once the members have converged.</summary>
    public static async Task KillAfterOutageAsync(World world)
    {
        Task outage = world.Random.Next(2) == 0
            ? PartitionAsync(world, world.MaxFaultDuration)
            : LoseAMemberAsync(world);
        await Task.WhenAll(outage, Bystanders.WriteManyAsync(world));
        await world.Windows.WhenClosedAsync();
        await KillOneAsync(world);
    }

    /// <summary>Freezes or kills one process, after clients have had time to load some keys.</summary>
    public static async Task FreezeOrKillAsync(World world)
    {
        await world.PassAsync(4 * LastBegin);
        await (world.Random.Next(2) == 0 ? FreezeANodeAsync(world) : KillOneAsync(world));
    }

    /// <summary>Kills two processes at once and starts replacements.</summary>
    public static async Task KillTwoAsync(World world)
    {
        await world.PauseAsync(LastBegin);
        SimulatedNode one = world.AnyNode();
        await world.Changes.KillAsync(one, world.AnyNode(except: one));
    }

    /// <summary>One step of a rolling upgrade.</summary>
    public static async Task UpgradeANodeAsync(World world)
    {
        await world.PauseAsync(LastBegin);
        await world.Changes.UpgradeAsync();
    }

    /// <summary>Members leave and return, one after the other.</summary>
    public static Fault ComeAndGo(int changes) => async world =>
    {
        for (int i = 0; i < changes; i++)
        {
            await world.PauseAsync(LastBegin);
            await world.Changes.ChangeListAsync();
        }
    };

    public static Fault Repeat(Fault fault, int times) => async world =>
    {
        for (int i = 0; i < times; i++) await fault(world);
    };

    private static async Task SplitAsync(World world, TimeSpan duration)
    {
        int size = Math.Max(2, world.Nodes.Count / 2);
        SimulatedNode[] side = [.. Enumerable.Range(0, size).Select(_ => world.AnyNode()).Distinct()];
        var ways = side.SelectMany(one => world.Nodes.Except(side).Select(other => (one, other))).ToList();
        world.Events.AddFault($"a split cuts off {string.Join(" and ", side.Select(node => node.Member.Name))}");
        await world.Windows.RunOutageAsync(world.Nodes, duration, async () =>
        {
            ways.ForEach(way => world.SetLink(way.one, way.other, GetCutState(world, duration), isBothWays: true));
            await world.PassAsync(duration);
            ways.ForEach(way => world.SetLink(way.one, way.other, InProcessLinkState.Up, isBothWays: true));
            world.Events.Add("the split heals");
        });
    }

    /// <summary>Returns the state of a cut link. TCP retransmits, so only a longer cut loses messages.</summary>
    public static InProcessLinkState GetCutState(World world, TimeSpan duration) =>
        world.Windows.IsDetectable(duration) ? InProcessLinkState.Silent : InProcessLinkState.Held;
}
