namespace Pinyon.Cluster.Tests.Soak;

/// <summary>
/// Runs a week of operations in a few minutes, with server processes whose caches are full, and with JIT-compiled
/// applications that embed their nodes. The environment variables <c>PINYON_SEED</c> and <c>PINYON_SOAK_DAYS</c> select
/// the operations and their number.
/// </summary>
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
        var log = new SoakLog($"soak-{seed}", output);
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

    [Fact]
    public async Task Embedded_instances_keep_their_guarantees_through_a_minute_of_deployments()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "The test stops processes with signals.");
        int seed = ReadVariable("PINYON_SEED", defaultValue: 1);
        var report = new SoakReport();
        var log = new SoakLog($"soak-embedded-{seed}", output);
        long start = TimeProvider.System.GetTimestamp();
        await using (var cluster = new EmbeddedCluster(report, log, seed))
        {
            await cluster.StartAsync();
            do
            {
                await cluster.ReplaceInstanceAsync();
            }
            while (TimeProvider.System.GetElapsedTime(start) < TimeSpan.FromMinutes(1));
        }

        log.Write($"Result: {report}");
        report.FindResponseViolations().ShouldBeEmpty($"The logs are in {log.Folder}.");
    }

    private static int ReadVariable(string name, int defaultValue) =>
        Environment.GetEnvironmentVariable(name) is { Length: > 0 } text ? int.Parse(text) : defaultValue;
}
