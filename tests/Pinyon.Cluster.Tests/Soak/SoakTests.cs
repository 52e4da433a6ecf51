namespace Pinyon.Cluster.Tests.Soak;

/// <summary>
/// Runs a week of operations in a few minutes, with server processes whose caches are full. The environment variables
/// <c>PINYON_SEED</c> and <c>PINYON_SOAK_DAYS</c> select the operations and their number.
/// </summary>
/// <remarks>
/// The full tier runs this test with the native executable. Without precompiled code, the many starts saturate two
/// cores, and a joining node can compile for longer than the request timeout. Tag removals then fail with status 504.
/// </remarks>
[Trait("Tier", "full")]
[Trait("Program", "native")]
[Collection(typeof(RunsAlone))]
public sealed class SoakTests(ITestOutputHelper output)
{
    [Fact]
    public async Task The_cluster_keeps_its_guarantees_through_a_simulated_week_of_operations()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "The test reads the memory of processes from /proc.");
        int seed = ReadVariable("PINYON_SEED", defaultValue: 1);
        int days = ReadVariable("PINYON_SOAK_DAYS", defaultValue: 7);
        var report = new SoakReport();
        var log = new SoakLog(seed, output);
        log.Write($"Seed {seed}, {days} days. Logs: {log.Folder}");

        List<string> violations = [];
        try
        {
            await using var run = new SoakRun(seed, report, log);
            await run.ExecuteAsync(days);
        }
        catch (Exception exception)
        {
            violations.Add($"The run stopped early: {exception}");
        }

        violations.AddRange(report.FindViolations());
        log.Write($"Result: {report}");
        if (violations.Count == 0) return;

        Assert.Fail($"""
            {string.Join('\n', violations)}
            {report}
            The logs are in {log.Folder}. To repeat the operations, run:
            PINYON_SEED={seed} PINYON_SOAK_DAYS={days} ./test.sh all Cluster --filter {nameof(SoakTests)}
            """);
    }

    private static int ReadVariable(string name, int defaultValue) =>
        Environment.GetEnvironmentVariable(name) is { Length: > 0 } text ? int.Parse(text) : defaultValue;
}
