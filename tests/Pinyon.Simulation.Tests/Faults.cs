using Pinyon.Testing.InProcess;

namespace Pinyon.Simulation.Tests;

/// <summary>
/// Faults that start at a random time in the first second and last up to <see cref="World.LongestFault"/>.
/// </summary>
internal static class Faults
{
    private const int MostBreaks = 8;

    private static readonly TimeSpan LastBegin = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan LongestJump = TimeSpan.FromMinutes(5);

    /// <summary>One of the others, but for changes of members.</summary>
    public static Task AnyAsync(World world) => world.Random.Next(world.HasLanes ? 8 : 6) switch
    {
        0 or 1 => FreezeANodeAsync(world),
        2 or 3 => CutALinkAsync(world),
        4 => SetAClockAsync(world),
        5 => SplitAsync(world, world.LongestFault),
        _ => BreakConnectionsAsync(world),
    };

    /// <summary>One of those after which a member may be taken for lost.</summary>
    public static Task LoseAMemberAsync(World world) => world.Random.Next(4) switch
    {
        0 or 1 => FreezeANodeAsync(world),
        2 => CutALinkAsync(world),
        _ => SplitAsync(world, world.LongestFault),
    };

    /// <summary>Sets a node's wall clock forward or back, which changes nothing.</summary>
    public static async Task SetAClockAsync(World world)
    {
        await world.PauseAsync(LastBegin);
        SimulatedNode node = world.AnyNode();
        TimeSpan jump = world.UpTo(2 * LongestJump) - LongestJump;
        world.Events.AddFault($"the clock of {node.Member.Name} jumps by {jump.TotalSeconds:F0} s");
        node.Time.ShiftWallClock(jump);
    }

    /// <summary>Stops a process and resumes it: nothing is lost, but everything is late.</summary>
    public static async Task FreezeANodeAsync(World world)
    {
        await world.PauseAsync(LastBegin);
        SimulatedNode node = world.AnyNode();
        if (node.Time.IsFrozen) return;
        world.Events.AddFault($"{node.Member.Name} freezes");
        await world.Watch.SufferAsync(async () =>
        {
            world.Freeze(node);
            await world.PauseAsync(world.LongestFault);
            world.Thaw(node);
            world.Events.Add($"{node.Member.Name} goes on");
        });
    }

    /// <summary>Drops all messages between two nodes, in one direction or both.</summary>
    public static async Task CutALinkAsync(World world)
    {
        await world.PauseAsync(LastBegin);
        SimulatedNode from = world.AnyNode(), to = world.AnyNode(except: from);
        bool isBothWays = world.Random.Next(2) == 0;
        string way = $"{from.Member.Name} {(isBothWays ? "<->" : "->")} {to.Member.Name}";
        world.Events.AddFault($"{way} is cut");
        await world.Watch.SufferAsync(async () =>
        {
            world.SetLink(from, to, InProcessLinkState.Silent, isBothWays);
            await world.PauseAsync(world.LongestFault);
            world.SetLink(from, to, InProcessLinkState.Up, isBothWays);
            world.Events.Add($"{way} works again");
        });
    }

    /// <summary>Drops all messages between one or two nodes and the others.</summary>
    public static async Task SplitAsync(World world, TimeSpan longest)
    {
        await world.PauseAsync(LastBegin);
        SimulatedNode[] side = [.. new[] { world.AnyNode(), world.AnyNode() }.Distinct()];
        var ways = side.SelectMany(one => world.Nodes.Except(side).Select(other => (one, other))).ToList();
        world.Events.AddFault($"a split cuts off {string.Join(" and ", side.Select(node => node.Member.Name))}");
        await world.Watch.SufferAsync(async () =>
        {
            ways.ForEach(way => world.SetLink(way.one, way.other, InProcessLinkState.Silent, isBothWays: true));
            await world.PauseAsync(longest);
            ways.ForEach(way => world.SetLink(way.one, way.other, InProcessLinkState.Up, isBothWays: true));
            world.Events.Add("the split heals");
        });
    }

    /// <summary>Breaks the connections between two nodes several times, and loses what is under way.</summary>
    public static async Task BreakConnectionsAsync(World world)
    {
        SimulatedNode one = world.AnyNode(), other = world.AnyNode(except: one);
        await world.Watch.SufferAsync(async () =>
        {
            for (int i = world.Random.Next(1, MostBreaks); i > 0; i--)
            {
                await world.PauseAsync(LastBegin / 2);
                world.Events.AddFault($"{one.Member.Name} and {other.Member.Name} lose their connections");
                world.BreakConnections(one, other);
            }
        });
    }

    /// <summary>A process leaves or is killed, and another one starts in its place.</summary>
    public static async Task ReplaceANodeAsync(World world)
    {
        await world.PauseAsync(LastBegin);
        await world.Changes.ReplaceAsync();
    }

    /// <summary>A process is killed, and another one starts in its place.</summary>
    public static async Task KillOneAsync(World world)
    {
        await world.PauseAsync(LastBegin);
        await world.Changes.KillAsync(world.AnyNode());
    }

    /// <summary>One loss alone: slots that have moved before are forgotten by their last holders.</summary>
    public static async Task FreezeOrKillAsync(World world)
    {
        await world.PassAsync(world.AnyNode().Node.Views.OldViewTimeout + LastBegin);
        await (world.Random.Next(2) == 0 ? FreezeANodeAsync(world) : KillOneAsync(world));
    }

    /// <summary>Two processes are killed at once, and others start in their places.</summary>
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
}
