using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;

namespace Pinyon.Tests.Migration;

/// <summary>A replica that a new member replaces retains its entries until the new member has them.</summary>
public sealed class SpareReplicaTests
{
    [Theory]
    [InlineData('b', "ac")]
    [InlineData('c', "ac")]
    [InlineData('b', "abc")]
    [InlineData('c', "abc")]
    public void Nothing_is_lost_if_the_owner_is_killed_before_a_new_member_has_its_entries(
        char nextOwner, string members) =>
        Run(nextOwner, async (cluster, key) =>
        {
            await cluster.StopAsync('b');
            cluster.Transport.BeforeDelivery = null;
            await cluster.PassAsync(2_000);

            if (members.Contains('b')) cluster.Start("b", members);
            await cluster.ChangeAsync(members);
            await cluster.PassAsync(10_000);

            foreach (char name in members) (await cluster.GetAsync(name, key)).ShouldBe("kept");
            cluster.ShouldBeSettled(members);
        });

    [Theory]
    [InlineData('b')]
    [InlineData('c')]
    public void A_spare_replica_drops_its_entries_once_the_new_member_has_them(char nextOwner) =>
        Run(nextOwner, async (cluster, key) =>
        {
            cluster.StoredAt('a', key).ShouldBe("kept");

            cluster.Transport.BeforeDelivery = null;
            await cluster.PassAsync(10_000);

            "abc".Select(name => cluster.StoredAt(name, key)).ShouldBe([null, "kept", "kept"]);
        });

    [Theory]
    [InlineData('b', true)]
    [InlineData('c', true)]
    [InlineData('b', false)]
    [InlineData('c', false)]
    public void Nothing_is_lost_when_the_owner_crashes_and_restarts_unnoticed(char nextOwner, bool isListedAgain) =>
        Run(nextOwner, async (cluster, key) =>
        {
            await cluster.StopAsync('b');
            cluster.Transport.BeforeDelivery = null;
            if (isListedAgain) cluster.RenewRunId('b');
            cluster.Start("b", "abc");
            cluster.Set("abc");
            await cluster.PassAsync(10_000);

            (await cluster.GetAsync('a', key)).ShouldBe("kept");
        });

    [Fact]
    public void Nothing_is_lost_if_a_dead_owner_is_removed_before_the_spare_has_migrated() =>
        Run('b', async (cluster, key) =>
        {
            await cluster.StopAsync('b');
            await cluster.PassAsync(2_000);
            await cluster.ChangeAsync("ac");

            cluster.Transport.BeforeDelivery = null;
            await cluster.PassAsync(10_000);

            (await cluster.GetAsync('a', key)).ShouldBe("kept");
        });

    [Fact]
    public void A_spare_partitioned_from_the_owner_serves_the_slot_until_they_reconnect() =>
        Run('b', async (cluster, key) =>
        {
            cluster.SetLinks("a", "b", InProcessLinkState.Refused);
            await cluster.PassAsync(21_000);
            cluster['a'].View.IsServing(key.Slot).ShouldBeTrue();
            (await cluster.GetAsync('a', key)).ShouldBe("kept");
            await cluster.SetAsync('a', key, "newer");

            cluster.SetLinks("a", "b", InProcessLinkState.Up);
            await cluster.PassAsync(5_000);

            cluster['a'].View.IsServing(key.Slot).ShouldBeFalse();
            (await cluster.GetAsync('b', key)).ShouldBe("newer");
        });

    [Fact]
    public void A_spare_keeps_receiving_writes_while_the_new_member_receives_no_entries() =>
        Run('b', async (cluster, key) =>
        {
            await cluster.PassAsync(300_000);

            await cluster.SetAsync('b', key, "newer");

            cluster.StoredAt('a', key).ShouldBe("newer");
        });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void An_entry_whose_replacement_expired_does_not_reappear_when_the_slot_returns(bool ownerLeaves) =>
        Run('b', async (cluster, key) =>
        {
            await cluster.On('b').SetAsync(key, new CacheValue(new byte[1]) { TimeToLive = TimeSpan.FromSeconds(1) });
            await cluster.PassAsync(2_000);

            if (ownerLeaves) await Task.WhenAll(cluster.StopAsync('c'), cluster['b'].LeaveAsync());
            await cluster.ChangeAsync("a");
            await cluster.PassAsync(20_000);

            (await cluster.GetAsync('a', key)).ShouldBeNull();
        });

    /// <summary>
    /// Runs a test in which b and a store the key. Then c joins, precedes a in the preference list, and receives no
    /// entries.
    /// </summary>
    private static void Run(char nextOwner, Func<ChangingCluster, CacheKey, Task> test) =>
        ChangingCluster.Run("a", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("ab", 'b'), ("abc", nextOwner), ("ac", 'c'));
            cluster.Start("b", "ab");
            await cluster.ChangeAsync("ab");
            await cluster.PassAsync(10_000);
            await cluster.SetAsync('b', key, "kept");
            cluster.Transport.BeforeDelivery = (to, request) =>
                to.Name == "c" && request.Operation is PeerOperation.Replicate
                    ? throw new PeerException(PeerFailure.TimedOut, "c did not answer in time")
                    : default;
            cluster.Start("c", "abc");
            await cluster.ChangeAsync("abc");
            await cluster.PassAsync(10_000);
            await test(cluster, key);
        });
}
