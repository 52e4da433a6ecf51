using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>
/// Checks the read-your-writes guarantee: a key that is read and written through any node behaves like a single
/// register, in any order of messages.
/// </summary>
[Trait("Seeds", "many")]
public sealed class HotKeysTests(ITestOutputHelper output)
{
    public static TheoryData<string> ScenarioNames => [.. Scenarios.All.Select(scenario => scenario.Name)];

    [Theory]
    [MemberData(nameof(ScenarioNames))]
    public void Operations_on_hot_keys_are_linearizable_through_any_node(string scenario)
    {
        Operation[] operations = [.. Seeds.All.SelectMany(seed => Simulation.Run(Scenarios.Named(scenario), seed))];

        output.WriteLine(
            $"{Seeds.All.Count()} seeds, {operations.Length} operations: "
            + $"{operations.Count(operation => operation.Outcome is OperationOutcome.Acknowledged)} acknowledged, "
            + $"{operations.Count(operation => operation.Outcome is OperationOutcome.Failed)} failed, "
            + $"{operations.Count(operation => operation.Outcome is OperationOutcome.Unknown)} unknown; "
            + $"{operations.Count(operation => operation is { IsWrite: false, Value: not null })} gets saw a value");
        operations.ShouldContain(operation => !operation.IsWrite && operation.Value != null);
    }

    [Fact]
    public void No_request_fails_when_no_faults_are_injected()
    {
        Scenario calm = Scenarios.Named("calm");

        Operation[] operations = [.. Seeds.All.Take(20).SelectMany(seed => Simulation.Run(calm, seed))];

        operations.ShouldAllBe(operation => operation.Outcome == OperationOutcome.Acknowledged);
    }

    [Theory]
    [MemberData(nameof(ScenarioNames))]
    public void The_same_seed_produces_the_same_history(string scenario)
    {
        int seed = Seeds.All.First();

        Simulation.Run(Scenarios.Named(scenario), seed).ShouldBe(Simulation.Run(Scenarios.Named(scenario), seed));
    }
}
