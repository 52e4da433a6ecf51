using System.Net.Sockets;
using System.Text.Json;
using System.Text.Json.Nodes;
using Pinyon.Analysis;
using Pinyon.Reports;
using Pinyon.Tests.Loading;

namespace Pinyon.Tests.Analysis;

/// <summary>Tests what the analysis and the diagnosis say about an origin that fails, hangs or is slow.</summary>
public sealed class OriginFindingTests
{
    private const int KeyCount = 30;

    [Theory]
    [InlineData("unreachable", "was unreachable for 30 of its keys", "Reads of those keys fail", "Start the origin")]
    [InlineData("broken", "has failed for 30 of its keys", "No such table. Reads of those keys fail", "--check")]
    [InlineData("hanging", "has not answered in time for 30", "Reads of those keys fail", "load-timeout")]
    [InlineData("slow", "is slow: a load took 3s.", "Reads wait that long", "refresh-after")]
    public void The_cluster_has_one_finding_with_the_cause_the_effect_and_advice(
        string fault, string cause, string effect, string advice) => Run(async origin =>
    {
        if (fault is "unreachable") origin.Respond = (_, _) => throw new SocketException();
        if (fault is "broken") origin.Respond = (_, _) => LoadResult.Failed("No such table");
        if (fault is "hanging" or "slow") origin.Latency = _ => fault is "slow" ? 3_000 : 90_000;

        await ReadAsync(origin, "key");

        AnalysisFinding finding = (await AnalyzeAsync(origin)).Findings.ShouldHaveSingleItem();
        (finding.Code, finding.Group, finding.Severe).ShouldBe((HealthProblem.Origin, "loaded", fault is not "slow"));
        finding.Message.ShouldContain(cause);
        finding.Message.ShouldContain(effect);
        finding.NextStep.ShouldContain(advice);
        finding.NextStep.ShouldNotContain("max-concurrent-loads");

        ClusterReport diagnosis = await GetReports(origin).CollectAsync(diagnose: true, CancellationToken.None);
        HealthProblem problem =
            diagnosis.Members.SelectMany(member => member.Report!.Problems).Distinct().ShouldHaveSingleItem();
        finding.Message.ShouldEndWith(problem.Message);

        await origin.PassAsync(75_000);
        (await AnalyzeAsync(origin)).Findings.ShouldBeEmpty();
    });

    [Fact]
    public void Only_an_overloaded_origin_gets_the_advice_to_allow_more_loads() => VirtualOrigin.Run(
        nodes: 1,
        group => group.MaxConcurrentLoads = 1,
        async origin =>
        {
            origin.Latency = _ => 900;
            var reads = Task.WhenAll(Enumerable.Range(0, 2_000).Select(async i =>
            {
                await origin.PassAsync(10 * i);
                await origin.GetAsync($"key:{i}");
            }));
            await origin.PassAsync(19_000);

            AnalysisFinding finding = (await AnalyzeAsync(origin)).Findings.ShouldHaveSingleItem();
            finding.NextStep.ShouldContain("max-concurrent-loads");
            finding.Severe.ShouldBeTrue();
            await reads;
        });

    [Fact]
    public void A_burst_that_fails_as_busy_is_reported_for_a_minute() => VirtualOrigin.Run(
        nodes: 1,
        group => group.MaxConcurrentLoads = 4,
        async origin =>
        {
            origin.Latency = _ => 2_000;
            await ReadAsync(origin, "key");
            await origin.PassAsync(20_000);

            AnalysisFinding finding = (await AnalyzeAsync(origin)).Findings.ShouldHaveSingleItem();
            finding.Message.ShouldContain("as busy");
            finding.NextStep.ShouldContain("load-timeout");

            await origin.PassAsync(55_000);
            (await AnalyzeAsync(origin)).Findings.ShouldBeEmpty();
        });

    [Fact]
    public void Failed_loads_count_as_failed_reads_and_have_no_latency() => Run(async origin =>
    {
        origin.Respond = (_, _) => LoadResult.Failed("No such table");

        await ReadAsync(origin, "key");

        Enumerable.Range(0, 3).Sum(node => origin[node].Statistics.Failures).ShouldBe(KeyCount);
        AnalysisReport report = await AnalyzeAsync(origin);
        (report.Traffic.Reads, report.Traffic.Loads, report.LoadLatency).ShouldBe((KeyCount, 0, null));
        JsonNode traffic = ToJson(report)["traffic"]!;
        $"{traffic["failedLoads"]} {traffic["failedMisses"]}".ShouldBe("30 30");
    });

    [Fact]
    public void A_finding_is_not_severe_while_stale_values_answer_all_reads() => Run(async origin =>
    {
        await ReadAsync(origin, "key");
        await origin.PassAsync(6_000);
        origin.Respond = (_, _) => LoadResult.Failed("No such table");

        await ReadAsync(origin, "key");
        await ReadAsync(origin, "key");

        AnalysisReport report = await AnalyzeAsync(origin);
        report.Findings.ShouldHaveSingleItem().Message.ShouldEndWith("get their old values.");
        report.Findings[0].Severe.ShouldBeFalse();
        $"{ToJson(report)["groups"]![0]!["origin"]?["staleAnswers"]}".ShouldBe("60");

        await ReadAsync(origin, "uncached");
        (await AnalyzeAsync(origin)).Findings.ShouldHaveSingleItem().Severe.ShouldBeTrue();
    });

    [Fact]
    public void After_an_outage_the_finding_calms_down_and_the_figures_forget_the_failures() => Run(async origin =>
    {
        origin.Respond = (_, _) => LoadResult.Failed("No such table");
        await ReadAsync(origin, "lost");
        await origin.PassAsync(15_000);
        (await AnalyzeAsync(origin)).Findings.ShouldHaveSingleItem().Severe.ShouldBeTrue();

        origin.Respond = (key, _) => $"{key}".EndsWith('0') ? LoadResult.NotFound : ScriptedLoader.Text("nut");
        await ReadAsync(origin, "key");
        AnalysisFinding finding = (await AnalyzeAsync(origin)).Findings.ShouldHaveSingleItem();
        finding.Message.ShouldEndWith("Later loads have succeeded.");
        finding.Severe.ShouldBeFalse();

        await origin.PassAsync(120_000);
        await ReadAsync(origin, "new");
        JsonNode group = ToJson(await AnalyzeAsync(origin))["groups"]![0]!;
        $"{group["traffic"]!["loads"]} {group["traffic"]!["failedLoads"]}".ShouldBe("30 0");
        $"{group["origin"]?["notFound"]} {group["origin"]?["bytes"]}".ShouldBe("3 81");
        ((double)group["origin"]!["latency"]!["p50Ms"]!).ShouldBe(200, tolerance: 20);
    });

    [Fact]
    public void A_reader_who_may_not_see_a_group_does_not_get_the_errors_of_its_loader() => Run(async origin =>
    {
        origin.Respond = (key, _) => LoadResult.Failed($"No session {key}");
        await ReadAsync(origin, "secret");

        AnalysisReport report = await GetReports(origin).AnalyzeAsync(_ => false, true, CancellationToken.None);

        report.Findings.ShouldBeEmpty();
    });

    [Fact]
    public void The_problem_of_a_member_of_the_previous_release_is_shown_as_it_is() => Run(async origin =>
    {
        origin.Cluster.Nodes[1].Node.Api.AddReportSource(new PreviousRelease());

        AnalysisFinding finding = (await AnalyzeAsync(origin)).Findings.ShouldHaveSingleItem();

        finding.Message.ShouldEndWith(PreviousRelease.Message);
        finding.NextStep.ShouldBe(HealthProblem.GetFix(HealthProblem.Origin));
    });

    [Fact]
    public void An_expired_value_that_reads_can_still_get_is_explained_with_its_size() => Run(async origin =>
    {
        await origin.GetAsync("pine");
        await origin.PassAsync(7_000);
        (await ExplainAsync()).ShouldAllBe(text => text == "Expired 3 string True False");

        origin.Respond = (_, _) => LoadResult.Failed("No such table");
        await origin.GetAsync("pine");
        (await ExplainAsync()).ShouldAllBe(text => text == "Expired 3 string True True");

        await origin[0].RemoveAsync("pine");
        (await ExplainAsync()).ShouldAllBe(text => text == "Deleted   False False");

        Task<string[]> ExplainAsync() => Task.WhenAll(Enumerable.Range(0, 3).Select(async node =>
        {
            KeyExplanation key = await origin[node].ExplainAsync("pine");
            key.IsFound.ShouldBeFalse();
            return $"{key.MissCause} {key.Length} {key.Type} {key.IsStale} {key.IsServedStale}";
        }));
    });

    private static void Run(Func<VirtualOrigin, Task> test) => VirtualOrigin.Run(
        nodes: 3,
        group =>
        {
            group.TimeToLive = TimeSpan.FromSeconds(5);
            group.StaleIfError = TimeSpan.FromMinutes(10);
        },
        test);

    private static Task<VirtualOrigin.Reply[]> ReadAsync(VirtualOrigin origin, string prefix) =>
        Task.WhenAll(Enumerable.Range(0, KeyCount).Select(i => origin.GetAsync($"{prefix}:{i}", node: i)));

    private static ReportCollector GetReports(VirtualOrigin origin) => origin.Cluster.Nodes[0].Node.Api.Reports;

    private static Task<AnalysisReport> AnalyzeAsync(VirtualOrigin origin) =>
        GetReports(origin).AnalyzeAsync(_ => true, seesNodes: true, CancellationToken.None);

    private static JsonNode ToJson(AnalysisReport report) =>
        JsonSerializer.SerializeToNode(report, AnalysisJsonContext.Default.AnalysisReport)!;

    /// <summary>Reports a failing origin with only a code and a message.</summary>
    private sealed class PreviousRelease : IReportSource
    {
        public const string Message = "The origin of the group 'loaded' has failed or hung for 3 of its keys.";

        public MemberReport AddTo(MemberReport report, bool diagnose) =>
            report with { Problems = [new HealthProblem(HealthProblem.Origin, Message)] };
    }
}
