namespace Pinyon.Simulation.Tests;

/// <summary>Checks that a waking owner receives the writes of its fallback node before it serves.</summary>
internal static class WakingOwner
{
    /// <summary>A time in which a request fails over.</summary>
    private static readonly TimeSpan FailoverTime = TimeSpan.FromSeconds(3);

    /// <summary>
    /// Sets a counter to 5 and freezes its owner. Resets the counter through another node, and increments it at the
    /// woken owner.
    /// </summary>
    /// <exception cref="RuleException">An increment was refused, or was applied to the old value.</exception>
    public static async Task RunAsync(World world)
    {
        string key = $"counter-{world.NextValue()}";
        SimulatedNode owner = world.NodeOf(world.AnyNode().Group.GetOwner(key));
        SimulatedNode other = world.AnyNode(except: owner);
        await other.Group.IncrementAsync(key, 5);

        Task freeze = Faults.FreezeAsync(world, owner, FailoverTime + world.UpTo(world.MaxFaultDuration));
        TimeSpan startedAt = world.Now;
        try
        {
            await other.Group.SetAsync(key, new CacheValue("0"u8.ToArray()));
        }
        catch (CacheException error) when (world.IsLateFailover(error, startedAt))
        {
            await freeze;
            return;
        }

        await freeze;
        await IncrementAsync(owner, key);
    }

    private static async Task IncrementAsync(SimulatedNode node, string key)
    {
        try
        {
            long value = await node.Group.IncrementAsync(key);
            if (value == 1) return;
            throw new RuleException("A waking owner has incremented an old value.", $"'{key}' is {value}, not 1.");
        }
        catch (CacheException error)
        {
            throw new RuleException("A waking owner has refused an increment.", $"'{key}': {error.Message}");
        }
    }
}
