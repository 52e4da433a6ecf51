namespace Pinyon.Simulation.Tests;

/// <summary>
/// Checks the read-your-writes guarantee while nodes serve each other's keys from their near caches.
/// </summary>
[Trait("Seeds", "many")]
public sealed class NearCacheSimulationTests(ITestOutputHelper output)
{
    public static TheoryData<string> ScenarioNames => [.. Scenarios.All.Select(scenario => scenario.Name)];

    [Theory]
    [MemberData(nameof(ScenarioNames))]
    public void Reads_of_hot_keys_from_the_near_cache_are_linearizable(string name) =>
        Run(ScenarioKinds.WithNearCache(Scenarios.Named(name)));

    [Theory]
    [MemberData(nameof(ScenarioNames))]
    public void Repeated_reads_from_the_near_cache_are_linearizable(string name) =>
        Run(ScenarioKinds.Repeating(ScenarioKinds.WithNearCache(Scenarios.Named(name))));

    [Theory]
    [Trait("Tier", "integration")]
    [InlineData("repeats")]
    [InlineData("repeats-loaders")]
    [InlineData("repeats-members")]
    [InlineData("repeats-pipelines")]
    [InlineData("repeats-big")]
    public void The_worlds_with_repeated_reads_use_and_invalidate_copies(string kind)
    {
        var nearCache = new NearCacheTotals();

        foreach (int seed in (int[])[1, 2, 3])
        {
            Simulation.Execute(Worlds.Of(seed, kind) with { Ended = nearCache.Add }, seed);
        }

        output.WriteLine($"{nearCache}");
        nearCache.Hits.ShouldBeGreaterThan(0);
        nearCache.Invalidated.ShouldBeGreaterThan(0);
    }

    private void Run(Scenario scenario)
    {
        var nearCache = new NearCacheTotals();
        scenario = scenario with { Ended = nearCache.Add };

        int operations = Seeds.All.Sum(seed => Simulation.Run(scenario, seed).Count);

        output.WriteLine($"{Seeds.All.Count()} seeds, {operations} operations: {nearCache}");
        nearCache.Hits.ShouldBeGreaterThan(0);
        nearCache.Invalidated.ShouldBeGreaterThan(0);
    }
}
