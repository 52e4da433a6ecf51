using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>
/// Checks atomic updates with replicas and the near cache. Each key must be a linearizable register, and each update
/// must be applied at most once.
/// </summary>
public sealed class UpdatesTests(ITestOutputHelper output)
{
    public static TheoryData<string> ScenarioNames => [.. Scenarios.All.Select(scenario => scenario.Name)];

    [Theory]
    [MemberData(nameof(ScenarioNames))]
    public void Keys_ThatAreIncremented_AreLinearizable(string name) => Run(With(name, Updates.Counting));

    [Theory]
    [MemberData(nameof(ScenarioNames))]
    public void Keys_ThatAreAppendedTo_AreLinearizable(string name) => Run(With(name, Updates.Appending));

    [Theory]
    [MemberData(nameof(ScenarioNames))]
    public void Keys_ThatExpire_AreNeverSeenAgain(string name) => Run(With(name, Updates.Expiring));

    [Fact]
    public void Seed_RunAgain_GivesTheSameHistory()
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
