using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Loading;

namespace Pinyon.Tests.Migration;

/// <summary>
/// Members leave, restart or are removed from the list while another member is lost. No write may be lost.
/// </summary>
public sealed class ChangeDuringLossTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_fallback_node_that_has_left_passes_writes_to_the_next_fallback(bool isOwnerLostFirst) =>
        ChangingCluster.Run("abcd", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abcd");
            if (isOwnerLostFirst) cluster.SetLinks("a", "bcd", InProcessLinkState.Silent);
            await cluster['b'].LeaveAsync();
            cluster.SetLinks("a", "bcd", InProcessLinkState.Silent);
            await cluster.PassAsync(10_000);

            await cluster.SetAsync('d', key, "instead");
            await cluster.StopAsync('b');
            cluster.SetLinks("a", "cd", InProcessLinkState.Up);
            await cluster.PassAsync(10_000);

            (await cluster.GetAsync('a', key)).ShouldBe("instead");
        });

    [Fact]
    public void A_fallback_node_that_migrated_its_slots_redirects_reads_to_the_current_owner() =>
        ChangingCluster.Run("abcd", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abcd");
            await cluster.CutOffAsync('a', "bcd");
            await cluster.SetAsync('d', key, "first");
            await cluster['b'].LeaveAsync();

            await cluster.SetAsync('d', key, "second");

            (await cluster.GetAsync('d', key)).ShouldBe("second");
        });

    [Theory]
    [InlineData('b')]
    [InlineData('L')]
    public void A_joining_fallback_node_does_not_report_a_replicated_key_as_missing(char reader) =>
        ChangingCluster.Run("abcL", ChangingCluster.Group(replicas: 2), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('a', key, "kept");
            await cluster.StopAsync('a');
            await cluster.StopAsync('b');
            (await cluster.GetAsync('L', key)).ShouldBe("kept");

            cluster.SetLinks("b", "c", InProcessLinkState.Held);
            cluster.Start("b", "abcL");
            await cluster.PassAsync(10);
            (await cluster['L'].PingAsync("b")).ShouldBeTrue();
            Task<string?> read = cluster.GetAsync(reader, key);
            await cluster.PassAsync(100);
            cluster.SetLinks("b", "c", InProcessLinkState.Up);

            (await read).ShouldBe("kept");
        });

    [Fact]
    [Trait("Tier", "integration")]
    public void A_fallback_write_that_was_later_removed_stays_removed_when_the_owner_returns() =>
        ChangingCluster.Run("ac", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.CutOffAsync('a', "c");
            cluster.SetLinks("a", "b", InProcessLinkState.Silent);
            await cluster.SetAsync('c', key, "removed");
            cluster.Start("b", "abc");
            await cluster.ChangeAsync("abc");
            await cluster.PassAsync(10_000);
            await cluster.On('b').RemoveAsync(key);
            await cluster.PassAsync(TimeSpan.FromMinutes(12).TotalMilliseconds);

            cluster.SetLinks("a", "b", InProcessLinkState.Up);
            await cluster.PassAsync(TimeSpan.FromMinutes(12).TotalMilliseconds);
            cluster.SetLinks("a", "c", InProcessLinkState.Up);
            await cluster.PassAsync(10_000);

            (await cluster.GetAsync('a', key)).ShouldBeNull();
        });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_value_of_a_frozen_owner_wins_over_a_fallback_load_after_the_fallback_leaves(bool loadsFirst) =>
        ChangingCluster.Run("abc", Loading(replicas: 0), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('a', key, "set");
            await cluster.CutOffAsync('a', "bc");
            if (loadsFirst) await cluster.On('b').GetAsync(key);
            await cluster['b'].LeaveAsync();
            await cluster.StopAsync('b');
            ChangingCluster.TextOf(await cluster.On('c').GetAsync(key)).ShouldBe("loaded");

            cluster.SetLinks("a", "c", InProcessLinkState.Up);
            await cluster.PassAsync(10_000);

            (await cluster.GetAsync('c', key)).ShouldBe("set");
        });

    [Fact]
    public void A_hint_for_an_owner_that_has_left_goes_to_the_current_owner() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('a', key, "old");
            await cluster.IsolateAsync('b', "ac");
            await cluster.SetAsync('b', key, "instead");
            await cluster['a'].LeaveAsync();

            cluster.SetLinks("b", "ac", InProcessLinkState.Up);
            await cluster.PassAsync(5_000);
            await cluster.StopAsync('a');
            cluster.Start("a", "abc");
            await cluster.PassAsync(10_000);

            (await cluster.GetAsync('a', key)).ShouldBe("instead");
        });

    [Fact]
    public void A_hint_for_an_owner_removed_from_the_membership_goes_to_the_next_owner() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            // The hint stays queued, although `c` again reaches both members that precede it in the preference list.
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.IsolateAsync('c', "ab");
            await cluster.SetAsync('c', key, "instead");
            var release = new TaskCompletionSource();
            cluster.Transport.BeforeDelivery = (to, request) =>
                to.Name == "a" && request.Operation is PeerOperation.Replicate ? new(release.Task) : default;
            cluster.SetLinks("c", "ab", InProcessLinkState.Up);
            await cluster.PassAsync(2_000);

            await cluster.ChangeAsync("bc");
            await cluster.PassAsync(10_000);

            (await cluster.GetAsync('b', key)).ShouldBe("instead");
        });

    [Fact]
    public void A_fallback_write_survives_when_its_node_stops_being_a_spare_replica() =>
        ChangingCluster.Run("ac", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('a', key, "old");
            cluster.SetLinks("c", "ab", InProcessLinkState.Silent);
            cluster.Start("b", "abc");
            await cluster.ChangeAsync("abc");
            await cluster.CutOffAsync('c', "ab");
            await cluster.SetAsync('c', key, "instead");

            cluster.SetLinks("c", "b", InProcessLinkState.Up);
            await cluster.PassAsync(5_000);
            cluster.StoredAt('c', key).ShouldBe("instead");
            cluster.SetLinks("c", "a", InProcessLinkState.Up);
            await cluster.PassAsync(10_000);

            (await cluster.GetAsync('a', key)).ShouldBe("instead");
        });

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void The_value_of_a_leaving_owner_wins_over_a_fallback_load(int replicas) =>
        ChangingCluster.Run("abc", Loading(replicas), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            cluster.Transport.BeforeDelivery = (_, request) => request.Operation is PeerOperation.Replicate
                ? throw new PeerException(PeerFailure.Busy, "The replica misses it.")
                : default;
            await cluster.SetAsync('a', key, "set");
            await cluster.CutOffAsync('b', "a");
            cluster.Transport.BeforeDelivery = null;
            await cluster.PassAsync(10);
            ChangingCluster.TextOf(await cluster.On('b').GetAsync(key)).ShouldBe("loaded");

            cluster.SetLinks("b", "a", InProcessLinkState.Up);
            await cluster['a'].PingAsync("b");
            await cluster['a'].LeaveAsync();

            (await cluster.GetAsync('b', key)).ShouldBe("set");
        });

    [Fact]
    public void A_fallback_load_that_follows_a_removal_wins_over_the_value_of_the_owner() =>
        ChangingCluster.Run("abc", Loading(replicas: 0), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('a', key, "removed");
            await cluster.CutOffAsync('b', "a");
            await cluster.On('b').RemoveAsync(key);
            await cluster.On('b').GetAsync(key);

            cluster.SetLinks("b", "a", InProcessLinkState.Up);
            await cluster['a'].LeaveAsync();

            cluster.StoredAt('b', key).ShouldBe("loaded");
        });

    [Fact]
    public void A_replica_that_missed_a_leave_does_not_overwrite_a_newer_write() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('a', key, "old");
            await cluster.CutOffAsync('b', "ac");
            await cluster['a'].LeaveAsync();
            await cluster.StopAsync('a');
            await cluster.SetAsync('c', key, "new");
            cluster.Transport.Latency = () => TimeSpan.FromMilliseconds(5);

            cluster.Start("a", "abc");
            cluster.SetLinks("b", "a", InProcessLinkState.Up);
            await cluster.PassAsync(200);

            (await cluster.GetAsync('a', key)).ShouldBe("new");
        });

    [Theory]
    [InlineData("a")]
    [InlineData("ac")]
    public void A_replica_partitioned_during_an_owner_restart_sends_its_entries_later(string from) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('a', key, "kept");
            cluster.SetLinks("b", from, InProcessLinkState.Silent);
            await cluster.StopAsync('a');
            await cluster.PassAsync(100);
            cluster.Start("a", "abc");
            await cluster.PassAsync(20_000);

            cluster.SetLinks("b", from, InProcessLinkState.Up);
            await cluster.PassAsync(10_000);

            (await cluster.GetAsync('a', key)).ShouldBe("kept");
        });

    [Fact]
    public void A_member_that_missed_a_restart_returns_slots_to_each_peer_it_reaches_again() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            await cluster.SetAsync('b', ChangingCluster.KeyInOrder("bac"), "any");
            await cluster.CutOffAsync('b', "ac");
            await cluster.StopAsync('a');
            cluster.Start("a", "abc");
            await cluster.PassAsync(10_000);

            cluster.SetLinks("b", "a", InProcessLinkState.Up);
            await cluster.PassAsync(5_000);
            (cluster['b'].View.ServedSlots & cluster['a'].View.AssignedSlots).Count.ShouldBe(0);
            cluster.SetLinks("b", "c", InProcessLinkState.Up);
            await cluster.PassAsync(5_000);

            cluster.ShouldBeSettled("abc");
        });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    [Trait("Tier", "integration")]
    public void A_replica_back_from_a_long_partition_resurrects_no_key_after_a_leave(bool missesTheStart) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('a', key, "removed");
            await cluster.CutOffAsync('b', "ac");
            await cluster.On('a').RemoveAsync(key);
            await cluster.PassAsync(TimeSpan.FromMinutes(12).TotalMilliseconds);
            await cluster['a'].LeaveAsync();
            await cluster.StopAsync('a');

            cluster.Start("a", "abc");
            if (missesTheStart) await cluster.PassAsync(10_000);
            cluster.SetLinks("b", "ac", InProcessLinkState.Up);
            await cluster.PassAsync(10_000);

            (await cluster.GetAsync('a', key)).ShouldBeNull();
        });

    [Fact]
    public void A_leaving_replica_still_serves_reads_as_fallback() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('a', key, "kept");
            await cluster['b'].LeaveAsync();

            await cluster.StopAsync('a');

            (await cluster.GetAsync('c', key)).ShouldBe("kept");
        });

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_fallback_node_keeps_its_writes_when_it_gets_the_slots_of_an_absent_member(int replicas) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('a', key, "old");
            await cluster.IsolateAsync('b', "ac");
            await cluster['a'].LeaveAsync();
            await cluster.StopAsync('a');
            await cluster.SetAsync('b', key, "new");

            cluster.SetLinks("b", "c", InProcessLinkState.Up);
            await cluster.PassAsync(20_000);

            (await cluster.GetAsync('c', key)).ShouldBe("new");
        });

    [Fact]
    public void A_replica_restores_an_owner_that_restarts_empty_before_its_crash_is_noticed() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('a', key, "kept");
            await cluster.StopAsync('a');
            cluster.Start("a", "abc", isReady: false);

            await cluster['a'].JoinAsync();
            await cluster.PassAsync(10_000);

            (await cluster.GetAsync('a', key)).ShouldBe("kept");
        });

    [Fact]
    public void A_read_at_a_joining_member_does_not_wait_for_an_unresponsive_member() =>
        ChangingCluster.Run("bcd", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abcd");
            await cluster.SetAsync('b', key, "kept");
            cluster.SetLinks("a", "d", InProcessLinkState.Silent);
            cluster.Transport.BeforeDelivery = async (_, request) =>
                await cluster.PassAsync(request.Operation is PeerOperation.Replicate ? 500 : 0);
            cluster.Start("a", "abcd");
            await cluster.ChangeAsync("abcd");

            Task<string?> read = cluster.GetAsync('c', key);
            await cluster.PassAsync(10);

            read.IsCompleted.ShouldBeTrue();
            (await read).ShouldBe("kept");
        });

    [Fact]
    public void A_replica_keeps_entries_that_arrive_before_it_learns_of_its_role() =>
        ChangingCluster.Run("abcd", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abcd");
            await cluster.SetAsync('a', key, "kept");
            await cluster.StopAsync('b');

            cluster.SetAt('a', "acd");
            await cluster.PassAsync(500);
            await cluster.ChangeAsync("acd");
            await cluster.PassAsync(10_000);

            cluster.StoredAt('c', key).ShouldBe("kept");
        });

    [Fact]
    public void A_leave_waits_until_an_unresponsive_member_receives_a_missed_clear() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("ba");
            await cluster.SetAsync('b', key, "cleared");
            await cluster.CutOffAsync('a', "b");
            await cluster.On('a').ClearAsync(CancellationToken.None);

            Task leave = cluster['a'].LeaveAsync();
            await cluster.PassAsync(5_000);
            leave.IsCompleted.ShouldBeFalse();
            cluster.SetLinks("a", "b", InProcessLinkState.Up);
            await leave;

            (await cluster.GetAsync('b', key)).ShouldBeNull();
        });

    private static GroupOptions Loading(int replicas) => ChangingCluster.Group(replicas).With(group =>
    {
        group.Loader = new ScriptedLoader().LoadAsync;
        group.LoadScheduler = new ImmediateScheduler();
    });
}
