using System.Diagnostics;
using Pinyon.TestKit;

namespace Pinyon.Simulation.Tests;

/// <summary>Checks all guarantees at once, with many seeds that each simulate a minute of continuous faults.</summary>
public sealed class WorldsTests(ITestOutputHelper output)
{
    private static readonly int Usual = Tier.Size(usual: 50, full: 1000);
    private static readonly int Storms = Tier.Size(usual: 10, full: 100);
    private static readonly int WithZones = Tier.Size(usual: 8, full: 100);
    private static readonly int WithMixedSettings = Tier.Size(usual: 10, full: 100);
    private static readonly int WithPipelines = Tier.Size(usual: 24, full: 240);

    [Fact]
    public void Worlds_OfManySeeds_SatisfyTheGuarantees()
    {
        int[] seeds = Seeds.Given is { } given
            ? [.. given]
            :
            [
                .. Enumerable.Range(1, Usual),
                .. Enumerable.Range(Worlds.FirstStorm, Storms),
                .. Enumerable.Range(Worlds.FirstWithZones, WithZones),
                .. Enumerable.Range(Worlds.FirstWithMixedSettings, WithMixedSettings),
                .. Enumerable.Range(Worlds.FirstWithPipelines, WithPipelines),
            ];
        var run = new SeedRun(seeds, seeds.Length);

        run.Start(Environment.ProcessorCount);
        run.Wait();

        output.WriteLine(run.Summary(Environment.ProcessorCount));
        run.Failures.Select(failure => failure.Message).ShouldBeEmpty();
        run.Done.ShouldBe(seeds.Length);
    }

    [Theory]
    // a new node served as fallback with a clock that was behind
    [InlineData(20_740, "gossip and a kill during a join")]
    [InlineData(21_557, "expiring values")] // a fallback returned a value that had expired at its owner
    [InlineData(975, "members, replicas and copies")] // a thread pool check repeated without waiting
    public void Seed_ThatHasFailedBefore_SatisfiesTheGuarantees(int seed, string kind) =>
        Simulation.Run(Worlds.Of(seed, kind), seed);

    [Fact]
    [Trait("Tier", "full")]
    public void World_OfEachKind_LastsAMinuteWithEnoughOperationsAndFaults()
    {
        foreach (int seed in Enumerable.Range(0, 2 * Worlds.Names.Count()))
        {
            SimulationResult life = Simulation.Execute(Worlds.Of(seed), seed);

            life.Time.ShouldBeGreaterThanOrEqualTo(TimeSpan.FromMinutes(1), $"seed {seed}");
            life.Requests.ShouldBeGreaterThanOrEqualTo(500, $"seed {seed}");
            life.Events.Faults.ShouldBeGreaterThanOrEqualTo(3, $"seed {seed}");
        }
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task Seeds_InAnotherProcess_GiveTheSameTrace()
    {
        string[] command = ["exec", typeof(WorldsTests).Assembly.Location, "seeds", "36", "--threads"];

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
