using Pinyon.Messages;
using Pinyon.PubSub;
using Pinyon.ReadLeases;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Groups;
using Pinyon.Tests.Migration;
using Pinyon.Tests.Operations;
using Pinyon.Views;

namespace Pinyon.Tests.ClientNodes;

/// <summary>Tests clients, which have capital letters, of the members a, b and c.</summary>
public sealed class ClientTests
{
    private static readonly CacheKey Key = ChangingCluster.KeyOf(("abc", 'a'));

    public static TheoryData<string> Removals => ["key", "tag", "prefix", "clear"];

    [Fact]
    public void Clients_connect_and_disconnect_without_changing_the_cluster_membership() => Run(async cluster =>
    {
        await cluster.PassAsync(5_000);
        ClusterView view = cluster['a'].View;

        await cluster.StartAsync('Y', "abc");
        await cluster.SetAsync('Y', Key, "one");
        await cluster.StopAsync('Y');
        await cluster.PassAsync(5_000);

        cluster['a'].View.ShouldBeSameAs(view);
        cluster['a'].Views.Clients.Links.Length.ShouldBe(1);
        cluster['X'].Members.ShouldBe(view.Members.ToArray());
    });

    [Theory]
    [MemberData(nameof(Removals))]
    public void A_removal_invalidates_the_near_cache_of_a_client_without_delay(string kind) => Run(async cluster =>
    {
        await CacheAsync(cluster);

        (await TimeAsync(cluster, () => RemoveAsync(cluster.On('b'), kind))).ShouldBe(0);

        (await cluster.GetAsync('X', Key)).ShouldBeNull();
    });

    [Theory]
    [MemberData(nameof(Removals))]
    public void A_frozen_client_delays_writes_by_at_most_one_lease_and_never_reads_stale_data(string kind) =>
        Run(async cluster =>
        {
            await CacheAsync(cluster);
            cluster.Freeze('X');

            double delay = await TimeAsync(cluster, async () =>
            {
                for (int i = 0; i < 5; i++) await RemoveAsync(cluster.On('b'), kind);
            });
            Task<string?> read = cluster.GetAsync('X', Key);
            cluster.Thaw('X');

            delay.ShouldBeInRange(1, ReadLeaseTimes.Duration + 1);
            (await read).ShouldBeNull();
        });

    [Theory]
    [MemberData(nameof(Removals))]
    public void A_frozen_client_without_a_local_cache_delays_no_other_caller(string kind) => Run(async cluster =>
    {
        cluster.HasLocalCache = false;
        await cluster.StartAsync('Y', "abc");
        await cluster.SetAsync('Y', Key, "one");
        for (int i = 0; i < 5; i++) await cluster.GetAsync('Y', Key);
        cluster.Freeze('Y');

        (await TimeAsync(cluster, () => RemoveAsync(cluster.On('b'), kind))).ShouldBe(0);
        (await TimeAsync(cluster, () => cluster['b'].Api.Channels.PublishAsync("news", default, default))).ShouldBe(0);

        cluster.Thaw('Y');
        cluster.On('Y').Statistics.NearCache.Hits.ShouldBe(0);
    });

    [Theory]
    [MemberData(nameof(Removals))]
    public void A_removal_waits_out_the_read_lease_of_a_disconnected_client(string kind) => Run(async cluster =>
    {
        await CacheAsync(cluster);
        cluster.SetLinks("X", "abc", InProcessLinkState.Silent);
        foreach (ClientNodeRegistry clients in "abc".Select(name => cluster[name].Views.Clients))
        {
            clients.Remove(clients.Links.Single());
        }

        await RemoveAsync(cluster.On('b'), kind);

        await Assert.ThrowsAsync<CacheException>(() => cluster.GetAsync('X', Key));
    });

    [Fact]
    public void Group_options_from_a_member_take_precedence_over_those_from_a_later_client() => Run(async cluster =>
    {
        await cluster.RestartAsync('b', "abc", Deployment.UsersWith(group => group.ReplicaCount = 1));
        await cluster.StartAsync('Y', "abc", Deployment.UsersWith());

        await cluster.UsersOn('Y').SetAsync(Key, new CacheValue(new byte[1]));

        cluster['a'].GetLocalGroup(Deployment.Users).Options.ReplicaCount.ShouldBe(1);
    });

    [Fact]
    public void A_client_that_leaves_delays_no_write_and_stops_using_its_near_cache() => Run(async cluster =>
    {
        await CacheAsync(cluster);
        await cluster['X'].LeaveAsync();
        cluster.Freeze('X');

        (await TimeAsync(cluster, () => cluster.SetAsync('b', Key, "two"))).ShouldBe(0);

        cluster.Thaw('X');
        (await cluster.GetAsync('X', Key)).ShouldBe("two");
    });

    [Fact]
    public void Removing_an_unrelated_tag_keeps_the_near_cache_entry_of_a_client() => Run(async cluster =>
    {
        await CacheAsync(cluster);
        int gets = CountGets(cluster);

        foreach (char sender in "abX") await cluster.On(sender).RemoveByTagAsync("other");

        (await cluster.GetAsync('X', Key)).ShouldBe("one");
        CountGets(cluster).ShouldBe(gets);
    });

    [Fact]
    public void An_unresponsive_client_is_disconnected_but_an_idle_client_is_not() => Run(async cluster =>
    {
        await cluster.StartAsync('Y', "abc");
        ClientNodeLink idle = cluster['a'].Views.Clients.Links[0];
        cluster.Freeze('Y');

        await cluster.PassAsync(ClientNodeRegistry.HeartbeatTimeout.TotalMilliseconds + 1_000);

        cluster['a'].Views.Clients.Links.ShouldHaveSingleItem().ShouldBeSameAs(idle);
        cluster.Thaw('Y');
        await cluster.SetAsync('Y', Key, "one");
    });

    [Fact]
    public void A_client_avoids_a_member_that_has_left_but_is_still_listed() => Run(async cluster =>
    {
        await cluster.SetAsync('X', Key, "one");
        await cluster['a'].LeaveAsync();
        int gets = CountGets(cluster);

        (await cluster.GetAsync('X', Key)).ShouldBe("one");

        CountGets(cluster).ShouldBe(gets);
    });

    [Theory]
    [InlineData(3_000)]
    [InlineData(3_300)]
    [InlineData(3_600)]
    public void Reads_neither_miss_nor_wait_while_the_owner_restarts(int downtime) => Run(async cluster =>
    {
        await cluster.SetAsync('X', Key, "one");
        await cluster['a'].LeaveAsync();
        await cluster.StopAsync('a');
        await cluster['X'].PingAsync("a");
        await cluster.PassAsync(downtime);

        for (Task start = cluster.StartAsync('a', "abc"); !start.IsCompleted; await cluster.PassAsync(10))
        {
            double duration = await TimeAsync(cluster, async () => (await cluster.GetAsync('X', Key)).ShouldBe("one"));
            duration.ShouldBeLessThan(100);
        }
    });

    [Fact]
    public void A_read_right_after_a_brief_network_partition_does_not_miss() => Run(async cluster =>
    {
        await cluster.SetAsync('b', Key, "one");
        await cluster.CutOffAsync('X', "a");
        cluster.SetLinks("X", "a", InProcessLinkState.Up);

        (await cluster.GetAsync('X', Key)).ShouldBe("one");
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Requests_fail_fast_in_a_long_cut_between_client_and_owner(bool isSilent) => Run(async cluster =>
    {
        await cluster.SetAsync('b', Key, "one");
        cluster.SetLinks("X", "a", isSilent ? InProcessLinkState.Silent : InProcessLinkState.Refused);
        await FailAsync();
        await cluster.PassAsync(StartGate.BriefOutageDuration.TotalMilliseconds);
        await FailAsync();

        (await TimeAsync(cluster, FailAsync)).ShouldBe(0);

        async Task FailAsync()
        {
            await Assert.ThrowsAsync<CacheException>(() => cluster.GetAsync('X', Key));
            await Assert.ThrowsAsync<CacheException>(() => cluster.SetAsync('X', Key, "two"));
        }
    });

    [Theory]
    [MemberData(nameof(Removals))]
    public void The_first_request_succeeds_after_a_client_sleeps_past_the_end_of_an_outage(string kind) =>
        Run(async cluster =>
        {
            cluster.SetLinks("X", "abc", InProcessLinkState.Refused);
            await Assert.ThrowsAsync<CacheException>(() => cluster.GetAsync('X', Key));
            cluster.Freeze('X');
            await cluster.PassAsync(10_000);
            cluster.Thaw('X');

            await RemoveAsync(cluster.On('X'), kind);
        });

    [Theory]
    [InlineData(300, "abc")]
    [InlineData(2_000, "abc")]
    [InlineData(300, "a")]
    public void Calls_wait_for_the_end_of_a_brief_outage(int milliseconds, string lost) => Run(async cluster =>
    {
        List<Task> calls = [];
        cluster.SetLinks("X", lost, InProcessLinkState.Refused);
        for (int elapsed = 0; elapsed < milliseconds; elapsed += 20)
        {
            calls.AddRange(cluster.GetAsync('X', Key), cluster.SetAsync('X', $"key{elapsed}", "one"));
            await cluster.PassAsync(20);
        }

        cluster.SetLinks("X", "abc", InProcessLinkState.Up);

        (await TimeAsync(cluster, () => Task.WhenAll(calls))).ShouldBeLessThan(500);
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_replayed_removal_during_a_brief_cut_succeeds(bool isByTag) => Run(async cluster =>
    {
        await cluster.SetAsync('X', Key, "one");
        var removals = cluster.On('X').Api.Removals;
        cluster.SetLinks("X", "abc", InProcessLinkState.Refused);

        Task removal = isByTag ? removals.RemoveByTagAsync("tag", default) : removals.RemoveAsync(Key, default);
        await cluster.PassAsync(300);
        cluster.SetLinks("X", "abc", InProcessLinkState.Up);
        await removal;

        (await cluster.GetAsync('a', Key)).ShouldBeNull();
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_removal_is_replayed_soon_after_its_owner_returns_and_before_a_stop(bool stops) => Run(async cluster =>
    {
        await cluster.SetAsync('X', Key, "one");
        cluster.SetLinks("X", "a", InProcessLinkState.Refused);
        cluster.On('X').Api.Removals.RemoveLater(Key);
        await cluster.PassAsync(30_000);
        cluster.SetLinks("X", "a", InProcessLinkState.Up);

        await (stops ? cluster['X'].LeaveAsync() : cluster.PassAsync(1_200));

        (await cluster.GetAsync('a', Key)).ShouldBeNull();
    });

    [Fact]
    public void Waiting_calls_are_bounded_in_number_and_time() => Run(async cluster =>
    {
        cluster.SetLinks("X", "abc", InProcessLinkState.Refused);
        (await TimeAsync(cluster, FailAsync)).ShouldBeInRange(2_900, 3_010);

        Task[] waiting = [.. Enumerable.Range(0, StartGate.MaxWaiters).Select(_ => FailAsync())];
        (await TimeAsync(cluster, FailAsync)).ShouldBe(0);
        (await TimeAsync(cluster, () => Task.WhenAll(waiting))).ShouldBeInRange(2_900, 3_010);

        await cluster.PassAsync(5_000);
        (await TimeAsync(cluster, FailAsync)).ShouldBe(0);

        Task FailAsync() => Assert.ThrowsAsync<CacheException>(() => cluster.GetAsync('X', Key));
    });

    [Fact]
    public void A_read_uses_the_replica_while_the_owner_is_frozen() =>
        ChangingCluster.Run("abcX", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            await cluster.SetAsync('X', Key, "one");
            cluster.Freeze('a');

            (await cluster.GetAsync('X', Key)).ShouldBe("one");

            cluster.Thaw('a');
        });

    [Fact]
    public void A_read_uses_the_replica_after_the_owner_crashes() =>
        ChangingCluster.Run("abcX", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            await cluster.SetAsync('X', Key, "one");
            await cluster.StopAsync('a');

            double duration = await TimeAsync(cluster, async () => (await cluster.GetAsync('X', Key)).ShouldBe("one"));

            duration.ShouldBeLessThan(100);
        });

    [Fact]
    public void A_write_that_reaches_an_exiting_member_is_retried() => Run(async cluster =>
    {
        cluster.Transport.BeforeDelivery = async (member, request) =>
        {
            if (member.Name != "a" || request.Operation is not PeerOperation.Set) return;
            await cluster['a'].LeaveAsync();
            await cluster.ChangeAsync("bc");
            await cluster.StopAsync('a');
            throw new PeerException(PeerFailure.Unreachable, "The connection has closed.");
        };

        await cluster.SetAsync('X', Key, "one");

        (await cluster.GetAsync('b', Key)).ShouldBe("one");
    });

    [Fact]
    public void An_idle_client_stays_connected_while_all_members_are_replaced() => Run(async cluster =>
    {
        cluster.ServerAddresses = [cluster['a'].Self.Address];
        await cluster.StartAsync('Y', "abc");
        await cluster.SetAsync('Y', Key, "one");

        await ReplaceMembersAsync(cluster);

        (await cluster.GetAsync('Y', Key)).ShouldBe("one");
    });

    [Theory]
    [MemberData(nameof(Removals))]
    public void The_first_request_succeeds_after_a_client_sleeps_while_all_members_are_replaced(string kind) =>
        Run(async cluster =>
        {
            await cluster.SetAsync('X', Key, "one");
            cluster.Freeze('X');
            cluster.SetLinks("X", "abc", InProcessLinkState.Silent);
            await ReplaceMembersAsync(cluster);
            await cluster.PassAsync(30_000);

            cluster.Thaw('X');
            await RemoveAsync(cluster.On('X'), kind);

            (await cluster.GetAsync('d', Key)).ShouldBeNull();
        });

    [Theory]
    [MemberData(nameof(Removals))]
    public void Removals_fail_while_no_server_is_reachable_and_succeed_afterwards(string kind) => Run(async cluster =>
    {
        await cluster.SetAsync('X', Key, "one");
        cluster.SetLinks("X", "abc", InProcessLinkState.Refused);

        for (int i = 0; i < 3; i++)
        {
            await Assert.ThrowsAsync<CacheException>(() => RemoveAsync(cluster.On('X'), kind));
            await cluster.PassAsync(1_000);
        }

        (await Assert.ThrowsAsync<CacheException>(() => cluster.GetAsync('X', Key))).Message.ShouldContain("Servers");
        cluster.SetLinks("X", "abc", InProcessLinkState.Up);
        await cluster.PassAsync(1_500);
        (await cluster.GetAsync('X', Key)).ShouldBe("one");
        await RemoveAsync(cluster.On('X'), kind);
        (await cluster.GetAsync('a', Key)).ShouldBeNull();
    });

    [Theory]
    [InlineData("abc")]
    [InlineData("a")]
    public void A_client_that_cannot_reach_the_owner_runs_its_loader_uncached(string lost) => Run(async cluster =>
    {
        int loads = 0;
        await cluster.StartAsync('Y', "abc", Deployment.UsersWith(
            group => group.Loader = (_, _, _) => new(LoadResult.Found(new byte[++loads]))));
        cluster.SetLinks("Y", lost, InProcessLinkState.Refused);

        for (int i = 0; i < 3; i++) (await cluster.UsersOn('Y').GetAsync(Key)).ShouldNotBeNull();

        loads.ShouldBe(3);
    });

    [Theory]
    [InlineData('a')]
    [InlineData('X')]
    [InlineData('Y')]
    public void A_published_message_reaches_a_subscribed_client_exactly_once(char publisher) => Run(async cluster =>
    {
        await cluster.StartAsync('Y', "abc");
        int received = 0;
        using IDisposable subscription = cluster['X'].Api.Channels.Subscribe("news", _ => Task.FromResult(++received));

        await cluster[publisher].Api.Channels.PublishAsync("news", new byte[1], CancellationToken.None);
        await cluster['a'].Api.Channels.PublishToMembersAsync("news", new byte[1]);

        received.ShouldBe(1);
    });

    [Fact]
    public void Each_message_arrives_once_even_beyond_the_deduplication_window() => Run(async cluster =>
    {
        const int Count = PubSubService.MaxConcurrentMessages + 100;
        int received = 0;
        using IDisposable subscription = cluster['X'].Api.Channels.Subscribe("news", _ => Task.FromResult(++received));

        for (int i = 0; i < Count; i++) await cluster['a'].Api.Channels.PublishAsync("news", new byte[1], default);

        received.ShouldBe(Count);
    });

    private static void Run(Func<ChangingCluster, Task> test) =>
        ChangingCluster.Run("abcX", ChangingCluster.Group(hotReads: 0), test);

    private static async Task CacheAsync(ChangingCluster cluster)
    {
        await cluster.SetAsync('X', Key, "one");
        await cluster.PassAsync(200);
        for (int i = 0; i < 4; i++) (await cluster.GetAsync('X', Key)).ShouldBe("one");
        cluster.On('X').Statistics.NearCache.Hits.ShouldBePositive();
    }

    private static async Task ReplaceMembersAsync(ChangingCluster cluster)
    {
        await cluster.StartAsync('d', "abcd");
        foreach (char name in "abc") await cluster[name].LeaveAsync();
        cluster.Set("d");
        foreach (char name in "abc") await cluster.StopAsync(name);
    }

    private static Task RemoveAsync(CacheGroup group, string kind) => kind switch
    {
        "key" => group.RemoveAsync(Key).AsTask(),
        "tag" => group.RemoveByTagAsync("tag").AsTask(),
        "prefix" => group.RemoveByPrefixAsync("key-").AsTask(),
        _ => group.ClearAsync().AsTask(),
    };

    private static async Task<double> TimeAsync(ChangingCluster cluster, Func<Task> work)
    {
        TimeSpan start = cluster.Time.Elapsed;
        await work();
        return (cluster.Time.Elapsed - start).TotalMilliseconds;
    }

    private static int CountGets(ChangingCluster cluster) =>
        cluster.Transport.GetRequestCount(TestCluster.MemberNamed("a"), PeerOperation.Get);
}
