using System.Text;
using System.Text.Json.Nodes;
using Pinyon.Messages;
using Pinyon.Reports;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Reports;

public sealed class MemberReportTests
{
    private const string Group = "default";
    private const string Counts = """ "windowSeconds":1,"historySeconds":1,"clients":0,"missingClients":0 """;

    private static readonly CacheValue Value = new(new byte[1_000]);

    [Fact]
    public void The_cluster_report_includes_every_member_but_no_client() => Run(async cluster =>
    {
        await cluster.AddClientAsync();

        ClusterReport report = await CollectAsync(cluster);

        report.Self.ShouldBe("node1");
        report.Members.Select(row => row.Report?.Name).ShouldBe(["node1", "node2", "node3"]);
        report.Members.ShouldAllBe(row => row.State == "alive" && row.Report!.Status == "ready");
        report.Members.ShouldAllBe(row => row.AssignedSlots == row.Report!.ServedSlots);
        report.Members.Sum(row => row.AssignedSlots).ShouldBe(16_384);
    });

    [Fact]
    public void A_diagnosis_names_a_crashed_member_for_ten_minutes_but_not_one_that_left() => Run(async cluster =>
    {
        await cluster.StopAsync(cluster.Nodes[2]);
        cluster.Kill(cluster.Nodes[1]);
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(30));

        (await GetProblemsAsync(diagnose: true)).ShouldBe(["Recently lost without a graceful leave: node2."]);
        (await GetProblemsAsync(diagnose: false)).ShouldBeEmpty();
        await cluster.AdvanceAsync(TimeSpan.FromMinutes(10));
        (await GetProblemsAsync(diagnose: true)).ShouldBeEmpty();

        async Task<IEnumerable<string>> GetProblemsAsync(bool diagnose) =>
            (await CollectAsync(cluster, diagnose)).Members[0].Report!.Problems.Select(problem => problem.Message);
    });

    [Fact]
    public void The_summary_counts_each_read_once_whichever_node_received_it() => Run(async cluster =>
    {
        for (int i = 0; i < 20; i++) await cluster.Nodes[0].GetGroup().SetAsync($"key{i}", Value);
        for (int i = 0; i < 30; i++) await cluster.Nodes[i % 3].GetGroup().GetAsync($"key{i}");

        GroupTotals totals = (await CollectAsync(cluster)).Summarize(Group).Totals;

        (totals.Reads, totals.Hits, totals.Writes, totals.Entries).ShouldBe((30, 20, 20, 20));
    });

    [Fact]
    public void The_read_rate_of_a_hot_key_includes_near_cache_hits_on_all_nodes() => Run(async cluster =>
    {
        await cluster.Nodes[0].GetGroup().SetAsync("hot", Value);
        for (int tick = 0; tick < 405; tick++)
        {
            foreach (VirtualNode node in cluster.Nodes)
            {
                for (int i = 0; i < 20; i++) await node.GetGroup().GetAsync("hot");
            }

            await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(100));
        }

        HotKeyReport hot = (await CollectAsync(cluster)).Summarize(Group).HotKeys.ShouldHaveSingleItem();

        cluster.Nodes.Count(node => node.GetGroup().Statistics.NearCache.Hits > 4_000).ShouldBe(2);
        hot.Key.ShouldBe("hot"u8.ToArray());
        hot.ReadsPerSecond.ShouldBeInRange(500, 700);
    });

    [Fact]
    public void A_report_limits_the_number_and_length_of_hot_keys() =>
        VirtualCluster.Run(1, AddSixGroups, async cluster =>
        {
            foreach (string name in cluster.Nodes[0].Node.Api.Groups.Names)
            {
                for (int i = 0; i < 12; i++)
                {
                    string key = $"{i}".PadRight(2_000, 'k');
                    await cluster.Nodes[0].GetGroup(name).SetAsync(key, Value);
                    int reads = name is "group3" ? 20 : 5;
                    for (int read = 0; read < reads; read++) await cluster.Nodes[0].GetGroup(name).GetAsync(key);
                }
            }

            IReadOnlyList<GroupReport> groups = cluster.Nodes[0].Node.Api.Reports.CreateLocalReport().Groups;

            groups[3].HotKeys.Count.ShouldBe(10);
            groups.Sum(group => group.HotKeys.Count).ShouldBe(50);
            groups.SelectMany(group => group.HotKeys).ShouldAllBe(key => key.IsTruncated && key.Key.Length == 1_024);
        });

    [Theory]
    [InlineData("killed")]
    [InlineData("frozen")]
    [InlineData("slow")]
    public void A_failed_member_appears_as_an_error_row_within_the_timeout(string failure) => Run(async cluster =>
    {
        VirtualNode failed = cluster.Nodes[1];
        if (failure is "killed") cluster.Kill(failed);
        if (failure is "frozen") cluster.Freeze(failed);
        if (failure is "slow") cluster.Delay(failed, TimeSpan.FromSeconds(10));
        long start = cluster.Time.GetTimestamp();

        ClusterReport report = await CollectAsync(cluster);

        cluster.Time.GetElapsedTime(start).ShouldBeLessThanOrEqualTo(TimeSpan.FromSeconds(2));
        report.Members.Select(row => row.Report is not null).ShouldBe([true, false, true]);
        report.Members[1].Error.ShouldNotBeNull().ShouldContain("node2");
        report.Summarize(Group).MissingMembers.ShouldBe(["node2"]);
    });

    [Fact]
    public void Diagnosis_finds_a_partition_between_two_other_idle_members() => Run(async cluster =>
    {
        cluster.Partition(cluster.Nodes[1], cluster.Nodes[2]);

        ClusterReport report = await CollectAsync(cluster, diagnose: true);

        report.Members.Select(row => string.Join(',', row.Report!.UnreachableMembers!))
            .ShouldBe(["", "node3", "node2"]);
        report.Members[1].Report!.Problems.Select(problem => problem.Code).ShouldBe(["unreachable_members"]);
        report.Members[1].Report!.Groups[0].Settings!["ReplicaCount"].ShouldBe("0");
    });

    [Fact]
    public void The_clock_offset_is_accurate_despite_a_slow_link_and_slow_pings() => Run(async cluster =>
    {
        cluster.Nodes[1].Clock.ShiftWallClock(TimeSpan.FromSeconds(-7));
        cluster.Delay(cluster.Nodes[1], TimeSpan.FromMilliseconds(200));
        cluster.Partition(cluster.Nodes[1], cluster.Nodes[2]);

        MemberStatus row = (await CollectAsync(cluster, diagnose: true)).Members[1];

        row.RoundTrip.ShouldBe(TimeSpan.FromMilliseconds(400));
        row.ClockOffset.ShouldBe(TimeSpan.FromSeconds(-7));
    });

    [Fact]
    public void Concurrent_callers_share_one_report_request_per_member() => Run(async cluster =>
    {
        int reports = 0;
        AddSource(cluster.Nodes[1], report => report with { UptimeMs = ++reports });
        using var cancellation = new CancellationTokenSource();
        Task<ClusterReport> first = cluster.Nodes[0].Node.Api.Reports.CollectAsync(diagnose: false, cancellation.Token);
        Task<ClusterReport[]> others = Task.WhenAll(Enumerable.Range(0, 100).Select(_ => CollectAsync(cluster)));

        cancellation.Cancel();

        (await others).ShouldAllBe(report => report.Members[1].Report!.UptimeMs == 1);
        first.IsCanceled.ShouldBeTrue();
        (await CollectAsync(cluster)).Members[1].Report!.UptimeMs.ShouldBe(2);
    });

    [Fact]
    public void Report_requests_beyond_the_limit_are_refused_as_busy() => Run(async cluster =>
    {
        PeerReply[] replies = await Task.WhenAll(Enumerable.Range(0, 10).Select(_ => RequestAsync()));

        replies.Count(reply => reply.Results[0].Status is PeerStatus.Busy).ShouldBe(2);
        (await RequestAsync()).Results[0].Status.ShouldBe(PeerStatus.Ok);

        Task<PeerReply> RequestAsync() => cluster.Nodes[0].Node.Handler
            .HandleAsync(ReportCodec.CreateRequest(ReportKind.Diagnosis, clock: 0), CancellationToken.None).AsTask();
    });

    [Fact]
    public void An_oversized_report_appears_as_an_error_row() => Run(async cluster =>
    {
        AddSource(cluster.Nodes[1], report => report with { NotReadyReason = new string('x', 1 << 20) });

        (await CollectAsync(cluster)).Members[1].Error.ShouldNotBeNull().ShouldContain("more than 1 MB");
    });

    [Fact]
    public void A_leaving_node_reports_its_progress_and_why_it_is_not_ready() => VirtualCluster.Run(
        2,
        pinyon => pinyon.Configure(options => options.MigrationBytesPerSecond = 100 << 10)
            .AddGroup("default", group => group.ReplicaCount = 0),
        async cluster =>
        {
            for (int i = 0; i < 2_000; i++) await cluster.Nodes[0].GetGroup().SetAsync($"key{i}", Value);
            Task leave = cluster.Nodes[1].Node.LeaveAsync();
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(5));

            MemberStatus row = (await CollectAsync(cluster)).Members[1];

            (row.State, row.Report!.Status).ShouldBe(("leaving", "draining"));
            row.Report.NotReadyReason.ShouldNotBeNull().ShouldContain($"slots ({row.AssignedSlots:N0} left)");
            row.Report.MigrationProgress.ShouldNotBeNull().ShouldBeInRange(0.3, 0.7);
            await leave;
        });

    [Fact]
    public void Decoding_a_report_tolerates_unknown_and_missing_properties()
    {
        JsonObject json = CreateMinimalReport();
        json["future"] = new JsonArray(1, new JsonObject());
        json["groups"]![0]!["totals"]!["future"] = "text";

        MemberReport report = ReportCodec.Decode(Encoding.UTF8.GetBytes(json.ToJsonString())).ShouldNotBeNull();

        (report.Version, report.Groups[0].Totals.Hits, report.OpenFiles).ShouldBe(("9.0.0", 3, null));
    }

    [Theory]
    [InlineData("name", "null")]
    [InlineData("uptimeMs", "\"long\"")]
    [InlineData("processingMs", "-1")]
    [InlineData("migrationProgress", "1e999")]
    [InlineData("problems", "[null]")]
    [InlineData("problems", "[{}]")]
    [InlineData("settings", """{"a":null}""")]
    [InlineData("unreachableMembers", "[null]")]
    [InlineData("slowLinks", "[null]")]
    [InlineData("clientLoads", "[null]")]
    [InlineData("clientLoads", """[{"name":"a","protocol":"http","requests":-1,"bytesReceived":0,"bytesSent":0}]""")]
    [InlineData("clientLoads", """[{"name":"a","protocol":"ftp","requests":1,"bytesReceived":0,"bytesSent":0}]""")]
    [InlineData("groups", "[null]")]
    [InlineData("analysis", $$"""{ {{Counts}}, "groups":[null]}""")]
    [InlineData("analysis", $$"""{ {{Counts}}, "groups":[{"name":"g","rows":[null]}]}""")]
    [InlineData("analysis", $$"""{ {{Counts}}, "groups":[{"name":"g","rows":[{"pattern":"*","counts":[-1]}]}]}""")]
    [InlineData("analysis", $$"""{ {{Counts}}, "groups":[{"name":"g","configured":[null]}]}""")]
    [InlineData("groups", """[{"name":"g","isDeclared":true,"totals":{},"hotKeys":null}]""")]
    [InlineData("groups", """[{"name":"g","isDeclared":true,"totals":{},"hotKeys":[null]}]""")]
    public void Decoding_rejects_a_corrupt_report(string property, string value)
    {
        JsonObject json = CreateMinimalReport();
        json[property] = JsonNode.Parse(value);

        ReportCodec.Decode(Encoding.UTF8.GetBytes(json.ToJsonString())).ShouldBeNull();
    }

    private static JsonObject CreateMinimalReport() => JsonNode.Parse("""
        {"name":"n","version":"9.0.0","status":"ready","problems":[],"settings":{},
         "groups":[{"name":"g","isDeclared":true,"totals":{"hits":3},"hotKeys":[]}]}
        """)!.AsObject();

    private static void AddSixGroups(PinyonBuilder pinyon) => pinyon.Configure(options =>
    {
        for (int i = 0; i < 6; i++) options.AddGroup($"group{i}");
    });

    private static void Run(Func<VirtualCluster, Task> test) =>
        VirtualCluster.Run(3, pinyon => pinyon.AddGroup("default", group => group.ReplicaCount = 0), test);

    private static Task<ClusterReport> CollectAsync(VirtualCluster cluster, bool diagnose = false) =>
        cluster.Nodes[0].Node.Api.Reports.CollectAsync(diagnose, CancellationToken.None);

    private static void AddSource(VirtualNode node, Func<MemberReport, MemberReport> change) =>
        node.Node.Reporter.AddSource(new ChangingSource(change));

    private sealed class ChangingSource(Func<MemberReport, MemberReport> change) : IReportSource
    {
        public MemberReport AddTo(MemberReport report, bool diagnose) => change(report);
    }
}
