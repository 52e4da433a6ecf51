using Pinyon.Analysis;
using Pinyon.Messages;
using Pinyon.Reports;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Analysis;

/// <summary>Tests what the reports say about a member that has crashed and is back at once.</summary>
public sealed class RestartAnalysisTests
{
    private const string Restarted = "restarted_member";

    private static readonly CacheKey[] KeysOfC = [.. ChangingCluster.KeysOf(("abc", 'c')).Take(10)];

    [Theory]
    [InlineData(1, false)] // Nobody has noticed the crash.
    [InlineData(1_000, false)]
    [InlineData(1_000, true)]
    [InlineData(20_000, true)] // Other members have served the slots meanwhile.
    public void The_misses_after_a_crash_and_a_restart_are_put_down_to_it(int downtime, bool listsRunIds) =>
        Run(replicas: 0, async cluster =>
        {
            await RestartAsync(cluster, downtime, listsRunIds);

            foreach (CacheKey key in KeysOfC) (await cluster.GetAsync('a', key)).ShouldBeNull();
            await cluster.GetAsync('a', ChangingCluster.KeyOf(("abc", 'b')));

            foreach (char asked in "abc")
            {
                AnalysisReport report = await AnalyzeAsync(cluster, asked);
                (report.Traffic.Misses.OwnerChanged, report.Traffic.Misses.NoRecord).ShouldBe((10, 1));
                AnalysisFinding finding = report.Findings.ShouldHaveSingleItem();
                (finding.Code, finding.Subject).ShouldBe((Restarted, "c"));
                (await cluster.On(asked).ExplainAsync(KeysOfC[0])).MissCause.ShouldBe(MissCause.OwnerChanged);

                ClusterReport diagnosis = await cluster[asked].Api.Reports.CollectAsync(true, CancellationToken.None);
                diagnosis.Members.SelectMany(member => member.Report!.Problems)
                    .ShouldHaveSingleItem().Message.ShouldBe(finding.Message);
            }
        });

    [Fact]
    public void A_restart_explains_misses_for_ten_minutes() => Run(replicas: 0, async cluster =>
    {
        await RestartAsync(cluster);
        await cluster.PassAsync(9 * 60_000);
        (await cluster.On('a').ExplainAsync(KeysOfC[0])).MissCause.ShouldBe(MissCause.OwnerChanged);
        (await AnalyzeAsync(cluster, 'a')).Findings.ShouldHaveSingleItem();

        await cluster.PassAsync(60_000);

        (await cluster.On('a').ExplainAsync(KeysOfC[0])).MissCause.ShouldBe(MissCause.NoRecord);
        (await AnalyzeAsync(cluster, 'a')).Findings.ShouldBeEmpty();
    });

    [Theory]
    [InlineData(15, 0, MissCause.OwnerChanged)]
    [InlineData(0, 15, MissCause.NoRecord)]
    [Trait("Tier", "integration")]
    public void A_crash_explains_misses_after_a_long_run_but_not_after_a_long_absence(
        int minutesUp, int minutesDown, MissCause cause) => Run(replicas: 0, async cluster =>
    {
        await cluster.PassAsync(minutesUp * 60_000);

        await RestartAsync(cluster, downtime: (minutesDown * 60_000) + 1);

        (await cluster.On('a').ExplainAsync(KeysOfC[0])).MissCause.ShouldBe(cause);
    });

    [Fact]
    public void A_member_of_protocol_4_is_not_told_of_its_crash() => Run(replicas: 0, async cluster =>
    {
        await RestartAsync(cluster);
        ulong runId = cluster['a'].Views.Current.States.FindPeer("c")!.RunId;
        var status = new SlotStatusMessage(new SlotStatus(runId), Sequence: 0, cluster['c'].Self, OutageStart: 0);
        PeerRequest request = PeerRequest.CreatePing(clock: 0) with
        {
            Operation = PeerOperation.ExchangeSlotStatus,
            Items = [new PeerItem { Detail = status }],
        };

        (await IsToldAsync(request)).ShouldBeTrue();
        (await IsToldAsync(request with { IsFromPreviousRelease = true })).ShouldBeFalse();

        async Task<bool> IsToldAsync(PeerRequest sent)
        {
            using PeerReply reply = await cluster['a'].Handler.HandleAsync(sent, CancellationToken.None);
            return reply.Results[0].Detail.ShouldBeOfType<SlotStatusMessage>().HasReceiverCrashed;
        }
    });

    [Fact]
    public void A_restart_explains_no_miss_in_a_group_with_a_replica() => Run(replicas: 1, async cluster =>
    {
        await RestartAsync(cluster);

        CacheKey neverStored = ChangingCluster.KeysOf(("abc", 'c')).Except(KeysOfC).First();
        (await cluster.On('a').ExplainAsync(neverStored)).MissCause.ShouldBe(MissCause.NoRecord);
        (await AnalyzeAsync(cluster, 'a')).Findings.ShouldHaveSingleItem().Code.ShouldBe(Restarted);
    });

    [Fact]
    public void A_graceful_restart_explains_no_miss_even_after_a_crash() => Run(replicas: 0, async cluster =>
    {
        await RestartAsync(cluster);
        await cluster['c'].LeaveAsync();
        await RestartAsync(cluster);

        (await cluster.On('a').ExplainAsync(KeysOfC[0])).MissCause.ShouldBe(MissCause.NoRecord);
        (await AnalyzeAsync(cluster, 'a')).Findings.ShouldBeEmpty();
    });

    private static void Run(int replicas, Func<ChangingCluster, Task> test) =>
        ChangingCluster.Run("", ChangingCluster.Group(replicas), async cluster =>
        {
            foreach (char name in "abc") cluster.Start($"{name}", "abc");
            await cluster.PassAsync(5_000);
            foreach (CacheKey key in KeysOfC) await cluster.SetAsync('a', key, "value");
            await test(cluster);
        });

    private static async Task RestartAsync(ChangingCluster cluster, int downtime = 1_000, bool listsRunIds = false)
    {
        await cluster.StopAsync('c');
        await cluster.PassAsync(downtime);
        if (listsRunIds) cluster.RenewRunId('c');
        cluster.Start("c", "abc");
        cluster.Set("abc");
        await cluster.PassAsync(5_000);
    }

    private static Task<AnalysisReport> AnalyzeAsync(ChangingCluster cluster, char name) =>
        cluster[name].Api.Reports.AnalyzeAsync(_ => true, seesNodes: true, CancellationToken.None);
}
