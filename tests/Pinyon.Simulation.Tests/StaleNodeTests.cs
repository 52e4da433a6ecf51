using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>Checks the simulation itself: it must detect a node whose near cache is never invalidated.</summary>
public sealed class StaleNodeTests(ITestOutputHelper output)
{
    private static readonly Scenario Stale = new("stale copies")
    {
        Configure = options =>
        {
            if (options.Name != "node2") return;
            options.Transport = new StaleTransport(
                options.Transport, options.TimeProvider, cacheDuration: TimeSpan.FromMilliseconds(50));
        },
    };

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_simulation_reports_the_stale_read_of_a_node_that_skips_invalidations(bool isRegister)
    {
        Scenario scenario = Stale with { Consistency = new Consistency(isRegister, MayLose: true) };

        SimulationException fault = Should.Throw<SimulationException>(() =>
        {
            foreach (int seed in Enumerable.Range(1, 20))
            {
                Simulation.Run(scenario, seed);
            }
        });

        output.WriteLine(fault.Message);
        fault.Message.ShouldContain("PINYON_SEED=");
        IReadOnlyList<Operation> window = fault.InnerException.ShouldBeOfType<HistoryException>().Window;
        window.Count.ShouldBeLessThanOrEqualTo(5);
        window.ShouldContain(operation => !operation.IsWrite && operation.Client.EndsWith("via node2"));
    }
}
