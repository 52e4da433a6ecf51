using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

/// <summary>Runs <c>./run.sh tour</c>, which checks its own results.</summary>
public sealed class TourTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_tour_passes_in_80_columns_and_stops_its_nodes()
    {
        await using RunningProcess tour = StartTour();
        string[] nodes = await FindNodesAsync(tour);

        (await tour.ExitAsync(Cancellation)).ShouldBe(0, tour.Output);

        tour.Output.ShouldContain("All 9 steps passed.");
        tour.Output.Split('\n').ShouldAllBe(line => line.Length <= 80);
        nodes.ShouldAllBe(node => !Directory.Exists(node));
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task An_interrupted_tour_stops_its_nodes_before_it_exits()
    {
        await using RunningProcess tour = StartTour();
        string[] nodes = await FindNodesAsync(tour);

        Signals.SendInterrupt(tour.Id);

        (await tour.ExitAsync(Cancellation)).ShouldBe(130, tour.Output);
        nodes.ShouldAllBe(node => !Directory.Exists(node));
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task The_tour_fails_if_a_result_is_wrong()
    {
        await using RunningProcess tour = StartTour();
        string group = await tour.LineAsync("slow=http://", Cancellation);
        using var client = new HttpClient();

        // The origin counts this request as a second load.
        await client.GetStringAsync(new Uri(group.Split('=')[^1].Replace("{key}'", "sales")), Cancellation);

        (await tour.ExitAsync(Cancellation)).ShouldBe(1, tour.Output);
        tour.Output.ShouldContain("The tour failed: The output should be '1'.");
    }

    // This project's build includes the tour. The nodes would not start if they inherited the invalid setting,
    // and the proxy is down.
    private static RunningProcess StartTour()
    {
        var tour = RunningProcess.Start(
            "env", "--default-signal=INT", "-u", "no_proxy", "-u", "NO_PROXY", "http_proxy=http://127.0.0.1:9",
            "SKIP_BUILD=1", "PINYON__WEIGHT=x", $"{RunScript.Root}/run.sh", "tour");
        tour.WaitTimeout = TimeSpan.FromMinutes(5);
        return tour;
    }

    /// <summary>Waits for the tour's first three nodes, and returns their folders in /proc.</summary>
    private static async Task<string[]> FindNodesAsync(RunningProcess tour)
    {
        Tier.RequireProgram("pgrep");
        await tour.LineAsync("\"members\":3", Cancellation);
        await using var children = RunningProcess.Start("pgrep", "-P", $"{tour.Id}");
        await children.ExitAsync(Cancellation);
        string[] nodes = [.. children.Output.Split('\n').Select(id => $"/proc/{id}")];
        nodes.Length.ShouldBeGreaterThanOrEqualTo(3);
        return nodes;
    }
}
