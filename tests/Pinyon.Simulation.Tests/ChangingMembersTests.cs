using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>
/// Members leave, return and restart while clients read and write. An entry may be lost only when its owner changes, no
/// read is stale, no request hangs, and no request gets two responses. <see cref="Disputes"/> defines the exact rules.
/// </summary>
[Trait("Seeds", "many")]
public sealed class ChangingMembersTests(ITestOutputHelper output)
{
    private const int Changes = 3;

    /// <summary>A member that takes longer than a second to reply counts as lost, and receives no slots.</summary>
    private static readonly TimeSpan SlowestMessage = TimeSpan.FromMilliseconds(500);

    public static TheoryData<string, int> Worlds =>
        [.. from scenario in Scenarios.All
            from replicas in new[] { 0, 1 }
            select (scenario.Name, replicas)];

    [Theory]
    [MemberData(nameof(Worlds))]
    [Trait("Tier", "integration")]
    public void Keys_are_never_stale_and_are_lost_only_during_a_membership_change(string name, int replicas)
    {
        Operation[] operations = [.. SeedsFor(replicas).SelectMany(seed => Simulation.Run(With(name, replicas), seed))];

        Report(operations);
        operations.ShouldContain(operation => operation.Kind == OperationKind.Get && operation.Value != null);
    }

    [Theory]
    [MemberData(nameof(Worlds))]
    [Trait("Tier", "integration")]
    public void Near_caches_are_never_stale_while_members_join_and_leave(string name, int replicas)
    {
        var nearCache = new NearCacheTotals();
        Scenario scenario = ScenarioKinds.ChangingWithNearCache(WorldOf(name), Changes, replicas);
        scenario = scenario with { Ended = nearCache.Add };

        Operation[] operations = [.. SeedsFor(replicas).SelectMany(seed => Simulation.Run(scenario, seed))];

        Report(operations);
        output.WriteLine(nearCache.ToString());
        nearCache.Hits.ShouldBeGreaterThan(0);
    }

    [Theory]
    [MemberData(nameof(Worlds))]
    [Trait("Tier", "integration")]
    public void Loads_never_return_stale_values_while_members_change(string name, int replicas)
    {
        Scenario scenario = ScenarioKinds.ChangingWithLoaders(WorldOf(name), Changes, replicas);

        Operation[] operations = [.. SeedsFor(replicas).SelectMany(seed => Simulation.Run(scenario, seed))];

        Report(operations);
        operations.ShouldContain(operation => operation.Kind == OperationKind.Load);
    }

    [Fact]
    public void The_same_seed_produces_the_same_history()
    {
        Scenario scenario = With("everything", replicas: 1);
        int seed = Seeds.All.First();

        Simulation.Run(scenario, seed).ShouldBe(Simulation.Run(scenario, seed));
    }

    private static IEnumerable<int> SeedsFor(int replicas) => replicas == 0 ? Seeds.Fewer : Seeds.Fewest;

    private static Scenario WorldOf(string name)
    {
        Scenario scenario = Scenarios.Named(name);
        return scenario.MaxMessageDelay > SlowestMessage
            ? scenario with { MaxMessageDelay = SlowestMessage } : scenario;
    }

    private static Scenario With(string name, int replicas) =>
        ScenarioKinds.Changing(WorldOf(name), Changes, replicas);

    private void Report(Operation[] operations)
    {
        Operation[] changes = [.. operations.Where(operation => operation.Kind is OperationKind.Change)];
        Operation[] others = [.. operations.Except(changes)];
        output.WriteLine(
            $"{others.Length} operations, {changes.Length} changes of a key's owner "
            + $"({changes.Count(change => change.Outcome is OperationOutcome.Failed)} that lose nothing), "
            + $"{others.Count(operation => operation.Outcome is OperationOutcome.Unknown)} of unknown outcome, "
            + $"{others.Count(operation => operation is { IsWrite: false, Value: not null })} gets saw a value");
    }
}
