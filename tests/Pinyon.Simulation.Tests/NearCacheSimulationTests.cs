namespace Pinyon.Simulation.Tests;

/// <summary>
/// Checks the read-your-writes guarantee with the near cache. Every key is hot, so nodes serve each other's keys from
/// their near caches.
/// </summary>
[Trait("Seeds", "many")]
public sealed class NearCacheSimulationTests(ITestOutputHelper output)
{
    public static TheoryData<string> ScenarioNames => [.. Scenarios.All.Select(scenario => scenario.Name)];

    [Theory]
    [MemberData(nameof(ScenarioNames))]
    public void Reads_of_hot_keys_from_the_near_cache_are_linearizable(string name)
    {
        var nearCache = new NearCacheTotals();
        Scenario scenario = ScenarioKinds.WithNearCache(Scenarios.Named(name)) with { Ended = nearCache.Add };

        int operations = Seeds.All.Sum(seed => Simulation.Run(scenario, seed).Count);

        output.WriteLine($"{Seeds.All.Count()} seeds, {operations} operations: {nearCache}");
        nearCache.Hits.ShouldBeGreaterThan(0);
        nearCache.Invalidated.ShouldBeGreaterThan(0);
    }
}
