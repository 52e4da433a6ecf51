using Pinyon.Analysis;
using Pinyon.Reports;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Reports;

/// <summary>Tests how slow members and other problems of members appear in health and in the analysis.</summary>
public sealed class SlowMemberTests
{
    private static readonly TimeSpan Distance = TimeSpan.FromMilliseconds(400);
    private static readonly TimeSpan DetectionTime = TimeSpan.FromSeconds(15);

    [Theory]
    [InlineData(3)]
    [InlineData(12)]
    public void Every_node_of_an_idle_cluster_names_a_slow_member_until_it_recovers(int size) =>
        Run(size, async cluster =>
        {
            cluster.Delay(cluster.Nodes[1], Distance);
            await cluster.AdvanceAsync(DetectionTime);

            foreach (VirtualNode node in cluster.Nodes)
            {
                AnalysisFinding finding = (await AnalyzeAsync(node)).ShouldHaveSingleItem();
                (finding.Code, finding.Subject).ShouldBe(("slow_member", "node2"));
                node.Node.Api.Reports.CreateLocalReport().Status.ShouldBe("ready");
            }

            GetProblems(cluster.Nodes[1]).ShouldHaveSingleItem().Message.ShouldStartWith("node2 is slow");
            cluster.Nodes[1].Node.Statistics.LinksSlow.ShouldBe(Math.Min(size - 1, 6), "a node watches six links");
            (await AnalyzeAsync(cluster.Nodes[0], seesNodes: false)).ShouldBeEmpty();
            await cluster.HealAsync();
            cluster.Nodes.SelectMany(GetProblems).ShouldBeEmpty();
        });

    [Fact]
    public void With_only_two_members_the_finding_cannot_tell_which_one_is_slow() => Run(2, async cluster =>
    {
        cluster.Delay(cluster.Nodes[1], Distance);
        await cluster.AdvanceAsync(DetectionTime);

        AnalysisFinding finding = (await AnalyzeAsync(cluster.Nodes[1])).ShouldHaveSingleItem();

        finding.Subject.ShouldBeNull();
        finding.Message.ShouldMatch("node1 and node2 .* At least one is slow, or the network");
        cluster.Nodes.SelectMany(GetProblems).Select(each => each.Message).ShouldBe([finding.Message, finding.Message]);
    });

    [Fact]
    public void A_slow_member_is_still_named_when_its_report_fails() => Run(3, async cluster =>
    {
        cluster.Delay(cluster.Nodes[1], Distance / 4);
        await cluster.AdvanceAsync(DetectionTime);
        cluster.Nodes[1].Node.Reporter.AddSource(new OversizedSource());

        AnalysisFinding finding = (await AnalyzeAsync(cluster.Nodes[0])).ShouldHaveSingleItem();

        finding.Code.ShouldBe("slow_member");
        finding.Message.ShouldMatch("^node2 is slow.* omits node2");
    });

    [Fact]
    public void Two_slow_members_out_of_five_are_both_named() => Run(5, async cluster =>
    {
        cluster.Delay(cluster.Nodes[1], Distance / 4);
        cluster.Delay(cluster.Nodes[3], Distance / 4);
        await cluster.AdvanceAsync(DetectionTime);

        (await AnalyzeAsync(cluster.Nodes[1])).Select(finding => finding.Subject).ShouldBe(["node2", "node4"]);
    });

    [Fact]
    public void A_cluster_whose_members_are_all_slow_gets_one_finding() => Run(3, async cluster =>
    {
        foreach (VirtualNode node in cluster.Nodes) cluster.Delay(node, Distance / 8);
        await cluster.AdvanceAsync(DetectionTime);

        (await AnalyzeAsync(cluster.Nodes[0])).ShouldHaveSingleItem().Subject.ShouldBeNull();
    });

    [Fact]
    public void Short_recurring_delays_are_never_reported() => Run(3, async cluster =>
    {
        for (int second = 0; second < 120; second++)
        {
            cluster.Delay(cluster.Nodes[1], second % 7 < 2 ? Distance / 4 : TimeSpan.Zero);
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(1));

            cluster.Nodes.SelectMany(GetProblems).ShouldBeEmpty();
        }
    });

    [Fact]
    public void Latency_pings_neither_mark_links_down_nor_count_as_peer_calls() => Run(2, async cluster =>
    {
        await cluster.AdvanceAsync(DetectionTime);
        NodeStatistics before = cluster.Nodes[0].Node.Statistics;

        cluster.Delay(cluster.Nodes[1], Distance);
        await cluster.AdvanceAsync(TimeSpan.FromMinutes(1));
        cluster.Nodes[0].Node.Statistics.ShouldBe(before with { LinksSlow = 1 });
        GetProblems(cluster.Nodes[0]).ShouldHaveSingleItem().Message.ShouldContain("and node2 take");

        cluster.Freeze(cluster.Nodes[1]);
        await cluster.AdvanceAsync(TimeSpan.FromMinutes(1));
        NodeStatistics after = cluster.Nodes[0].Node.Statistics;
        (after with { LinksSlow = 0 }).ShouldBe(before);
    });

    [Fact]
    public void A_killed_member_causes_one_finding_for_the_whole_cluster() => Run(3, async cluster =>
    {
        cluster.Kill(cluster.Nodes[2]);

        AnalysisFinding finding = (await AnalyzeAsync(cluster.Nodes[0])).ShouldHaveSingleItem();

        (finding.Code, finding.Subject).ShouldBe(("unreachable_members", "node3"));
    });

    [Fact]
    public void Refused_connections_on_two_members_cause_one_finding_for_a_minute() => Run(3, async cluster =>
    {
        foreach (VirtualNode node in cluster.Nodes.Skip(1)) node.Node.Api.Health.Refusals.OnConnectionRefused();
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(59));

        (await AnalyzeAsync(cluster.Nodes[0])).ShouldHaveSingleItem().Message.ShouldStartWith("On node2, node3: ");
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(1));
        (await AnalyzeAsync(cluster.Nodes[0])).ShouldBeEmpty();
    });

    private static void Run(int size, Func<VirtualCluster, Task> test) =>
        VirtualCluster.Run(size, pinyon => pinyon.AddGroup("default", group => group.ReplicaCount = 0), test);

    private static IReadOnlyList<HealthProblem> GetProblems(VirtualNode node) =>
        node.Node.Api.Reports.CreateLocalReport().Problems;

    private static async Task<IReadOnlyList<AnalysisFinding>> AnalyzeAsync(VirtualNode node, bool seesNodes = true) =>
        (await node.Node.Api.Reports.AnalyzeAsync(_ => true, seesNodes, CancellationToken.None)).Findings;

    private sealed class OversizedSource : IReportSource
    {
        public MemberReport AddTo(MemberReport report, bool diagnose) =>
            report with { NotReadyReason = new string('x', ReportCodec.MaxReportBytes) };
    }
}
