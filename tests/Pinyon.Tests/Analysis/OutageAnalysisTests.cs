using System.Text.Json;
using System.Text.Json.Nodes;
using Pinyon.Analysis;
using Pinyon.Entries;
using Pinyon.Reports;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Analysis;

/// <summary>Tests what the reports say about failed requests, misses and members during and after an outage.</summary>
public sealed class OutageAnalysisTests
{
    private const double TooLong = ExpirationPolicy.TombstoneLifetime + 60_000;

    private static readonly CacheKey[] Keys = [.. Enumerable.Range(0, 30).Select(i => new CacheKey($"key-{i}"))];

    [Fact]
    public void A_node_that_is_cut_off_counts_the_reads_that_it_refuses() => Run(replicas: 1, async cluster =>
    {
        cluster['a'].Api.AddReportSource(new HealthSource(cluster['a']));
        await cluster.GetAsync('a', Keys[0]);
        await cluster.CutOffAsync('a', "bc");
        await cluster.PassAsync(100);
        long hits = (await AnalyzeAsync(cluster, 'a')).Traffic.Hits;

        await Assert.ThrowsAsync<CacheException>(() => cluster.GetAsync('a', Keys[0]));
        await Assert.ThrowsAsync<CacheException>(() => cluster.SetAsync('a', Keys[0], "new"));
        await cluster.On('a').GetManyAsync(Keys);

        AnalysisReport report = await AnalyzeAsync(cluster, 'a');
        (report.Traffic.Hits, report.Traffic.Reads).ShouldBe((hits, hits + 31));
        report.Traffic.FailedReads.ShouldBe(31);
        (report.Findings[0].Code, report.Findings[0].Severe).ShouldBe((HealthProblem.CutOff, true));
        cluster.On('a').Statistics.Failures.ShouldBe(32);
    });

    [Theory]
    [InlineData(0, "owner_changed")]
    [InlineData(1, "no_record")]
    public void After_a_crash_only_misses_in_slots_without_a_replica_are_put_down_to_the_changed_owner(
        int replicas, string cause) => Run(replicas, async cluster =>
    {
        CacheKey ofC = ChangingCluster.KeysOf(("abc", 'c')).Except(Keys).First();
        CacheKey ofB = ChangingCluster.KeysOf(("abc", 'b')).Except(Keys).First();
        await cluster.PassAsync(20_000);
        await cluster.StopAsync('c');
        await cluster.ChangeAsync("ab");
        await cluster.PassAsync(10_000);

        foreach (char name in "ab")
        {
            (await ExplainAsync(cluster, name, ofC)).ShouldBe(cause);
            (await ExplainAsync(cluster, name, ofB)).ShouldBe("no_record");
        }

        int lost = await CountMissesAsync(cluster, 'a');
        (lost > 0).ShouldBe(replicas == 0);
        (await GetMissesAsync(cluster)).ShouldBe(lost > 0 ? $"ownerChanged {lost}" : "");
    });

    [Fact]
    public void The_history_never_reaches_back_beyond_a_takeover_without_a_copy() => Run(replicas: 0, async cluster =>
    {
        await cluster.PassAsync(100_000);
        await cluster.StopAsync('c');
        await cluster.ChangeAsync("ab");
        await cluster.PassAsync(TooLong);

        KeyExplanation key = await cluster.On('a').ExplainAsync(ChangingCluster.KeyOf(("abc", 'c')));

        key.MissCause.ShouldBe(MissCause.NoRecord);
        key.MissingFor!.Value.TotalSeconds.ShouldBe(TooLong / 1000, tolerance: 10);
        ((double)(await AnalyzeAsync(cluster, 'a')).HistorySeconds).ShouldBe(TooLong / 1000, tolerance: 10);
    });

    [Fact]
    public void A_graceful_leave_is_not_the_cause_of_a_miss() => Run(replicas: 0, async cluster =>
    {
        await cluster['c'].LeaveAsync();
        await cluster.ChangeAsync("ab");
        await cluster.StopAsync('c');

        CacheKey key = ChangingCluster.KeysOf(("abc", 'c')).Except(Keys).First();
        (await ExplainAsync(cluster, 'a', key)).ShouldBe("no_record");
    });

    [Theory]
    [InlineData("a")]
    [InlineData("abc")]
    [Trait("Tier", "integration")]
    public void Entries_that_are_dropped_after_a_long_freeze_are_called_dropped(string listOfA) =>
        Run(replicas: 1, async cluster =>
        {
            cluster.Freeze('b');
            cluster.Freeze('c');
            await cluster.PassAsync(10_000);
            cluster.SetAt('a', listOfA);
            CacheKey[] withoutCopy = [.. Keys.Where(key => cluster.StoredAt('a', key) is null)];
            await cluster.PassAsync(TooLong);
            cluster.Thaw('b');
            cluster.Thaw('c');
            cluster.Set("abc");
            await cluster.PassAsync(20_000);

            (await CountMissesAsync(cluster, 'a')).ShouldBe(withoutCopy.Length);
            (await GetMissesAsync(cluster)).ShouldBe($"dropped {withoutCopy.Length}");
            foreach (CacheKey key in withoutCopy) (await ExplainAsync(cluster, 'a', key)).ShouldBe("dropped");

            await cluster.SetAsync('a', withoutCopy[0], "new");
            await cluster.On('a').RemoveAsync(withoutCopy[0]);
            (await ExplainAsync(cluster, 'a', withoutCopy[0])).ShouldBe("deleted");
        });

    // Node a has seen the same two silent members as in a long freeze of both, and has no trace of the delete.
    [Fact]
    [Trait("Tier", "integration")]
    public void A_long_freeze_must_drop_entries_because_another_silent_member_may_have_deleted_them() =>
        Run(replicas: 1, async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("cba");
            await cluster.SetAsync('a', key, "deleted");
            cluster.Freeze('c');
            await cluster.IsolateAsync('b', "a");
            await cluster.PassAsync(45_000);
            await cluster.On('b').RemoveAsync(key);
            await cluster.PassAsync(TooLong);

            cluster.SetLinks("a", "b", InProcessLinkState.Up);
            await cluster.PassAsync(20_000);
            await cluster['b'].LeaveAsync();
            await cluster.StopAsync('b');
            cluster.Thaw('c');
            cluster.Set("ac");
            await cluster.PassAsync(20_000);

            (await cluster.GetAsync('a', key)).ShouldBeNull();
            (await ExplainAsync(cluster, 'a', key)).ShouldBe("dropped");
        });

    [Fact]
    [Trait("Tier", "integration")]
    public void Members_stay_lost_for_as_long_as_a_node_is_cut_off_without_them() =>
        ChangingCluster.Run("", ChangingCluster.Group(), async cluster =>
        {
            cluster.MinMembers = 2;
            foreach (char name in "abc") cluster.Start($"{name}", "abc");
            await cluster.PassAsync(10_000);
            cluster['a'].Api.AddReportSource(new HealthSource(cluster['a']));
            await cluster.CutOffAsync('a', "bc");
            cluster.SetAt('a', "a");
            await cluster.PassAsync(TooLong);

            IReadOnlyList<AnalysisFinding> findings = (await AnalyzeAsync(cluster, 'a')).Findings;

            findings.Single(finding => finding.Code is HealthProblem.CutOff).Message.ShouldContain("1 of 3");
            findings.Single(finding => finding.Code is HealthProblem.LostMembers).Message.ShouldEndWith("b, c.");
            MemberReport report = cluster['a'].Api.Reports.CreateLocalReport();
            report.AwaitedClusterSize.ShouldBe(3);
            report.LostAddresses!["b"].ShouldBe($"{cluster['b'].Self.Address}");
        });

    [Fact]
    public void Long_keys_that_differ_only_in_the_middle_are_reported_apart() =>
        ChangingCluster.Run("a", ChangingCluster.Group(), async cluster =>
        {
            string padding = new('x', 200);
            for (int i = 0; i < 6; i++)
            {
                await cluster.SetAsync('a', $"stored:{padding}{i % 3}{padding}:end", "value");
                await cluster.GetAsync('a', $"missing:{padding}{i % 3}{padding}:end");
            }

            GroupAnalysis group = (await AnalyzeAsync(cluster, 'a')).Groups.Single();

            group.MissedKeys.Select(key => key.Misses).ShouldBe([2, 2, 2]);
            group.LargestKeys.Count.ShouldBe(3);
            group.LargestKeys.ShouldAllBe(key => key.Key.StartsWith("stored:") && key.Key.EndsWith(":end"));
        });

    private static void Run(int replicas, Func<ChangingCluster, Task> test) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas), async cluster =>
        {
            await cluster.PassAsync(1_000);
            foreach (CacheKey key in Keys) await cluster.SetAsync('a', key, "value");
            await test(cluster);
        });

    private static Task<AnalysisReport> AnalyzeAsync(ChangingCluster cluster, char name) =>
        cluster[name].Api.Reports.AnalyzeAsync(_ => true, seesNodes: true, CancellationToken.None);

    private static JsonNode ToJson(AnalysisReport report) =>
        JsonSerializer.SerializeToNode(report, AnalysisJsonContext.Default.AnalysisReport)!;

    /// <summary>Returns the causes that have misses, as the JSON of the analysis names and counts them.</summary>
    private static async Task<string> GetMissesAsync(ChangingCluster cluster) =>
        string.Join(", ", ToJson(await AnalyzeAsync(cluster, 'a'))["traffic"]!["misses"]!.AsObject()
            .Where(cause => (long)cause.Value! > 0)
            .Select(cause => $"{cause.Key} {cause.Value}"));

    private static async Task<string> ExplainAsync(ChangingCluster cluster, char name, CacheKey key) =>
        SnakeCase<MissCause>.Of((await cluster.On(name).ExplainAsync(key)).MissCause.ShouldNotBeNull());

    private static async Task<int> CountMissesAsync(ChangingCluster cluster, char name)
    {
        int misses = 0;
        foreach (CacheKey key in Keys)
        {
            if (await cluster.GetAsync(name, key) is null) misses++;
        }

        return misses;
    }

    /// <summary>Adds the node's problems to its report, as its host does.</summary>
    private sealed class HealthSource(PinyonNode node) : IReportSource
    {
        public MemberReport AddTo(MemberReport report, bool diagnose) =>
            report with { Problems = [.. node.Api.Health.FindProblems(), .. report.Problems] };
    }
}
