using Pinyon.Analysis;
using Pinyon.Reports;
using Pinyon.Testing;
using Pinyon.TestKit;

namespace Pinyon.AspNetCore.Tests.Analysis;

public sealed class AuditTests
{
    private byte _origin = 1;
    private int _loads;

    [Theory]
    [InlineData("unchanged", 1, 0)]
    [InlineData("changed", 1, 1)]
    [InlineData("differs on every load", 0, 0)]
    [InlineData("fails", 0, 0)]
    [InlineData("invalidated a second later", 0, 0)]
    public void An_audit_flags_only_lasting_differences_and_leaves_the_result_unchanged(
        string origin, int audits, int stale) =>
        Run(ratio: 1, async cluster =>
        {
            PinyonHybridCache cache = cluster.Nodes[0].Hybrid();
            await cache.SetAsync("price:1", 1, tags: ["tag"]);

            var options = new PinyonEntryOptions { FactoryHardTimeout = TimeSpan.FromMilliseconds(15) };
            (await cache.GetOrCreateAsync("price:1", LoadAsync, options)).ShouldBe(1);
            int loadsInCall = _loads;
            (await cache.TryGetAsync<int>("price:1")).Value.ShouldBe(1);
            await cluster.PassAsync(1);
            if (origin is "invalidated a second later") await cluster.Nodes[1].Hybrid().RemoveByTagAsync("tag");
            await cluster.PassAsync(5);

            PatternAnalysis row = (await cluster.AnalyzeAsync()).Row("price:*");
            (row.Audits, row.StaleAudits, _loads).ShouldBe((audits, stale, loadsInCall));

            async ValueTask<int> LoadAsync(CancellationToken token)
            {
                await cluster.PassAsync(0.01);
                token.ThrowIfCancellationRequested();
                _loads++;
                return origin switch
                {
                    "unchanged" => 1,
                    "differs on every load" => 10 + _loads,
                    "fails" => throw new InvalidOperationException(),
                    _ => 2,
                };
            }
        });

    [Theory]
    [InlineData(false, true, 150, 0)]
    [InlineData(true, false, 150, 1)]
    [InlineData(false, false, 200, 0)]
    public void An_audit_ends_at_the_soft_timeout_and_outlives_its_call_only_with_fail_safe(
        bool isFailSafe, bool isCancellable, int milliseconds, int runningAfterCall) =>
        Run(ratio: 1, async cluster =>
        {
            PinyonHybridCache cache = cluster.GetOwner("key").Hybrid();
            await cache.SetAsync("key", 1);
            var options = new PinyonEntryOptions
            {
                FactorySoftTimeout = TimeSpan.FromMilliseconds(150),
                IsFailSafeEnabled = isFailSafe,
            };
            int running = 0;
            long start = cluster.Time.GetTimestamp();

            (await cache.GetOrCreateAsync("key", LoadAsync, options)).ShouldBe(1);

            cluster.Time.GetElapsedTime(start).TotalMilliseconds.ShouldBe(milliseconds, tolerance: 5);
            running.ShouldBe(runningAfterCall);

            async ValueTask<int> LoadAsync(CancellationToken token)
            {
                running++;
                try
                {
                    await cluster.PassAsync(0.1).WaitAsync(isCancellable ? token : CancellationToken.None);
                    return 2;
                }
                finally
                {
                    running--;
                }
            }
        });

    [Theory]
    [InlineData(0, 0)]
    [InlineData(0.001, 1)]
    [InlineData(1, 20)]
    public void Audits_follow_the_configured_ratio_up_to_two_per_second(double ratio, int loads) =>
        Run(ratio, async cluster =>
        {
            await cluster.Nodes[0].Hybrid().SetAsync("key", 1);
            for (int i = 0; i < 1_000; i++)
            {
                await cluster.Nodes[0].Hybrid().GetOrCreateAsync("key", _ => new ValueTask<int>(Math.Sign(++_loads)));
                await cluster.PassAsync(0.01);
            }

            _loads.ShouldBe(loads);
        });

    [Fact]
    public void An_audit_detects_a_stale_value_from_a_batch_factory() => Run(ratio: 1, async cluster =>
    {
        for (int i = 0; i < 5; i++, _origin = 2)
        {
            IReadOnlyDictionary<string, byte> values = await cluster.Nodes[0].Hybrid().GetOrCreateAsync<byte>(
                ["price:1", "price:2"], (keys, _, _) => new(keys.ToDictionary(key => key, _ => _origin)));
            values.Values.ShouldBe([1, 1]);
            await cluster.PassAsync(0.1);
        }

        await cluster.PassAsync(5);
        (await cluster.AnalyzeAsync()).Row("price:*").StaleAudits.ShouldBe(1);
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Values_from_a_loader_are_audited_in_the_background(bool isOnlyInClient) =>
        VirtualCluster.Run(2, isOnlyInClient ? pinyon => pinyon.AddGroup("other") : AddLoader, async cluster =>
        {
            VirtualNode node = isOnlyInClient ? await cluster.AddClientAsync(AddLoader) : cluster.Nodes[0];
            for (int i = 0; i < 3; i++, _origin = 2)
            {
                (await node.GetGroup("prices").GetAsync("price:1"))!.Value.Bytes.ToArray().ShouldBe([1]);
                await cluster.PassAsync(3);
            }

            AnalysisReport report = await cluster.AnalyzeAsync();
            (report.Row("price:*").StaleAudits, report.Groups[0].Audited, report.Traffic.Reads).ShouldBe((2, true, 3));
            report.Findings.ShouldHaveSingleItem().Message.ShouldContain("'price:1'");
        });

    [Fact]
    public void Different_audit_ratios_do_not_count_as_a_settings_mismatch() => Run(ratio: 1, async cluster =>
    {
        await cluster.AddAsync(pinyon => pinyon.AddHybridCache());
        await cluster.PassAsync(120);

        cluster.Nodes.ShouldAllBe(node => node.Node.FindProblem(HealthProblem.Groups) == null);
    });

    private static void Run(double ratio, Func<VirtualCluster, Task> test) => VirtualCluster.Run(
        2,
        pinyon => pinyon.AddHybridCache().Configure(options =>
        {
            foreach (GroupOptions group in options.Groups) group.AuditRatio = ratio;
        }),
        test);

    private void AddLoader(PinyonBuilder pinyon) => pinyon.Configure(options =>
    {
        options.GetOrAddGroup("prices").AuditRatio = 1;
        options.GetOrAddGroup("prices").Loader = (_, _, _) => new(LoadResult.Found(new[] { _origin }));
    });
}
