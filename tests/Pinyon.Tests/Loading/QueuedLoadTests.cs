using Pinyon.Messages;
using Pinyon.Testing;
using Reply = Pinyon.Tests.Loading.VirtualOrigin.Reply;

namespace Pinyon.Tests.Loading;

/// <summary>Loads that exceed the limit wait their turn: those of one batch, and those with a long timeout.</summary>
public sealed class QueuedLoadTests
{
    private static readonly TimeSpan LongTimeout = TimeSpan.FromMinutes(5);

    [Theory]
    [InlineData(1, 500, 200)]
    [InlineData(3, 5_000, 200)]
    [InlineData(3, 200, 9_000)]
    public void A_batch_is_loaded_at_the_pace_of_the_limit(int nodes, int count, int latency) => VirtualOrigin.Run(
        nodes,
        group => group.MaxConcurrentLoads = 16,
        async origin =>
        {
            origin.Latency = _ => latency;
            long start = origin.Cluster.Time.GetTimestamp();

            IReadOnlyList<BatchGetResult> results = await origin[0].GetManyAsync(GroupCluster.CreateKeys(count));

            results.ShouldAllBe(result => result.Error == null);
            (origin.Requests, origin.PeakConcurrency).ShouldBe((count, 16 * nodes));
            double rounds = origin.Cluster.Time.GetElapsedTime(start).TotalMilliseconds / latency;
            rounds.ShouldBeLessThan((1.2 * count / 16 / nodes) + 2);
        });

    // A new process's first query can take longer than a request, because EF Core builds its model.
    [Fact]
    public void The_default_limit_of_a_database_fails_no_caller_behind_slow_first_loads() => VirtualOrigin.Run(
        nodes: 1,
        group => group.LoadsFromDatabase = true,
        async origin =>
        {
            origin.Latency = _ => origin.Requests <= 16 ? 3_500 : 10;

            Reply[] replies = await Task.WhenAll(GroupCluster.CreateKeys(32).Select(key => origin.GetAsync(key)));

            replies.ShouldAllBe(reply => reply.Text == "nut");
        });

    [Fact]
    public void A_single_read_does_not_wait_for_the_end_of_a_batch() => VirtualOrigin.Run(
        nodes: 1,
        group => group.MaxConcurrentLoads = 16,
        async origin =>
        {
            Task<IReadOnlyList<BatchGetResult>>[] batches =
                [.. GroupCluster.CreateKeys(1_000).Chunk(500).Select(keys => origin[0].GetManyAsync(keys).AsTask())];
            await origin.PassAsync(2_000);

            Reply single = await origin.GetAsync("pine");

            single.Text.ShouldBe("nut");
            single.Milliseconds.ShouldBeLessThanOrEqualTo(800);
            (await Task.WhenAll(batches)).SelectMany(results => results).ShouldAllBe(result => result.Error == null);
        });

    [Fact]
    public void A_large_batch_of_expired_keys_gets_no_stale_value_from_a_healthy_origin() => VirtualOrigin.Run(
        nodes: 1,
        group => (group.MaxConcurrentLoads, group.StaleIfError) = (16, TimeSpan.FromHours(1)),
        async origin =>
        {
            CacheKey[] keys = GroupCluster.CreateKeys(500);
            origin.Latency = _ => 350;
            await origin[0].GetManyAsync(keys);
            await origin.PassAsync(61_000);

            IReadOnlyList<BatchGetResult> results = await origin[0].GetManyAsync(keys);

            results.ShouldAllBe(result => result.Entry!.Value.Status == CacheEntryStatus.Loaded);
        });

    [Fact]
    public void A_batch_whose_origin_hangs_ends_after_one_load_timeout() => VirtualOrigin.Run(
        nodes: 3,
        group => group.MaxConcurrentLoads = 16,
        async origin =>
        {
            origin.Latency = _ => 90_000;
            long start = origin.Cluster.Time.GetTimestamp();

            IReadOnlyList<BatchGetResult> results = await origin[0].GetManyAsync(GroupCluster.CreateKeys(1_000));

            results.ShouldAllBe(result => result.Error!.Failure == CacheFailure.TimedOut);
            origin.Cluster.Time.GetElapsedTime(start).TotalSeconds.ShouldBeInRange(10, 13);
        });

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void Loads_queue_for_as_long_as_an_explicit_load_timeout(int nodes) => VirtualOrigin.Run(
        nodes,
        group => (group.MaxConcurrentLoads, group.LoadTimeout) = (4, LongTimeout),
        async origin =>
        {
            origin.Latency = _ => 2_000;

            Reply[] replies = await Task.WhenAll(Enumerable.Range(0, 60).Select(i => origin.GetAsync($"{i}", i)));

            replies.ShouldAllBe(reply => reply.Text == "nut" && reply.Milliseconds <= 30_100);
            (origin.Requests, origin.PeakConcurrency).ShouldBe((60, 4 * nodes));
        });

    [Fact]
    public void A_queued_load_is_dropped_when_its_caller_has_left() => VirtualOrigin.Run(
        nodes: 1,
        group => (group.MaxConcurrentLoads, group.LoadTimeout) = (1, LongTimeout),
        async origin =>
        {
            origin.Latency = _ => 20_000;

            await Task.WhenAll(origin.GetAsync("pine"), origin.GetAsync("oak", patience: 8_000));
            await origin.PassAsync(1_000);

            origin.Requests.ShouldBe(1);
        });

    [Fact]
    public void Beyond_a_length_of_the_queue_further_loads_fail_at_the_request_timeout() => VirtualOrigin.Run(
        nodes: 1,
        group => (group.MaxConcurrentLoads, group.LoadTimeout) = (1, LongTimeout),
        async origin =>
        {
            origin.Latency = _ => 4_000;
            using var leave = new CancellationTokenSource();
            Task[] queued =
                [.. GroupCluster.CreateKeys(4_097).Select(key => origin[0].GetAsync(key, leave.Token).AsTask())];

            (await origin.GetAsync("pine")).ShouldBe(new Reply("Busy", 3_000));

            queued.ShouldAllBe(read => !read.IsCompleted);
            leave.Cancel();
        });

    [Theory]
    [InlineData(2_300, 900, false)]
    [InlineData(2_300, 900, true)]
    [InlineData(1_990, 60_000, false)]
    [InlineData(2_300, 60_000, false)]
    [InlineData(4_700, 60_000, true)]
    public void A_read_survives_a_stall_of_the_owner_during_a_long_load(int after, int stall, bool isClient) =>
        VirtualOrigin.Run(nodes: 3, group => group.LoadTimeout = TimeSpan.FromSeconds(30), async origin =>
        {
            origin.Latency = _ => 8_000;
            VirtualNode owner = origin.Cluster.GetOwner("pine", "loaded");
            VirtualNode caller = isClient
                ? await origin.Cluster.AddClientAsync(node => node.AddGroup("loaded"))
                : origin.Cluster.Nodes.First(node => node != owner);
            Task<CacheEntry?> read = caller.GetGroup("loaded").GetAsync("pine").AsTask();
            await origin.PassAsync(after);

            bool isBrief = stall < 1_000;
            if (isBrief) origin.Cluster.Network.BeforeReply = (_, request) => new(DelayAsync(request));
            else origin.Cluster.Freeze(owner);
            await origin.PassAsync(stall);
            origin.Cluster.Network.BeforeReply = null;

            ScriptedLoader.TextOf(await read).ShouldBe("nut");
            origin.Requests.ShouldBe(isBrief ? 1 : 2);

            Task DelayAsync(PeerRequest request) =>
                origin.PassAsync(request.Operation is PeerOperation.Load ? stall : 0);
        });

    [Theory]
    [InlineData(900)]
    [InlineData(1_200)]
    [InlineData(60_000)]
    public void A_load_that_starts_again_after_a_stall_gets_a_whole_load_timeout(int stall) =>
        VirtualOrigin.Run(nodes: 3, _ => { }, async origin =>
        {
            origin.Latency = _ => 8_000;
            VirtualNode owner = origin.Cluster.GetOwner("pine", "loaded");
            VirtualNode caller = origin.Cluster.Nodes.First(node => node != owner);
            Task<CacheEntry?> read = caller.GetGroup("loaded").GetAsync("pine").AsTask();
            await origin.PassAsync(2_300);

            origin.Cluster.Freeze(owner);
            await origin.PassAsync(stall);
            await origin.Cluster.HealAsync();

            ScriptedLoader.TextOf(await read).ShouldBe("nut");
        });
}
