using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>
/// Checks transactions and ordered batches with replicas and the near cache. Each key must be a linearizable register
/// on which a batch's operations take effect in order, and <see cref="Twins"/> checks that transactions are atomic.
/// </summary>
/// <remarks><see cref="WorldsTests"/> adds changing members and killed owners.</remarks>
[Trait("Seeds", "many")]
public sealed class PipelinesTests
{
    public static TheoryData<string> ScenarioNames => [.. Scenarios.All.Select(scenario => scenario.Name)];

    [Theory]
    [MemberData(nameof(ScenarioNames))]
    [Trait("Tier", "integration")]
    public void Pipelined_transactions_and_plain_operations_are_ordered_and_atomic(string name)
    {
        var nearCache = new NearCacheTotals();
        Scenario scenario = ScenarioKinds.Pipelining(ScenarioKinds.Replicas(Scenarios.Named(name)), Updates.Swapping);
        scenario = scenario with { MoreGets = 0.6, Ended = nearCache.Add };

        Operation[] operations = [.. Seeds.Fewer.SelectMany(seed => Simulation.Run(scenario, seed))];

        operations.ShouldContain(operation => operation.IsUpdate && operation.IsCertain && operation.Before != null);
        if (name is "calm") nearCache.Hits.ShouldBeGreaterThan(0);
    }
}
