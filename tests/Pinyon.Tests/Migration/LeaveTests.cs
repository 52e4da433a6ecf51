using Pinyon.Testing.InProcess;
using Pinyon.TestKit;

namespace Pinyon.Tests.Migration;

/// <summary>
/// A leave does not complete while the node has, or may still receive, entries that no other member has.
/// </summary>
public sealed class LeaveTests
{
    [Fact]
    public void A_node_that_leaves_while_importing_from_a_silent_owner_migrates_its_replicas() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('a', key, "kept");
            cluster.SetLinks("a", "bc", InProcessLinkState.Silent);
            await cluster.ChangeAsync("bc");

            await cluster['b'].LeaveAsync();
            await cluster.StopAsync('b');
            await cluster.ChangeAsync("c");
            await cluster.PassAsync(10_000);

            (await cluster.GetAsync('c', key)).ShouldBe("kept");
        });

    [Fact]
    public void An_empty_leaving_node_waits_to_hand_its_slots_to_a_briefly_unreachable_peer() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            await cluster.CutOffAsync('a', "b");
            cluster.SetLinks("a", "b", InProcessLinkState.Up);

            await cluster['a'].LeaveAsync();

            cluster['a'].View.ServedSlots.Count.ShouldBe(0, "it would accept writes until it ends");
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_write_to_an_empty_leaving_node_is_not_lost_while_its_peer_is_frozen(bool hasNewRunId) =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("ab");
            await cluster['a'].PingAsync("b");
            if (hasNewRunId) cluster.RenewRunId('b');
            cluster.Set("ab");
            await cluster.PassAsync(10);
            await cluster.CutOffAsync('a', "b");
            Task leave = cluster['a'].LeaveAsync();
            await cluster.PassAsync(3_000);

            await cluster.SetAsync('a', key, "late");
            cluster.SetLinks("a", "b", InProcessLinkState.Up);
            await leave;
            await cluster.StopAsync('a');

            (await cluster.GetAsync('b', key)).ShouldBe("late");
        });

    [Fact]
    public void An_empty_leaving_node_waits_only_a_second_for_a_peer_that_never_answered() =>
        ChangingCluster.Run("", ChangingCluster.Group(), async cluster =>
        {
            cluster.Start("b", "ab", isReady: false);
            cluster.SetLinks("a", "b", InProcessLinkState.Silent);
            cluster.Start("a", "ab");
            await cluster['a'].JoinAsync();

            Task leave = cluster['a'].LeaveAsync();
            await cluster.PassAsync(1_100);

            leave.IsCompletedSuccessfully.ShouldBeTrue();
        });
}
