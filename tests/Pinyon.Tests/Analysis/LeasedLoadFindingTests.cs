using Pinyon.Analysis;
using Pinyon.Messages;
using Pinyon.Tests.Loading;

namespace Pinyon.Tests.Analysis;

/// <summary>Tests what an owner with a loader reports about a load that another node has run under a lease.</summary>
public sealed class LeasedLoadFindingTests
{
    [Fact]
    public void A_failed_reload_of_a_lease_holder_is_not_reported_as_hanging() => VirtualOrigin.Run(
        nodes: 1,
        group =>
        {
            group.TimeToLive = TimeSpan.FromSeconds(5);
            group.StaleIfError = TimeSpan.FromMinutes(10);
        },
        async origin =>
        {
            PinyonNode owner = origin.Cluster.Nodes[0].Node;
            await origin.GetAsync("pine");
            await origin.PassAsync(7_000);
            var header = new PeerHeader(0, 0, IsRedirected: true, NotAfter: ulong.MaxValue);
            var item = new PeerItem(new CacheKey("pine")) { Detail = new LoadLeaseRelease(1, HasFailed: true) };

            using PeerReply reply = await owner.Handler.HandleAsync(
                new PeerRequest(PeerOperation.ReleaseLoadLease, "loaded", header, [item]), CancellationToken.None);

            AnalysisReport report = await owner.Api.Reports.AnalyzeAsync(_ => true, true, CancellationToken.None);
            AnalysisFinding finding = report.Findings.ShouldHaveSingleItem();
            finding.Message.ShouldContain("has failed for 1 of its keys");
            finding.NextStep.ShouldNotContain("load-timeout");
            finding.Severe.ShouldBeFalse();
        });
}
