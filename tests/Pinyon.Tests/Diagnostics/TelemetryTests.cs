using System.Collections.Concurrent;
using System.Diagnostics;
using Pinyon.Analysis;
using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Diagnostics;

/// <summary>
/// Tests a node's durations, counters and traces, including traces that follow a request to another node.
/// </summary>
public sealed class TelemetryTests
{
    private static readonly CacheValue Value = new("v"u8.ToArray());

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Requests_are_measured_by_operation_and_result()
    {
        await using var cluster = TestCluster.Of("measured");
        CacheGroup group = cluster["measured"].GetGroup("default");
        using var measured = new RecordedMeasurements("measured");

        await group.GetAsync("k", Token);
        await group.SetAsync("k", Value, Token);
        await group.GetIfPresentAsync("k", Token);
        await group.TrySetAsync("k", Value, WriteCondition.IfAbsent, Token);
        await group.GetManyAsync(["k", "l"], Token);
        await group.SetManyAsync([new("k", Value)], Token);
        await group.RemoveAsync("k", Token);
        await group.ClearAsync(Token);

        measured.TagsOf("pinyon.request.duration").ShouldBe(
            [
                "group=default operation=get result=not_found",
                "group=default operation=set result=stored",
                "group=default operation=get_if_present result=found",
                "group=default operation=set result=condition_failed",
                "group=default operation=get_many result=done",
                "group=default operation=set_many result=done",
                "group=default operation=delete result=removed",
                "group=default operation=clear result=done",
            ]);
    }

    [Fact]
    public async Task Requests_to_a_down_member_are_measured_as_failures()
    {
        await using var cluster = TestCluster.Of("failing", "lost");
        PinyonNode node = cluster["failing"];
        cluster.Transport.SetLink(TestCluster.MemberNamed("lost"), InProcessLinkState.Silent);
        using var measured = new RecordedMeasurements("failing");
        CacheKey key = TestCluster.KeysOf(node, "lost").First();

        Task increment = node.GetGroup("default").IncrementAsync(key, 1, cancellationToken: Token).AsTask();
        cluster.Time.Advance(TimeSpan.FromSeconds(1.6));
        await Should.ThrowAsync<CacheException>(increment);

        measured.TagsOf("pinyon.request.duration").ShouldBe(["group=default operation=update result=outcome_unknown"]);
        measured.TagsOf("pinyon.peer.call.duration").ShouldBe(["operation=update result=unreachable"]);
        measured.Read("pinyon.links").ShouldBe(new Dictionary<string, double>
        {
            ["state=open"] = 0,
            ["state=down"] = 1,
            ["state=unused"] = 0,
        });
    }

    [Fact]
    public async Task The_exported_counters_match_the_group_statistics()
    {
        await using var cluster = TestCluster.Of("counting");
        CacheGroup group = cluster["counting"].GetGroup("default");
        await group.SetAsync("k", Value, Token);
        await group.GetAsync("k", Token);
        await group.GetAsync("none", Token);
        using var measured = new RecordedMeasurements("counting");

        measured.Read("pinyon.reads").Values.Sum().ShouldBe(2);
        measured.Read("pinyon.reads")["group=default pattern=* result=hit"].ShouldBe(1);
        measured.Read("pinyon.entries").ShouldBe(new Dictionary<string, double> { ["group=default"] = 1 });
        measured.Read("pinyon.memory.usage")["group=default"].ShouldBe(group.Statistics.Store.Bytes);
    }

    [Fact]
    public async Task Each_unusable_hit_and_each_audit_is_counted_once()
    {
        await using var cluster = TestCluster.Of("auditing");
        CacheGroup group = cluster["auditing"].GetGroup("default");
        GroupAnalyzer analyzer = group.Api.Analyzer;
        CacheKey key = "user:1";
        await group.SetAsync(key, Value, Token);
        await group.GetAsync(key, Token);
        analyzer.RecordMiss(key.StoreKey, MissCause.Expired, wasCountedAsHit: true);
        analyzer.RecordMiss(key.StoreKey, MissCause.Expired, wasCountedAsHit: false);
        for (int i = 0; i < 3; i++) analyzer.RecordAudit("user:1"u8, isStale: i == 0);
        using var measured = new RecordedMeasurements("auditing");

        measured.Read("pinyon.reads").Values.Sum().ShouldBe(2);
        measured.Read("pinyon.reads")["group=default pattern=* result=hit"].ShouldBe(1);
        measured.Read("pinyon.reads.unusable_hits").Values.ShouldBe([1]);
        measured.Read("pinyon.audits").ShouldBe(new Dictionary<string, double>
        {
            ["group=default pattern=* result=fresh"] = 2,
            ["group=default pattern=* result=stale"] = 1,
        });
    }

    [Fact]
    public async Task A_disposed_node_no_longer_exports_counters()
    {
        using var measured = new RecordedMeasurements("ended");
        await TestCluster.Of("ended").DisposeAsync();

        measured.Read("pinyon.reads").ShouldBeEmpty();
    }

    [Fact]
    public async Task A_request_to_a_remote_owner_forms_a_single_trace()
    {
        await using var cluster = TestCluster.Of("asking", "owning");
        PinyonNode node = cluster["asking"];
        CacheKey key = TestCluster.KeysOf(node, "owning").First();
        var ended = new ConcurrentQueue<Activity>();
        using var listener = Listener(ended.Enqueue);
        using var caller = new Activity("caller").Start();

        await node.GetGroup("default").GetAsync(key, Token);

        Activity.Current.ShouldBe(caller);
        Activity[] trace = [.. ended.Where(activity => activity.TraceId == caller.TraceId)];
        trace.Select(activity => (activity.DisplayName, activity.Kind)).ShouldBe(
            [
                ("load default", ActivityKind.Server),
                ("load at owning", ActivityKind.Client),
                ("get default", ActivityKind.Internal),
            ]);
        trace[0].ParentSpanId.ShouldBe(trace[1].SpanId);
        trace[1].ParentSpanId.ShouldBe(trace[2].SpanId);
        trace[2].ParentSpanId.ShouldBe(caller.SpanId);
        trace[0].HasRemoteParent.ShouldBeTrue();
        trace[2].GetTagItem("pinyon.result").ShouldBe("not_found");
    }

    [Fact]
    public async Task Loading_a_missing_key_is_traced_as_a_single_peer_call()
    {
        await using var cluster = TestCluster.With(
            new GroupOptions { Name = "users", Loader = (_, _, _) => new(LoadResult.NotFound) });
        PinyonNode node = cluster["a"];
        CacheKey key = TestCluster.KeysOf(node, "b").First();
        var ended = new ConcurrentQueue<Activity>();
        using var listener = Listener(ended.Enqueue);
        using var caller = new Activity("caller").Start();

        await node.GetGroup("users").GetAsync(key, Token);

        Activity[] trace = [.. ended.Where(activity => activity.TraceId == caller.TraceId)];
        Activity request = trace.Single(activity => activity.DisplayName == "get users"
            && activity.Kind == ActivityKind.Internal);
        trace.Where(activity => activity.Kind == ActivityKind.Client)
            .Select(activity => (activity.DisplayName, activity.ParentSpanId))
            .ShouldBe([("load at b", request.SpanId)]);
    }

    [Theory]
    [InlineData(ActivitySamplingResult.None)]
    [InlineData(ActivitySamplingResult.PropagationData)]
    [InlineData(ActivitySamplingResult.AllDataAndRecorded)]
    public async Task Only_a_recorded_request_leaves_its_shared_frame(ActivitySamplingResult sampling)
    {
        await using var cluster = TestCluster.Of("a", "b");
        CacheKey[] keys = [.. TestCluster.KeysOf(cluster["a"], "b").Take(5)];
        List<PeerHeader> headers = [];
        cluster.Transport.BeforeDelivery = (_, request) =>
        {
            headers.Add(request.Header);
            return default;
        };
        using var listener = Listener(_ => { }, sampling);

        await cluster["a"].GetGroup("default").GetManyAsync(keys, Token);

        bool isRecorded = sampling is ActivitySamplingResult.AllDataAndRecorded;
        PeerHeader header = headers.ShouldHaveSingleItem();
        (header.IsSharedFrame, header.TraceParent is not null).ShouldBe((!isRecorded, isRecorded));
    }

    [Fact]
    public async Task A_peer_request_carries_no_trace_parent_when_nothing_listens()
    {
        await using var cluster = TestCluster.Of("a", "b");
        PinyonNode node = cluster["a"];
        CacheKey key = TestCluster.KeysOf(node, "b").First();
        List<string?> traces = [];
        cluster.Transport.BeforeDelivery = (_, request) =>
        {
            traces.Add(request.Header.TraceParent);
            return default;
        };
        using var caller = new Activity("caller").Start();

        await node.GetGroup("default").GetAsync(key, Token);

        traces.ShouldNotBeEmpty();
        traces.ShouldAllBe(trace => trace == null);
    }

    [Theory]
    [InlineData("nonsense")]
    [InlineData("00-00000000000000000000000000000000-0000000000000000-01")]
    public async Task A_peer_request_with_an_invalid_trace_parent_is_served_untraced(string trace)
    {
        await using var cluster = TestCluster.Of("judging");
        var ended = new ConcurrentQueue<Activity>();
        using var listener = Listener(ended.Enqueue);
        var header = new PeerHeader(cluster["judging"].RingChecksum, 0, IsRedirected: false, NotAfter: 0)
        {
            TraceParent = trace,
        };

        PeerReply reply = await cluster["judging"].Handler.HandleAsync(
            new PeerRequest(PeerOperation.Get, "default", header, [new PeerItem("k")]), Token);

        reply.Results.ShouldHaveSingleItem().Status.ShouldBe(PeerStatus.NotFound);
        ended.ShouldNotContain(activity => activity.Kind == ActivityKind.Server && activity.Parent == null
            && Equals(activity.GetTagItem("pinyon.node"), "judging"));
    }

    [Fact]
    public async Task A_peer_request_for_an_unknown_group_is_measured_without_the_group_name()
    {
        await using var cluster = TestCluster.Of("strange");
        using var measured = new RecordedMeasurements("strange");
        var header = new PeerHeader(cluster["strange"].RingChecksum, 0, IsRedirected: false, NotAfter: 0);

        foreach (string group in (string[])["default", "x1", "x2"])
        {
            await cluster["strange"].Handler.HandleAsync(
                new PeerRequest(PeerOperation.Get, group, header, [new PeerItem("k")]), Token);
        }

        measured.TagsOf("pinyon.peer.request.duration").ShouldBe(
            [
                "group=default operation=get result=answered",
                "group=unknown operation=get result=answered",
                "group=unknown operation=get result=answered",
            ]);
    }

    private static ActivityListener Listener(
        Action<Activity> ended, ActivitySamplingResult sampling = ActivitySamplingResult.AllDataAndRecorded)
    {
        var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name == "Pinyon",
            Sample = (ref ActivityCreationOptions<ActivityContext> _) => sampling,
            ActivityStopped = ended,
        };
        ActivitySource.AddActivityListener(listener);
        return listener;
    }
}
