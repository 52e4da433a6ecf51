using Microsoft.Extensions.Caching.Hybrid;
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

    private static void Run(Func<VirtualCluster, Task> test) => VirtualCluster.Run(
        3,
        pinyon => pinyon.AddHybridCache().Configure(options =>
        {
            options.MemoryBytes = 4 << 20;
            foreach (GroupOptions group in options.Groups) group.AuditRatio = 0.1;
        }),
        test);
}
