using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>
/// Checks the single-load and read-your-writes guarantees with loaders and the near cache, including clears and
/// removals by tag.
/// </summary>
[Trait("Seeds", "many")]
public sealed class ReadThroughTests(ITestOutputHelper output)
{
    // Each key is checked as a register that sets, deletes and loads write. A load writes a unique value at the instant
    // at which its loader is called, or never. Clears and removals by tag count as a separate delete of every key,
    // because all values have the tag.
    //
    // This model follows from the single-flight rule and the read-your-writes guarantee. A loader's result is as old as
    // its call, so it may count as written at that instant. Callers that joined the flight before a write detached it
    // read the result before that write. If no write detached the flight, the result is stored for all callers. In
    // these simulations a loader is called in the same step in which its flight takes its version (ImmediateScheduler
    // is used, and the load limit is never reached), so no write falls between the two. The model would not hold if old
    // values were served during a load, so refresh and stale-if-error are disabled.
    //
    // Misses are not checked (Consistency.LossyRegister): entries expire, and while a load runs, other callers miss
    // although the register has a value. Gets that may load never miss; they return a value or an error. LoadsOnceRule
    // checks that every load is necessary.

    private static readonly Origin Bad = new()
    {
        Throws = 0.1,
        Hangs = 0.05,
        MaxTimeToLive = TimeSpan.FromMilliseconds(400),
    };

    private static readonly Scenario Calm = With("calm", new Origin());

    public static TheoryData<string, bool> Worlds =>
        [.. Scenarios.All.Select(scenario => (scenario.Name, false)), ("calm", true), ("everything", true)];

    [Theory]
    [MemberData(nameof(Worlds))]
    public void Writes_and_loads_from_a_faulty_origin_are_linearizable(string name, bool takesMany)
    {
        var nearCache = new NearCacheTotals();
        Scenario scenario = With(name, Bad with { TakesMany = takesMany }) with
        {
            Keys = takesMany ? 6 : 2, // enough keys that one owner has several
            Ended = nearCache.Add,
        };

        Operation[] operations = [.. Seeds.Fewer.SelectMany(seed => Simulation.Run(scenario, seed))];

        output.WriteLine($"{Seeds.Fewer.Count()} seeds, {Summarize(operations)}, {nearCache}");
        operations.ShouldContain(load => load.Kind == OperationKind.Load && load.Outcome == OperationOutcome.Failed);
        nearCache.Hits.ShouldBeGreaterThan(0);
    }

    [Theory]
    [InlineData("calm")]
    [InlineData("everything")]
    public void Writes_and_merged_loads_from_a_faulty_origin_are_linearizable(string name)
    {
        Scenario scenario = With(name, Bad with { TakesMany = true, MergesLoads = true }) with { Keys = 12 };

        Operation[] operations = [.. Seeds.Fewer.SelectMany(seed => Simulation.Run(scenario, seed))];

        output.WriteLine($"{Seeds.Fewer.Count()} seeds, {Summarize(operations)}");
        operations.ShouldContain(load => load.Kind == OperationKind.Load && load.Outcome == OperationOutcome.Failed);
    }

    [Fact]
    public void Without_faults_a_key_is_reloaded_only_after_a_write()
    {
        Scenario scenario = Calm with { Rule = LoadsOnceRule.Check };

        Operation[] operations = [.. Seeds.Fewer.SelectMany(seed => Simulation.Run(scenario, seed))];

        output.WriteLine($"{Seeds.Fewer.Count()} seeds, {Summarize(operations)}");
        operations.ShouldAllBe(operation => operation.Outcome == OperationOutcome.Acknowledged);
    }

    [Fact]
    public void Without_faults_a_slow_load_fails_no_caller_and_is_not_repeated()
    {
        Scenario scenario = ScenarioKinds.WithSlowLoads(Calm) with { Operations = 10, Rule = LoadsOnceRule.Check };

        Operation[] operations = [.. Seeds.Fewer.Take(2).SelectMany(seed => Simulation.Run(scenario, seed))];

        operations.ShouldContain(get => get.Kind == OperationKind.Get && (get.End.Time - get.Start.Time).Seconds >= 3);
        operations.ShouldAllBe(operation => operation.Outcome == OperationOutcome.Acknowledged);
    }

    [Fact]
    public void Each_key_is_loaded_once_when_there_are_no_faults_or_writes()
    {
        Scenario scenario = Calm with { Keys = 5, Operations = 10, MoreGets = 1, Rule = LoadsOnceRule.Check };

        foreach (int seed in Seeds.Fewer)
        {
            IReadOnlyList<Operation> operations = Simulation.Run(scenario, seed);

            operations.Count(operation => operation.Kind is OperationKind.Load)
                .ShouldBe(operations.Select(operation => operation.Value).Distinct().Count(), $"seed {seed}");
        }
    }

    [Fact]
    public void The_same_seed_produces_the_same_history()
    {
        Scenario everything = With("everything", Bad);
        int seed = Seeds.Fewer.First();

        Simulation.Run(everything, seed).ShouldBe(Simulation.Run(everything, seed));
    }

    private static Scenario With(string name, Origin origin) =>
        ScenarioKinds.WithLoaders(Scenarios.Named(name), origin);

    private static string Summarize(Operation[] operations) =>
        $"{operations.Length} operations: {operations.Count(operation => operation.Kind is OperationKind.Load)} loads, "
        + $"{operations.Count(operation => operation.Outcome is not OperationOutcome.Acknowledged)} without success";
}
