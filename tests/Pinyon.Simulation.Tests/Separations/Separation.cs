using Pinyon.Testing.InProcess;

namespace Pinyon.Simulation.Tests.Separations;

/// <summary>
/// Splits a cluster while clients use every node, and checks by the clock alone which nodes may serve. To the smaller
/// side, a long split looks the same as the silent death of the others.
/// </summary>
internal sealed class Separation(World world, int minMembers)
{
    private static readonly TimeSpan LongSplit = TimeSpan.FromSeconds(55);

    private SimulatedNode[] _smaller = [];
    private TimeSpan _start = TimeSpan.MaxValue;
    private TimeSpan _end = TimeSpan.MaxValue;
    private bool _isOver;

    public async Task RunAsync()
    {
        SimulatedNode[] nodes = [.. world.Running];
        world.Random.Shuffle(nodes);
        _smaller = nodes[..world.Random.Next(1, (nodes.Length / 2) + 1)];
        var clients = Task.WhenAll(nodes.Select(UseAsync));
        await world.PauseAsync(TimeSpan.FromSeconds(1));

        TimeSpan duration = world.Random.Next(2) == 0 ? LongSplit : TimeSpan.FromSeconds(world.Random.Next(9, 35));
        await world.Windows.RunOutageAsync(nodes, duration, () => SplitAsync(duration));
        await world.Windows.WhenClosedAsync();
        _isOver = true;
        await clients;

        foreach (SimulatedNode node in nodes)
        {
            if (await TrySendAsync(node) is { } error) throw new RuleException("The cluster has not healed.", error);
        }
    }

    // The links return one by one.
    private async Task SplitAsync(TimeSpan duration)
    {
        var ways = _smaller.SelectMany(_ => world.Nodes.Except(_smaller), ValueTuple.Create).ToList();
        world.Events.AddFault($"a split cuts off {string.Join(" and ", _smaller.Select(node => node.Member.Name))}");
        _start = world.Now;
        ways.ForEach(way => world.SetLink(way.Item1, way.Item2, InProcessLinkState.Silent, isBothWays: true));
        await world.PassAsync(duration);
        _end = world.Now;
        await Task.WhenAll(ways.Select(async way =>
        {
            await world.PauseAsync(TimeSpan.FromSeconds(2));
            world.SetLink(way.Item1, way.Item2, InProcessLinkState.Up, isBothWays: true);
        }));
    }

    private async Task UseAsync(SimulatedNode node)
    {
        while (!_isOver)
        {
            await world.PauseAsync(world.Scenario.MaxPause);
            TimeSpan startedAt = world.Now;
            CacheException? error = await TrySendAsync(node);
            if (startedAt > _start && world.Now < _end) Check(node, error, startedAt - _start, world.Now - _start);
        }
    }

    private void Check(SimulatedNode node, CacheException? error, TimeSpan startedAfter, TimeSpan endedAfter)
    {
        if (startedAfter < Guarantees.IsolationNoticeTime) return;
        int side = _smaller.Contains(node) ? _smaller.Length : world.Nodes.Count - _smaller.Length;
        bool isMinority = 2 * side < world.Nodes.Count;
        string details = $"{node.Member.Name}, {startedAfter.TotalSeconds:F1} s after the split: {error?.Message}";
        if (isMinority && (side < minMembers || endedAfter < Guarantees.SeparationTime))
        {
            if (error?.Failure is CacheFailure.NotJoined) return;
            throw new RuleException("A node that is cut off has not refused a request.", details);
        }

        bool mustServe = !isMinority || startedAfter > Guarantees.SurvivorResumeTime;
        if (mustServe && error is not null) throw new RuleException("A node has not served in time.", details);
    }

    private async Task<CacheException?> TrySendAsync(SimulatedNode node)
    {
        var key = new CacheKey($"separated-{world.Random.Next(20)}");
        try
        {
            await (world.Random.Next(8) switch
            {
                0 => node.Group.RemoveByTagAsync("separated").AsTask(),
                1 => node.Group.RemoveAsync(key).AsTask(),
                2 => node.Group.SetAsync(key, new CacheValue(new byte[1]) { Tags = ["separated"] }).AsTask(),
                _ => node.Group.GetAsync(key).AsTask(),
            });
            return null;
        }
        catch (CacheException error)
        {
            return error;
        }
    }
}
