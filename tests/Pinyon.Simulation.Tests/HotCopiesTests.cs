namespace Pinyon.Simulation.Tests;

/// <summary>
/// Checks the read-your-writes guarantee with the near cache. Every key is hot, so nodes serve each other's keys from
/// their near caches.
/// </summary>
public sealed class HotCopiesTests(ITestOutputHelper output)
{
    public static TheoryData<string> ScenarioNames => [.. Scenarios.All.Select(scenario => scenario.Name)];

    [Theory]
    [MemberData(nameof(ScenarioNames))]
    public void HotKeys_ReadFromCopies_AreLinearizable(string name)
    {
        var copies = new CopyCounting();
        Scenario scenario = Kinds.Copies(Scenarios.Named(name)) with { Ended = copies.Add };

        int operations = Seeds.All.Sum(seed => Simulation.Run(scenario, seed).Count);

        output.WriteLine($"{Seeds.All.Count()} seeds, {operations} operations: {copies}");
        copies.Hits.ShouldBeGreaterThan(0);
        copies.Revoked.ShouldBeGreaterThan(0);
    }
}
