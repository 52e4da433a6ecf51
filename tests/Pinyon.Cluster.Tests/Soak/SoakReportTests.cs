namespace Pinyon.Cluster.Tests.Soak;

/// <summary>Shows that each bound of the soak test can fail the test.</summary>
[Trait("Tier", "fast")]
public sealed class SoakReportTests
{
    [Fact]
    public void Report_WithMissesAndExcusedReads_HasNoViolation() =>
        ViolationsAfter(report =>
        {
            report.AddVerdict(Verdict.Miss);
            report.AddVerdict(Verdict.ExcusedStale);
        }).ShouldBeEmpty();

    [Fact]
    public void Report_WithOneWrongResponse_HasAViolation()
    {
        ViolationsAfter(report => report.AddVerdict(Verdict.Failed)).ShouldHaveSingleItem();
        ViolationsAfter(report => report.AddVerdict(Verdict.Foreign)).ShouldHaveSingleItem();
        ViolationsAfter(report => report.AddVerdict(Verdict.Stale)).ShouldHaveSingleItem();
    }

    [Fact]
    public void Report_BeyondABound_HasAViolation()
    {
        ViolationsAfter(report => MissHotKeys(report, reads: 200, keys: 1)).ShouldHaveSingleItem();
        ViolationsAfter(report => MissHotKeys(report, reads: 20, keys: 20)).ShouldHaveSingleItem();
        ViolationsAfter(report => report.AddScore(SoakAim.Sessions, 98, 100)).ShouldHaveSingleItem();
        ViolationsAfter(report => report.AddMemorySample(145 << 20)).ShouldHaveSingleItem();
        ViolationsAfter(report => report.EndOperation(fill: 0.1)).ShouldHaveSingleItem();
    }

    private static List<string> ViolationsAfter(Action<SoakReport> change)
    {
        var report = new SoakReport();
        for (int i = 0; i < 10_000; i++) report.AddHotRead(HotKey(0), isHit: true);
        change(report);
        report.EndOperation(fill: 1);
        return report.FindViolations();
    }

    private static void MissHotKeys(SoakReport report, int reads, int keys)
    {
        for (int i = 0; i < reads; i++) report.AddHotRead(HotKey(i % keys), isHit: false);
    }

    private static SoakKey HotKey(int number) => new(Release.DefaultGroup, $"hot-{number}");
}
