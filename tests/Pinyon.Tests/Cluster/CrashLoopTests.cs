using Pinyon.Analysis;
using Pinyon.Reports;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Cluster;

/// <summary>Checks that the diagnosis and the analysis name a member that keeps crashing, and no other.</summary>
public sealed class CrashLoopTests
{
    [Theory]
    [InlineData(false, false)] // A static list.
    [InlineData(true, false)] // Discovery that lists the new process before it has dropped the old one.
    [InlineData(true, true)]
    public void Every_node_names_a_member_that_crashed_five_times(bool listsRunIds, bool isDropped) =>
        Run(async cluster =>
        {
            for (int i = 0; i < 5; i++) await RestartAsync(cluster, 'c', listsRunIds, isDropped);

            foreach (char asked in "abc")
            {
                AnalysisFinding finding = (await FindCrashLoopsAsync(cluster, asked)).ShouldHaveSingleItem();
                finding.Subject.ShouldBe("c");
                finding.Message.ShouldStartWith("c keeps crashing: it has restarted 5 times");
            }
        });

    [Fact]
    public void A_crashing_member_is_named_while_it_is_down_or_unlisted_until_twenty_minutes_pass() =>
        Run(async cluster =>
        {
            for (int i = 0; i < 3; i++) await RestartAsync(cluster, 'c');

            await cluster.StopAsync('c');
            (await FindCrashLoopsAsync(cluster, 'a')).ShouldHaveSingleItem();
            await cluster.ChangeAsync("ab");
            await cluster.PassAsync(19 * 60_000);
            (await FindCrashLoopsAsync(cluster, 'a')).ShouldHaveSingleItem();
            await cluster.PassAsync(60_000);
            (await FindCrashLoopsAsync(cluster, 'a')).ShouldBeEmpty();
        });

    [Fact]
    public void Members_that_saw_different_numbers_of_crashes_cause_one_finding() => Run(async cluster =>
    {
        foreach (char name in "ccaccc") await RestartAsync(cluster, name);

        (await FindCrashLoopsAsync(cluster, 'a')).ShouldHaveSingleItem().Message.ShouldContain("5 times");
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Graceful_restarts_are_not_counted_as_crashes(bool usesDiscovery) => Run(async cluster =>
    {
        for (int i = 0; i < 2; i++) await RestartAsync(cluster, 'c', usesDiscovery, usesDiscovery);
        foreach (char name in "bcbcbc")
        {
            await cluster[name].LeaveAsync();
            await RestartAsync(cluster, name, usesDiscovery, usesDiscovery);
        }

        (await FindCrashLoopsAsync(cluster, 'a')).ShouldBeEmpty();
    });

    [Fact]
    public void Partitions_are_not_counted_as_crashes() => Run(async cluster =>
    {
        for (int i = 0; i < 5; i++)
        {
            await cluster.CutOffAsync('c', "ab");
            await cluster.PassAsync(15_000);
            cluster.SetLinks("c", "ab", InProcessLinkState.Up);
            await cluster.PassAsync(10_000);
        }

        (await FindCrashLoopsAsync(cluster, 'a')).ShouldBeEmpty();
    });

    private static void Run(Func<ChangingCluster, Task> test) =>
        ChangingCluster.Run("", ChangingCluster.Group(), async cluster =>
        {
            foreach (char name in "abc") cluster.Start($"{name}", "abc");
            await cluster.PassAsync(5000);
            await test(cluster);
        });

    private static async Task RestartAsync(
        ChangingCluster cluster, char name, bool listsRunIds = false, bool isDropped = false)
    {
        await cluster.StopAsync(name);
        if (isDropped) await cluster.ChangeAsync(string.Concat("abc".Except([name])));
        await cluster.PassAsync(isDropped ? 4000 : 1);
        if (listsRunIds) cluster.RenewRunId(name);
        cluster.Start($"{name}", "abc");
        cluster.Set("abc");
        await cluster.PassAsync(5000);
    }

    // Returns the findings of the analysis, and asserts that the diagnosis has the same ones.
    private static async Task<AnalysisFinding[]> FindCrashLoopsAsync(ChangingCluster cluster, char asked)
    {
        ReportCollector reports = cluster[asked].Api.Reports;
        AnalysisReport analysis = await reports.AnalyzeAsync(_ => true, seesNodes: true, CancellationToken.None);
        ClusterReport diagnosis = await reports.CollectAsync(diagnose: true, CancellationToken.None);
        AnalysisFinding[] findings = [.. analysis.Findings.Where(finding => finding.Code is "crash_loop")];
        diagnosis.Members.SelectMany(member => member.Report?.Problems ?? [])
            .Where(problem => problem.Code is "crash_loop")
            .Select(problem => problem.Message)
            .ShouldBe(findings.Select(finding => finding.Message));
        return findings;
    }
}
