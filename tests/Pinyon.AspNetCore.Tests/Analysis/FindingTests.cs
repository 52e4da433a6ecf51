using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.Analysis;
using Pinyon.FrontEnds;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Analysis;

/// <summary>Plants one problem at a time in a shop's workload.</summary>
public sealed class FindingTests
{
    [Theory]
    [InlineData("nothing", null)]
    [InlineData("short_lifetime", "price:*")]
    [InlineData("low_memory", "price:*")]
    [InlineData("unique_keys", "price:*:*")]
    [InlineData("hot_absent_key", "price:sale")]
    [InlineData("stale_values", "price:*")]
    [InlineData("frequent_removals", "price:*")]
    [Trait("Tier", "integration")]
    public void Each_injected_problem_produces_only_its_own_finding(string problem, string? subject) =>
        Run(async cluster =>
        {
            var random = new Random(1);
            int[] prices = new int[problem is "low_memory" ? 400 : 40];
            var options = new HybridCacheEntryOptions
            {
                Expiration = TimeSpan.FromSeconds(problem is "short_lifetime" ? 1 : 600),
                Flags = problem is "low_memory" ? HybridCacheEntryFlags.DisableLocalCache : null,
            };
            for (int i = 0; i < 2_000; i++)
            {
                PinyonHybridCache cache = cluster.Nodes[i % 3].Hybrid();
                int id = random.Next(prices.Length);
                string suffix = problem is "unique_keys" ? $":{cluster.Time.GetUtcNow().ToUnixTimeSeconds()}" : "";
                string page = $"{prices[id]}".PadRight(problem is "low_memory" ? 50_000 : 0);
                await cache.GetOrCreateAsync(
                    $"price:{id}{suffix}", _ => new ValueTask<string>(page), options, ["prices"]);
                await cache.GetOrCreateAsync($"product:{id % 10}", _ => new ValueTask<int>(1));

                if (problem is "hot_absent_key") await cache.TryGetAsync<string>("price:sale");
                if (problem is "frequent_removals" && i % 20 == 0) await cache.RemoveByTagAsync("prices");
                if (i % 50 == 0) prices[id]++;
                if (i % 50 == 0 && problem is not "stale_values") await cache.RemoveAsync($"price:{id}{suffix}");
                await cluster.PassAsync(0.02);
            }

            IEnumerable<(string, string?)> found =
                (await cluster.AnalyzeAsync()).Findings.Select(finding => (finding.Code, finding.Subject));
            found.ShouldBe(subject is null ? [] : [(problem, subject)]);

            await cluster.PassAsync(125);
            (await cluster.AnalyzeAsync()).Findings.ShouldBeEmpty();
        });

    [Theory]
    [InlineData("ratelimit", null)]
    [InlineData("idempotency", null)]
    [InlineData("page", "unique_keys")]
    public void Keys_that_are_meant_to_be_new_produce_no_finding(string name, string? code) => Run(async cluster =>
    {
        CacheGroup group = cluster.Nodes[0].GetGroup("hybrid");
        for (int i = 0; i < 1_000; i++)
        {
            string key = $"{name}:{i}:{cluster.Time.GetUtcNow().ToUnixTimeSeconds()}";
            await group.GetIfPresentAsync(key);
            await group.SetAsync(key, new CacheValue("1"u8.ToArray()));
            await cluster.PassAsync(0.05);
        }

        (await cluster.AnalyzeAsync()).Findings.Select(finding => finding.Code).ShouldBe(code is null ? [] : [code]);
    });

    [Fact]
    public void Keys_that_are_written_and_read_with_different_spellings_are_found() => Run(async cluster =>
    {
        CacheGroup group = cluster.Nodes[0].GetGroup("hybrid");
        for (int i = 0; i < 1_000; i++)
        {
            await group.GetIfPresentAsync($"user:{i % 200}");
            await group.SetAsync($"User:{i % 200}", new CacheValue("1"u8.ToArray()));
            await cluster.PassAsync(0.05);
        }

        AnalysisFinding finding = (await cluster.AnalyzeAsync()).Findings.ShouldHaveSingleItem();
        (finding.Code, finding.Subject).ShouldBe(("mismatched_keys", "user:*"));
    });

    [Fact]
    public void Stale_values_rank_before_all_other_findings()
    {
        string[] codes = ["crash_loop", "low_memory", "stale_values"];

        ReportBuilder.Rank(codes.Select(code => new AnalysisFinding { Code = code, Message = "", NextStep = "" }))
            .Select(finding => finding.Code).ShouldBe(["stale_values", "crash_loop", "low_memory"]);
    }

    [Theory]
    [InlineData(20, false)]
    [InlineData(200, true)]
    public void A_diagnosis_finds_a_single_owner_group_that_hardly_fits(int entries, bool isFound) =>
        VirtualCluster.Run(
            3,
            pinyon => pinyon.Configure(options => options.MemoryBytes = 4 << 20)
                .AddGroup(PinyonNodeOptions.DefaultGroup, group => group.Placement = GroupPlacement.SingleOwner),
            async cluster =>
            {
                CacheGroup group = cluster.Nodes[0].GetGroup();
                for (int i = 0; i < entries; i++) await group.SetAsync($"key{i}", new CacheValue(new byte[30_000]));

                ClusterReport report =
                    await cluster.Nodes[0].Node.Api.Reports.CollectAsync(diagnose: true, CancellationToken.None);

                report.Members.SelectMany(member => member.Report!.Problems)
                    .Any(problem => problem.Code is HealthProblem.OversizedGroup).ShouldBe(isFound);
            });

    private static void Run(Func<VirtualCluster, Task> test) => VirtualCluster.Run(
        3,
        pinyon => pinyon.AddHybridCache().Configure(options =>
        {
            options.MemoryBytes = 4 << 20;
            foreach (GroupOptions group in options.Groups) group.AuditRatio = 0.1;
        }),
        test);
}
