using Pinyon.TestKit;

namespace Pinyon.Simulation.Tests.Outages;

/// <summary>Checks the guarantee for updates with many seeds.</summary>
[Trait("Seeds", "many")]
[Trait("Tier", "integration")]
public sealed class UpdateGuaranteeTests
{
    private static readonly string[] Corruptions =
    [
        "An update has used a missing or old entry.",
        "Two updates have used the same entry.",
        "An isolated node has acknowledged an update.",
    ];

    [Fact]
    public void An_outage_of_one_node_loses_no_acknowledged_update()
    {
        int count = Tier.Size(usual: 48, full: 200, release: 2000);
        var run = new SeedRun(Enumerable.Range(OutageWorlds.FirstSeed, count), count);

        run.Start(Environment.ProcessorCount);
        run.Wait();

        run.Failures.Select(failure => failure.Message).ShouldBeEmpty();
        run.Done.ShouldBe(count);
    }

    [Theory]
    [InlineData("outage-freeze")]
    [InlineData("outage-cut")]
    public void The_checker_notices_that_no_update_is_refused(string kind) =>
        FindViolation(kind, options => options.UpdateFailoverTimeout = TimeSpan.Zero).ShouldBeOneOf(Corruptions);

    [Fact]
    public void The_checker_notices_that_an_isolated_node_has_no_minimum() =>
        FindViolation("outage-longcut", options => options.MinMembers = 1).ShouldBeOneOf(Corruptions);

    private static string FindViolation(string kind, Action<PinyonNodeOptions> weaken)
    {
        IEnumerable<int> seeds =
            Enumerable.Range(OutageWorlds.FirstSeed, 60).Where(seed => Worlds.KindOf(seed) == kind);
        return Should.Throw<SimulationException>(() =>
        {
            foreach (int seed in seeds)
            {
                Scenario scenario = Worlds.Of(seed);
                Simulation.Run(scenario with { Configure = scenario.Configure + weaken }, seed);
            }
        }).Headline.Split(": ")[^1];
    }
}
