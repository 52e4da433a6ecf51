using Pinyon.Messages;
using Pinyon.Reports;
using Pinyon.Testing;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Migration;
using Reply = Pinyon.Tests.Loading.VirtualOrigin.Reply;

namespace Pinyon.Tests.Loading;

/// <summary>A caller waits for a running load beyond the request timeout, up to the load timeout.</summary>
public sealed class SlowLoadTests
{
    private static readonly TimeSpan LoadTimeout = TimeSpan.FromSeconds(60);
    private static readonly CacheKey Key = ChangingCluster.KeyOf(("abc", 'a'), ("bc", 'c'));

    private readonly ScriptedLoader _loader = new();

    [Theory]
    [InlineData(4_000)]
    [InlineData(59_000)]
    public void Callers_on_all_nodes_get_a_slow_value_from_one_load(int latency) => RunWithOrigin(async origin =>
    {
        origin.Latency = _ => latency;

        Reply[] replies = await Task.WhenAll(Enumerable.Range(0, 3).Select(node => origin.GetAsync("pine", node)));

        replies.ShouldAllBe(reply => reply.Text == "nut" && reply.Milliseconds < latency + 100);
        origin.Requests.ShouldBe(1);
        GroupStatistics owner = origin.Cluster.GetOwner("pine", "loaded").GetGroup("loaded").Statistics;
        (owner.Gets, owner.Hits, owner.Loads, owner.LoadsDeduplicated).ShouldBe((3, 0, 3, 1));
    });

    [Fact]
    public void A_client_waits_for_the_load_timeout_of_its_servers() => RunWithOrigin(async origin =>
    {
        origin.Latency = _ => 30_000;
        VirtualNode client = await origin.Cluster.AddClientAsync(
            node => node.Configure(options => options.AddGroup("loaded", static _ => { })));

        ScriptedLoader.TextOf(await client.GetGroup("loaded").GetAsync("pine")).ShouldBe("nut");
    });

    [Fact]
    public void The_wait_ends_at_the_load_timeout_or_the_callers_own_deadline() => RunWithOrigin(async origin =>
    {
        origin.Latency = _ => 90_000;

        Reply[] replies = await Task.WhenAll(origin.GetAsync("pine", 1), origin.GetAsync("pine", 2, patience: 7_000));

        replies[0].Text.ShouldBe("TimedOut");
        replies[0].Milliseconds.ShouldBe(60_000, tolerance: 100);
        replies[1].ShouldBe(new Reply("Cancelled", 7_000));
        origin.Requests.ShouldBe(1);
    });

    [Theory]
    [InlineData(9_000, "nut", 90_000)]
    [InlineData(11_000, "TimedOut", 10_000)]
    public void The_timeout_of_a_loader_that_reports_progress_counts_silence(int pause, string text, int duration)
    {
        VirtualOrigin running = null!;
        VirtualOrigin.Run(nodes: 3, web => (web.ReportsProgress, web.Loader) = (true, TrickleAsync), async origin =>
        {
            running = origin;

            Reply[] replies = await Task.WhenAll(Enumerable.Range(0, 3).Select(node => origin.GetAsync("pine", node)));

            replies.ShouldAllBe(reply => reply.Text == text && Math.Abs(reply.Milliseconds - duration) < 100);
        });

        async ValueTask<LoadResult> TrickleAsync(CacheKey key, LoadContext context, CancellationToken token)
        {
            for (int i = 0; i < 10 && !token.IsCancellationRequested; i++)
            {
                await running.PassAsync(pause);
                context.ReportProgress!();
            }

            return ScriptedLoader.Text("nut");
        }
    }

    [Fact]
    public void A_slow_origin_is_reported_only_when_its_load_has_failed() => RunWithOrigin(async origin =>
    {
        origin.Latency = _ => 90_000;
        IEnumerable<string> problems =
            origin.Cluster.Nodes.Select(node => node.Node.FindProblem(HealthProblem.Origin)).OfType<string>();
        Task<Reply> get = origin.GetAsync("pine");

        await origin.PassAsync(30_000);
        problems.ShouldBeEmpty();

        await get;
        problems.ShouldHaveSingleItem();
    });

    [Fact]
    public void A_batch_gets_its_fast_and_slow_values_within_its_size_limit() => RunWithOrigin(async origin =>
    {
        origin.Latency = key => key == "0" ? 8_000 : 10;
        origin.Respond = (key, _) => LoadResult.Found(new byte[key == "0" ? 5_000 : 1]);
        CacheKey[] keys = [.. Enumerable.Range(0, 10).Select(i => new CacheKey($"{i}"))];

        IReadOnlyList<BatchGetResult> results = await origin[0].GetManyAsync(keys, maxBytes: 6_000);

        results.Sum(result => result.Entry.ShouldNotBeNull().Bytes.Length).ShouldBe(5_009);
        origin.Requests.ShouldBe(keys.Length);
    });

    [Fact]
    public void Each_caller_of_a_slow_private_result_gets_one_load_of_its_own() => RunWithOrigin(async origin =>
    {
        origin.Latency = _ => 40_000;
        origin.Respond = (_, _) => ScriptedLoader.Text($"{origin.Requests}") with { IsPrivate = true };

        Reply[] replies = await Task.WhenAll(Enumerable.Range(0, 3).Select(node => origin.GetAsync("pine", node)));

        replies.Select(reply => reply.Text).ShouldBe(["1", "2", "3"], ignoreOrder: true);
    });

    [Theory]
    [InlineData("stored")]
    [InlineData("uncacheable")]
    [InlineData("private")]
    [InlineData("failed")]
    public void A_load_that_ends_between_two_attempts_still_answers_its_caller(string kind) => Run(async cluster =>
    {
        LoadResult result = kind is "failed"
            ? LoadResult.Failed(kind)
            : ScriptedLoader.Text(kind) with { IsCacheable = kind is not "uncacheable", IsPrivate = kind is "private" };
        cluster.Transport.BeforeDelivery = async (_, request) =>
        {
            if (request.Items is not [{ ReadOptions.LoadTicket: > 0 }]) return;
            _loader.Release(result);
            await cluster.PassAsync(100);
        };

        BatchGetResult read = (await cluster.On('b').GetManyAsync([Key]))[0];

        (read.Error?.Message ?? ScriptedLoader.TextOf(read.Entry)).ShouldBe(kind);
        _loader.Calls.Count.ShouldBe(1);
    });

    [Fact]
    public void A_large_value_that_is_loaded_late_in_an_attempt_gets_a_whole_timeout_to_arrive() => Run(async cluster =>
    {
        cluster.Transport.BeforeReply = async (_, request) =>
        {
            if (request.Operation is not PeerOperation.Load) return;
            await cluster.PassAsync(request.Items[0].IsRepeated ? 2_000 : 10);
        };
        Task<CacheEntry?> get = cluster.On('b').GetAsync(Key).AsTask();
        await cluster.PassAsync(2_000);

        _loader.Release(LoadResult.Found(new byte[100_000]) with { IsCacheable = false });

        (await get).ShouldNotBeNull().Bytes.Length.ShouldBe(100_000);
        cluster.Transport.GetRequestCount(cluster['a'].GetOwner(Key), PeerOperation.Load).ShouldBe(2);
        _loader.Calls.Count.ShouldBe(1);
    });

    [Fact]
    public void A_write_during_a_slow_load_answers_the_waiting_caller_and_stays() => Run(async cluster =>
    {
        Task<CacheEntry?> get = cluster.On('b').GetAsync(Key).AsTask();
        await cluster.PassAsync(1_000);

        await cluster.SetAsync('c', Key, "written");

        ScriptedLoader.TextOf(await get).ShouldBe("written");
        _loader.Release(ScriptedLoader.Text("old"));
        await cluster.PassAsync(10);
        (await cluster.GetAsync('b', Key)).ShouldBe("written");
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_waiting_caller_asks_the_new_owner_when_the_old_one_is_gone(bool leaves) => Run(async cluster =>
    {
        Task<CacheEntry?> get = cluster.On('b').GetAsync(Key).AsTask();
        await cluster.PassAsync(4_000);
        _loader.Script = (_, _) => new(ScriptedLoader.Text("again"));

        if (leaves) await cluster.ChangeAsync("bc");
        else cluster.SetLinks("a", "bc", InProcessLinkState.Refused);

        ScriptedLoader.TextOf(await get).ShouldBe("again");
        _loader.Calls.Count.ShouldBe(2);
    });

    [Fact]
    public void With_the_default_load_timeout_a_queued_load_fails_at_the_request_timeout() => VirtualOrigin.Run(
        nodes: 1,
        group => group.MaxConcurrentLoads = 1,
        async origin =>
        {
            origin.Latency = _ => 8_000;

            Reply[] replies = await Task.WhenAll(origin.GetAsync("pine"), origin.GetAsync("oak"));

            replies.ShouldBe([new Reply("nut", 8_000), new Reply("Busy", 3_000)]);
        });

    private static void RunWithOrigin(Func<VirtualOrigin, Task> test) =>
        VirtualOrigin.Run(nodes: 3, group => group.LoadTimeout = LoadTimeout, test);

    private void Run(Func<ChangingCluster, Task> test)
    {
        _loader.Hold();
        GroupOptions group = ChangingCluster.Group();
        group.Loader = _loader.LoadAsync;
        group.LoadScheduler = new ImmediateScheduler();
        group.LoadTimeout = LoadTimeout;
        ChangingCluster.Run("abc", group, test);
    }
}
