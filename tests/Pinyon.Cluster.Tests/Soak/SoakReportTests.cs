namespace Pinyon.Cluster.Tests.Soak;

/// <summary>Shows that each bound of the soak test can fail the test.</summary>
public sealed class SoakReportTests
{
    [Fact]
    public void Misses_and_tolerated_stale_reads_are_not_violations() =>
        ViolationsAfter(report =>
        {
            report.AddVerdict(Verdict.Miss);
            report.AddVerdict(Verdict.ExcusedStale);
        }).ShouldBeEmpty();

    [Fact]
    public void A_single_wrong_response_is_a_violation()
    {
        ViolationsAfter(report => report.AddVerdict(Verdict.Failed)).ShouldHaveSingleItem();
        ViolationsAfter(report => report.AddVerdict(Verdict.Foreign)).ShouldHaveSingleItem();
        ViolationsAfter(report => report.AddVerdict(Verdict.Stale)).ShouldHaveSingleItem();
    }

    [Fact]
    public void A_measurement_outside_its_bound_is_a_violation()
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
