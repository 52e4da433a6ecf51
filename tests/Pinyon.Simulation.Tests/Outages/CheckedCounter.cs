namespace Pinyon.Simulation.Tests.Outages;

/// <summary>A counter that many clients increment by one. Each result must count all acknowledged increments.</summary>
internal sealed class CheckedCounter(string name, World world)
{
    private readonly HashSet<long> _results = [];

    /// <summary>The highest acknowledged result that must not be lost.</summary>
    private long _highest;

    /// <summary>The number of increments that are running, or have ended without a certain failure.</summary>
    private long _possible;

    public CacheKey Key { get; } = new(name);

    /// <summary>Increments the counter, and returns the error, or null.</summary>
    /// <param name="node">The caller.</param>
    /// <param name="mayBeLost">Returns, after the acknowledgement, whether an outage may lose the increment.</param>
    public async Task<CacheException?> IncrementAsync(SimulatedNode node, Func<bool> mayBeLost)
    {
        long earlier = _highest;
        _possible++;
        try
        {
            long result = await node.Group.IncrementAsync(Key, 1);
            if (result > _possible) throw Violate("A refused update was applied, or an update twice.", node, result);
            if (result <= earlier) throw Violate("An update has used a missing or old entry.", node, result);
            if (mayBeLost()) return null;
            if (!_results.Add(result)) throw Violate("Two updates have used the same entry.", node, result);
            _highest = Math.Max(_highest, result);
            return null;
        }
        catch (CacheException error)
        {
            if (error.Failure is not (CacheFailure.OutcomeUnknown or CacheFailure.TimedOut)) _possible--;
            return error;
        }
    }

    private RuleException Violate(string rule, SimulatedNode node, long result)
    {
        string details = $"{name} through {node.Member.Name}: {result}, after {_highest} was acknowledged";
        world.Events.Add(details);
        return new RuleException(rule, details);
    }
}
