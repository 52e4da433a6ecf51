using Pinyon.Analysis;
using Pinyon.Reports;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Analysis;

public sealed class LostMemberTests
{
    [Fact]
    public void The_analysis_names_a_crashed_member_for_as_long_as_a_diagnosis_does() => Run(async cluster =>
    {
        await cluster.StopAsync(cluster.Nodes[3]);
        cluster.Kill(cluster.Nodes[2]);
        await cluster.PassAsync(30);

        AnalysisFinding finding = (await cluster.AnalyzeAsync()).Findings.ShouldHaveSingleItem();
        (finding.Code, finding.Subject).ShouldBe(("lost_members", "node3"));
        finding.NextStep.ShouldContain("restart");

        await cluster.PassAsync(540);
        await ShouldAgreeWithDiagnosisAsync(cluster, "node3");
        await cluster.PassAsync(60);
        await ShouldAgreeWithDiagnosisAsync(cluster, lost: null);
    });

    [Fact]
    public void Clients_and_members_that_started_after_the_crashes_name_the_lost_members() => Run(async cluster =>
    {
        cluster.Kill(cluster.Nodes[3]);
        cluster.Kill(cluster.Nodes[2]);
        await cluster.PassAsync(30);
        await cluster.AddAsync();
        VirtualNode client = await cluster.AddClientAsync();
        await cluster.PassAsync(5);

        await ShouldAgreeWithDiagnosisAsync(cluster, "node3, node4");
        (await client.AnalyzeAsync()).Findings.ShouldHaveSingleItem().Message.ShouldContain("node3, node4");
    });

    [Fact]
    public void A_member_that_has_returned_is_not_lost() => Run(async cluster =>
    {
        cluster.Freeze(cluster.Nodes[3]);
        await cluster.PassAsync(60);
        await cluster.HealAsync();
        await cluster.PassAsync(30);

        await ShouldAgreeWithDiagnosisAsync(cluster, lost: null);
    });

    [Fact]
    public void The_administrator_of_one_group_learns_of_a_lost_member() => Run(async cluster =>
    {
        cluster.Kill(cluster.Nodes[3]);
        await cluster.PassAsync(30);

        AnalysisReport report = await cluster.Nodes[0].Node.Api.Reports
            .AnalyzeAsync(group => group is "default", seesNodes: false, CancellationToken.None);

        report.Findings.ShouldHaveSingleItem().Subject.ShouldBe("node4");
    });

    private static void Run(Func<VirtualCluster, Task> test) => VirtualCluster.Run(4, _ => { }, test);

    private static async Task ShouldAgreeWithDiagnosisAsync(VirtualCluster cluster, string? lost)
    {
        foreach (VirtualNode node in cluster.Nodes)
        {
            ClusterReport diagnosis = await node.Node.Api.Reports.CollectAsync(diagnose: true, CancellationToken.None);
            string? diagnosed = diagnosis.Members.SelectMany(member => member.Report!.Problems)
                .FirstOrDefault(problem => problem.Code is "lost_members")?.Message;
            string? analyzed = (await node.AnalyzeAsync()).Findings
                .SingleOrDefault(finding => finding.Code is "lost_members")?.Message;

            analyzed.ShouldBe(diagnosed);
            if (lost is null) analyzed.ShouldBeNull();
            else analyzed.ShouldNotBeNull().ShouldEndWith($" {lost}.");
        }
    }
}
