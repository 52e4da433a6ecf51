using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>
/// Checks atomic updates with replicas and the near cache. Each key must be a linearizable register, and each update
/// must be applied at most once.
/// </summary>
[Trait("Seeds", "many")]
public sealed class UpdatesTests(ITestOutputHelper output)
{
    public static TheoryData<string> ScenarioNames => [.. Scenarios.All.Select(scenario => scenario.Name)];

    [Theory]
    [MemberData(nameof(ScenarioNames))]
    public void Concurrent_increments_of_a_key_are_linearizable(string name) => Run(With(name, Updates.Counting));

    [Theory]
    [MemberData(nameof(ScenarioNames))]
    public void Concurrent_appends_to_a_key_are_linearizable(string name) => Run(With(name, Updates.Appending));

    [Theory]
    [MemberData(nameof(ScenarioNames))]
    public void An_expired_value_is_never_read_again(string name) => Run(With(name, Updates.Expiring));

    [Fact]
    public void The_same_seed_produces_the_same_history()
    {
        Scenario everything = With("everything", Updates.Counting);
        int seed = Seeds.Fewer.First();

        Simulation.Run(everything, seed).ShouldBe(Simulation.Run(everything, seed));
    }

    private static Scenario With(string name, Updates updates) =>
        ScenarioKinds.Updating(Scenarios.Named(name), updates);

    private void Run(Scenario scenario)
    {
        Operation[] operations = [.. Seeds.Fewer.SelectMany(seed => Simulation.Run(scenario, seed))];

        output.WriteLine($"{Seeds.Fewer.Count()} seeds: " + string.Join(", ", operations
            .CountBy(operation => (operation.Kind, operation.Outcome))
            .OrderBy(pair => pair.Key)
            .Select(pair => $"{pair.Value} {pair.Key.Kind} {pair.Key.Outcome}")));
        operations.ShouldContain(operation => operation.IsUpdate && operation.IsCertain);
    }
}
