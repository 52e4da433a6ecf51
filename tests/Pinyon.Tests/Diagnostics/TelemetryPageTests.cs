using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Diagnostics;

public sealed class TelemetryPageTests
{
    [Fact]
    public async Task The_committed_telemetry_page_matches_the_metrics_and_log_events()
    {
        using var measured = new RecordedMeasurements("page");
        await using var cluster = TestCluster.Of("page");
        string path = Path.Combine(Root(), "docs", "reference", "telemetry.md");
        string made = TelemetryPage.Write(measured.Instruments);
        if (Environment.GetEnvironmentVariable("PINYON_APPROVE") == "1") File.WriteAllText(path, made);

        string committed = File.Exists(path) ? File.ReadAllText(path) : "";

        committed.ShouldBe(made, "run this test with PINYON_APPROVE=1 in the environment to regenerate the page");
    }

    private static string Root()
    {
        string? directory = AppContext.BaseDirectory;
        while (directory is not null && !File.Exists(Path.Combine(directory, "Pinyon.slnx")))
        {
            directory = Path.GetDirectoryName(directory);
        }

        return directory.ShouldNotBeNull("the tests run inside the repository");
    }
}
