using System.Text;

namespace Pinyon.Simulation.Tests.Returns;

/// <summary>A key with one writer, whose every result is compared with the values that the key can have.</summary>
/// <remarks>Each operation gets a function that returns, after a failure, whether that failure is allowed.</remarks>
internal sealed class CheckedKey(string name, World world)
{
    /// <summary>Stands for a missing key, to which an increment adds as to zero.</summary>
    private const long Missing = 0;

    /// <summary>The distance between the values of two sets, which increments never cover.</summary>
    private const long ValueStep = 10_000;

    /// <summary>All values that writes may have stored, oldest first.</summary>
    private readonly List<long> _values = [];

    /// <summary>The index of the last acknowledged value. Later ones are those of running or failed writes.</summary>
    private int _acknowledged;

    public CacheKey Key { get; } = new(name);

    public Task SetAsync(SimulatedNode node, Func<bool> mayFail) => RunAsync(node, mayFail, async group =>
    {
        _values.Add(world.NextValue() * ValueStep);
        await group.SetAsync(Key, new CacheValue(Encoding.ASCII.GetBytes($"{_values[^1]}")));
        _acknowledged = _values.Count - 1;
    });

    public Task RemoveAsync(SimulatedNode node, Func<bool> mayFail) => RunAsync(node, mayFail, async group =>
    {
        _values.Add(Missing);
        await group.RemoveAsync(Key);
        _acknowledged = _values.Count - 1;
    });

    public Task IncrementAsync(SimulatedNode node, Func<bool> mayFail, bool mayBeRefused) =>
        RunAsync(node, mayFail, async group =>
        {
            long[] results = [.. GetAllowedValues(_acknowledged).Select(value => value + 1)];
            _values.AddRange(results);
            try
            {
                long result = await group.IncrementAsync(Key, 1);
                Check(node, result, results);
                _values.Add(result);
                _acknowledged = _values.Count - 1;
            }
            catch (CacheException exception) when (exception.Failure is CacheFailure.UpdateRefused && mayBeRefused)
            {
                _values.RemoveRange(_values.Count - results.Length, results.Length);
            }
        });

    public Task GetAsync(SimulatedNode node, Func<bool> mayFail) => RunAsync(node, mayFail, async group =>
    {
        int oldest = _acknowledged;
        CacheEntry? entry = await group.GetIfPresentAsync(Key);
        Check(node, entry is { } found ? long.Parse(found.Bytes.Span) : Missing, GetAllowedValues(oldest));
    });

    private long[] GetAllowedValues(int oldest) =>
        [.. _values.Skip(oldest).Union(world.Scenario.IsFull ? [Missing] : [])];

    private void Check(SimulatedNode node, long value, long[] allowed)
    {
        if (allowed.Contains(value)) return;
        string expected = string.Join(" or ", allowed);
        throw Violate("A result is stale, or an entry is lost.", node, $"{value} instead of {expected}");
    }

    private async Task RunAsync(SimulatedNode node, Func<bool> mayFail, Func<CacheGroup, Task> operation)
    {
        try
        {
            await operation(node.Node.GetGroup(World.DefaultGroup));
        }
        catch (CacheException exception)
        {
            if (!mayFail()) throw Violate("A request failed outside the outage.", node, exception.Message);
        }
    }

    private RuleException Violate(string rule, SimulatedNode node, string result)
    {
        string details = $"{name} through {node.Member.Name}: {result}";
        world.Events.Add(details);
        return new RuleException(rule, details);
    }
}
