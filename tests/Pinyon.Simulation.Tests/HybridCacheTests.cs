using Pinyon.TestKit;
using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>
/// Checks the single-load and read-your-writes guarantees for HybridCache, with objects in L1 and factories that run on
/// the calling node.
/// </summary>
[Trait("Seeds", "many")]
public sealed class HybridCacheTests(ITestOutputHelper output)
{
    private static readonly Scenario Calm = ScenarioKinds.Hybrid(Scenarios.Named("calm"), new Origin());

    [Fact]
    public void Loads_and_writes_and_removals_are_linearizable_apart_from_misses()
    {
        int hits = 0;
        Scenario scenario = Calm with
        {
            Consistency = Consistency.LossyRegister,
            OnEvent = happened => hits += happened.Kind is HybridCacheEventKind.LocalHit ? 1 : 0,
        };

        int operations = Seeds.Fewer.Sum(seed => Simulation.Run(scenario, seed).Count);

        output.WriteLine($"{operations} operations, {hits} L1 hits");
        hits.ShouldBeGreaterThan(operations / 10);
    }

    // A removal returns a message delay before its last round arrives, so faults and readers often fall in between.
    [Theory]
    [Trait("Tier", "integration")]
    [InlineData("hybrid-copies")]
    [InlineData("hybrid-replicas")]
    [InlineData("clients-hybrid")]
    public void Nested_entries_are_not_stale_after_a_tag_removal_has_returned(string kind)
    {
        foreach (int seed in Enumerable.Range(1, Tier.Size(usual: 4, full: 60)))
        {
            Scenario scenario = Worlds.Of(seed, kind) with { HasNestedEntries = true, MoreGets = 0.8 };

            Simulation.Run(scenario, seed).ShouldContain(operation => operation.Kind == OperationKind.Delete);
        }
    }

    [Fact]
    public void Each_key_is_loaded_once_when_there_are_no_faults_or_writes()
    {
        Scenario scenario = Calm with { Keys = 5, Operations = 10, MoreGets = 1, Rule = LoadsOnceRule.Check };

        foreach (int seed in Seeds.Fewer)
        {
            Simulation.Run(scenario, seed).ShouldContain(operation => operation.Kind == OperationKind.Load);
        }
    }

    [Fact]
    [Trait("Tier", "integration")]
    public void Random_scenarios_with_faults_produce_no_stale_read()
    {
        int count = Tier.Size(usual: 8, full: 64);
        var run = new SeedRun(Worlds.FindSeeds(from: 1, "hybrid").Take(count), count);

        run.Start(1);
        run.Wait();

        run.Failures.Select(failure => failure.Message).ShouldBeEmpty();
        run.Done.ShouldBe(count);
    }
}
