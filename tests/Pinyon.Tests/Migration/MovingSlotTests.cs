using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Migration;

/// <summary>
/// Tests writes, entries and near-cache entries of a slot whose owner changes. Nothing may be stale afterwards.
/// </summary>
public sealed class MovingSlotTests
{
    private static readonly GroupOptions Hot = ChangingCluster.Group(hotReads: 0);
    private static readonly GroupOptions Replicated = ChangingCluster.Group(replicas: 1);

    /// <summary>A key that is owned by a in the cluster abc, and by d in abcd.</summary>
    private static readonly CacheKey Key = ChangingCluster.KeyOf(("abc", 'a'), ("abcd", 'd'));

    [Fact]
    public void A_write_that_waits_while_its_slot_migrates_ends_up_only_at_the_new_owner() =>
        ChangingCluster.Run("abc", Hot, async cluster =>
        {
            cluster.Start("d", "abcd");
            await cluster.SetAsync('a', Key, "old");
            await cluster.GetAsync('b', Key);
            await cluster.GetAsync('b', Key);
            cluster.Transport.SetLink(TestCluster.MemberNamed("b"), InProcessLinkState.Refused);
            Task write = cluster.SetAsync('a', Key, "new");
            cluster.Set("abcd");
            await cluster.PassAsync(500);

            (write.IsCompleted, cluster['d'].View.IsServing(Key.Slot)).ShouldBe((false, false));
            await write;

            cluster.StoredAt('d', Key).ShouldBe("new");
            await cluster.PassAsync(5000);
            cluster.StoredAt('a', Key).ShouldBeNull();
        });

    [Fact]
    public void A_slot_migrates_only_after_its_write_in_flight_completes() =>
        ChangingCluster.Run("abc", Replicated, async cluster =>
        {
            cluster.Start("d", "abcd");
            var replicated = new TaskCompletionSource();
            cluster.Transport.BeforeReply = (to, request) => new ValueTask(
                request.Operation is PeerOperation.Replicate && to.Name != "d" ? replicated.Task : Task.CompletedTask);
            Task write = cluster.SetAsync('a', Key, "old");
            cluster.StoredAt('a', Key).ShouldBe("old", "applied");
            cluster.Set("abcd");
            await cluster.PassAsync(500);

            (write.IsCompleted, cluster['d'].View.IsServing(Key.Slot)).ShouldBe((false, false));
            replicated.SetResult();
            await write;
            await cluster.PassAsync(500);

            cluster['d'].View.IsServing(Key.Slot).ShouldBeTrue();
        });

    [Fact]
    public void A_fallback_write_survives_when_the_lost_owner_is_removed_from_the_cluster() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("abc", 'a'), ("bc", 'b'));
            cluster.Transport.SetLink(TestCluster.MemberNamed("a"), InProcessLinkState.Refused);
            await cluster.SetAsync('c', key, "new");

            await cluster.ChangeAsync("bc");

            (await cluster.GetAsync('c', key)).ShouldBe("new");
        });

    [Fact]
    public void Replicated_entries_survive_when_their_owner_leaves() =>
        ChangingCluster.Run("abc", Replicated, async cluster =>
    {
        cluster.Start("d", "abcd");
        await cluster.ChangeAsync("abcd");
        await cluster.SetAsync('b', Key, "kept");

        await cluster.ChangeAsync("abc");

        (await cluster.GetAsync('b', Key)).ShouldBe("kept");
    });

    [Fact]
    public void Near_cache_entries_expire_within_a_lease_after_a_slot_moves_away_and_back() =>
        ChangingCluster.Run("abc", Hot, async cluster =>
        {
            cluster.Start("d", "abcd");
            await cluster.SetAsync('a', Key, "old");
            await cluster.GetAsync('b', Key);
            await cluster.GetAsync('b', Key);
            await cluster.ChangeAsync("abcd");
            await cluster.SetAsync('c', Key, "new");
            await cluster.ChangeAsync("abc");
            string?[] seen = new string?[30];

            for (int i = 0; i < seen.Length; i++)
            {
                seen[i] = await cluster.GetAsync('b', Key);
                await cluster.PassAsync(100);
            }

            seen[10..].ShouldAllBe(value => value == "new", "a second after the change");
        });

    [Fact]
    public void The_new_owner_grants_and_invalidates_near_cache_entries_after_migration() =>
        ChangingCluster.Run("abc", Hot, async cluster =>
        {
            cluster.Start("d", "abcd");
            await cluster.ChangeAsync("abcd");
            await cluster.PassAsync(1000);
            await cluster.SetAsync('a', Key, "one");
            await cluster.GetAsync('b', Key);
            await cluster.GetAsync('b', Key);
            int calls = cluster.Transport.GetRequestCount(TestCluster.MemberNamed("d"), PeerOperation.Get);
            (await cluster.GetAsync('b', Key)).ShouldBe("one");
            cluster.Transport.GetRequestCount(TestCluster.MemberNamed("d"), PeerOperation.Get)
                .ShouldBe(calls, "served from the near cache");

            await cluster.SetAsync('c', Key, "two");

            (await cluster.GetAsync('b', Key)).ShouldBe("two");
            cluster.Transport.GetRequestCount(TestCluster.MemberNamed("b"), PeerOperation.Invalidate).ShouldBe(1);
        });

    [Fact]
    public void A_write_waits_for_the_read_lease_of_a_departed_member() =>
        ChangingCluster.Run("abcd", Hot, async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("abcd", 'a'), ("abc", 'a'));
            await cluster.SetAsync('a', key, "old");
            await cluster.GetAsync('d', key);
            await cluster.GetAsync('d', key);
            foreach (char node in "abc") cluster.SetAt(node, "abc");
            await cluster.PassAsync(1);

            await cluster.SetAsync('b', key, "new");

            (await cluster.GetAsync('d', key)).ShouldBe("new", "d believes still that it is a member");
            cluster['a'].Statistics.LeaseWaits.ShouldBe(1);
        });
}
