using Pinyon.Analysis;
using Pinyon.Reports;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Analysis;

public sealed class FindingTests
{
    [Fact]
    public void Keys_that_are_written_and_read_with_different_spellings_are_found() => Run(_ => { }, async cluster =>
    {
        CacheGroup group = cluster.Nodes[0].GetGroup();
        for (int i = 0; i < 100; i++)
        {
            await group.GetIfPresentAsync($"user:{i}");
            await group.SetAsync($"User:{i}", new CacheValue("1"u8.ToArray()));
        }

        AnalysisFinding finding = (await cluster.AnalyzeAsync()).Findings.ShouldHaveSingleItem();
        (finding.Code, finding.Subject).ShouldBe(("mismatched_keys", "user:*"));
    });

    [Fact]
    public void The_keys_are_not_blamed_when_the_origin_forbids_caching() => Run(
        group => group.Loader = (_, _, _) => new(LoadResult.Found(new byte[1]) with { IsCacheable = false }),
        async cluster =>
        {
            CacheGroup group = cluster.Nodes[0].GetGroup();
            await group.SetAsync("User:1", new CacheValue("1"u8.ToArray()));
            for (int i = 0; i < 100; i++)
            {
                await group.GetAsync($"user:{i}");
                await group.GetAsync("home");
                await cluster.PassAsync(0.4);
            }

            AnalysisReport report = await cluster.AnalyzeAsync();

            report.Traffic.Misses.NoRecord.ShouldBe(200);
            report.Findings.ShouldBeEmpty();
        });

    [Fact]
    public void More_members_are_not_advised_while_a_member_is_empty() => Run(
        group => group.Placement = GroupPlacement.SingleOwner,
        async cluster =>
        {
            CacheGroup group = cluster.Nodes[0].GetGroup();
            for (int i = 0; i < 300; i++) await group.SetAsync($"page:{i}", new CacheValue(new byte[30_000]));
            for (int i = 0; i < 300; i++) await group.GetAsync($"page:{i}");

            AnalysisReport report = await cluster.AnalyzeAsync();

            report.Traffic.Misses.Evicted.ShouldBeGreaterThan(100);
            report.Findings.ShouldBeEmpty();
        });

    [Fact]
    public void Stale_values_rank_before_all_other_findings()
    {
        string[] codes = ["crash_loop", "slow_member", "stale_values"];

        ReportBuilder.Rank(codes.Select(code => new AnalysisFinding { Code = code, Message = "", NextStep = "" }))
            .Select(finding => finding.Code).ShouldBe(["stale_values", "crash_loop", "slow_member"]);
    }

    private static void Run(Action<GroupOptions> configure, Func<VirtualCluster, Task> test) => VirtualCluster.Run(
        3,
        pinyon => pinyon.Configure(options => options.MemoryBytes = 4 << 20)
            .AddGroup(PinyonNodeOptions.DefaultGroup, configure),
        test);
}
