using System.Diagnostics;
using Pinyon.TestKit;

namespace Pinyon.Simulation.Tests;

/// <summary>Checks all guarantees at once, with many seeds that each simulate several rounds of faults.</summary>
[Trait("Seeds", "many")]
public sealed class WorldsTests(ITestOutputHelper output)
{
    private static readonly int Count = Tier.Size(usual: 200, full: 480, release: 1500);

    [Fact]
    [Trait("Tier", "integration")]
    public void Random_scenarios_from_many_seeds_satisfy_the_guarantees()
    {
        int[] seeds = [.. Seeds.Given ?? Enumerable.Range(0, Count)];
        var run = new SeedRun(seeds, seeds.Length);

        run.Start(Environment.ProcessorCount);
        run.Wait();

        output.WriteLine(run.Summary(Environment.ProcessorCount));
        run.Failures.Select(failure => failure.Message).ShouldBeEmpty();
        run.Done.ShouldBe(seeds.Length);
    }

    [Theory]
    [Trait("Tier", "integration")]
    [InlineData(88, "storm-loaders")] // A round of a tag removal is lost.
    [InlineData(130, "pipelines-gossip")] // A joining node's first status is lost.
    [InlineData(550, "splits")] // A large cluster loses a slot status.
    [InlineData(1066, "mixed-members-copies")] // A second replica takes over without the groups that have one replica.
    [InlineData(1355, "freeze-replicas")] // A resumed member answers on a new connection first.
    [InlineData(1474, "members-counters", Traits = ["Tier", "full"])] // An heir is unlisted before the owner returns.
    [InlineData(2540, "pipelines-kill-during-join")] // The owner redirects a write to a fallback node that refuses it.
    [InlineData(8067, "waking-owner")] // The heir has not noticed the return of the owner that sends it an update.
    [InlineData(1_000_329)] // A status from before its sender noticed a cut arrives when the cut ends.
    [InlineData(1_000_413)] // A returned node deletes keys in one slot while it still drains another.
    [InlineData(1_000_887)] // An owner that was cut off resends an entry whose successor the heir has evicted.
    [InlineData(1_001_103)] // A delayed entry reaches a node that has taken the slot over in isolation.
    [InlineData(1_001_210)] // A second replica drains an entry whose successor the heir has evicted.
    [InlineData(1_001_291)] // As 1,000,329, but the links return one by one.
    [InlineData(1_001_493)] // As 1,000,329, but with four nodes.
    [InlineData(1_003_175)] // A connection attempt from before a return times out after the member's status.
    public void Seeds_that_have_found_a_bug_satisfy_the_guarantees(int seed, string? kind = null) =>
        Simulation.Execute(Worlds.Of(seed, kind), seed);

    [Fact]
    [Trait("Tier", "integration")]
    public void Starved_seeds_reach_the_rules_for_starved_nodes_in_large_clusters()
    {
        int seed = Worlds.FindSeeds(from: 1, "starved").First();
        Scenario scenario = Worlds.Of(seed);
        bool wasStarved = false;

        Simulation.Execute(scenario with { Faults = [.. scenario.Faults, ObserveAsync] }, seed);

        wasStarved.ShouldBeTrue();

        async Task ObserveAsync(World world)
        {
            await world.PassAsync(TimeSpan.FromSeconds(2));
            wasStarved |= world.Running.Any(node =>
                node.Node.Members.Length > Scenario.MaxSmallNodes && node.Node.Views.LocalState.Health.IsStarved);
        }
    }

    [Fact]
    public void The_default_seeds_cover_every_scenario_kind_and_a_fifth_are_fault_storms()
    {
        string[] kinds = [.. Enumerable.Range(0, Count).Select(Worlds.KindOf)];

        kinds.Distinct().ShouldBe(Worlds.Names, ignoreOrder: true);
        kinds.Count(kind => kind.StartsWith("storm", StringComparison.Ordinal)).ShouldBe(Count / 5);
    }

    [Fact]
    [Trait("Tier", "full")]
    public void Each_scenario_kind_produces_enough_requests_and_faults()
    {
        foreach (string kind in Worlds.Names)
        {
            int seed = Worlds.FindSeeds(from: 1, kind).First();

            SimulationResult life = Simulation.Execute(Worlds.Of(seed), seed);

            life.Requests.ShouldBeGreaterThanOrEqualTo(90, $"seed {seed}");
            life.Events.Faults.ShouldBeGreaterThanOrEqualTo(2, $"seed {seed}");
        }
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task Seeds_produce_the_same_trace_across_processes_and_thread_counts()
    {
        string[] command =
            ["exec", typeof(WorldsTests).Assembly.Location, "seeds", "36", "--kind", "members", "--threads"];

        string[] traces = await Task.WhenAll(TraceAsync([.. command, "1"]), TraceAsync([.. command, "2"]));

        traces[0].ShouldNotBeEmpty();
        traces[1].ShouldBe(traces[0]);
    }

    private static async Task<string> TraceAsync(string[] arguments)
    {
        var start = new ProcessStartInfo("dotnet", arguments)
        {
            RedirectStandardOutput = true,
            UseShellExecute = false,
        };
        using Process process = Process.Start(start).ShouldNotBeNull();
        string text = await process.StandardOutput.ReadToEndAsync(TestContext.Current.CancellationToken);
        await process.WaitForExitAsync(TestContext.Current.CancellationToken);
        process.ExitCode.ShouldBe(0, text);
        return text.Split("trace ")[^1].Trim();
    }
}
