using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Migration;

/// <summary>Tests replicas that miss a write, or receive it late, while the slot's owner changes.</summary>
public sealed class MovingReplicaTests
{
    private static readonly GroupOptions Replicated = ChangingCluster.Group(replicas: 1);

    /// <summary>A key that is owned by a and replicated to b in the cluster abc, and owned by b in bc.</summary>
    private static readonly CacheKey Key = ChangingCluster.KeyOf(("abc", 'a'), ("bc", 'b'));

    private static readonly Member A = TestCluster.MemberNamed("a");
    private static readonly Member B = TestCluster.MemberNamed("b");
    private static readonly Member C = TestCluster.MemberNamed("c");

    [Fact]
    public void Late_replication_from_a_former_owner_does_not_overwrite_a_newer_write() =>
        RunWithAHeldReplicate(async (cluster, release) =>
        {
            await cluster.SetAsync('c', Key, "new");

            release();
            await cluster.PassAsync(5000);

            (await cluster.GetAsync('c', Key)).ShouldBe("new");
            cluster.StoredAt('b', Key).ShouldBe("new");
        });

    [Fact]
    public void Late_replication_is_stored_if_its_sender_owns_the_slot_again() =>
        RunWithAHeldReplicate(async (cluster, release) =>
        {
            await cluster.ChangeAsync("abc");

            release();
            await cluster.PassAsync(5000);

            cluster.StoredAt('b', Key).ShouldBe("old");
            cluster.StoredAt('a', Key).ShouldBe("old");
        });

    [Fact]
    public void A_replica_receives_a_missed_write_once_it_is_reachable_again() => RunWithAMissedWrite(async cluster =>
    {
        cluster.StoredAt('b', Key).ShouldBe("one");

        await ReachAgainAsync(cluster);

        cluster.StoredAt('b', Key).ShouldBe("two");
    });

    [Fact]
    public void A_replica_promoted_to_owner_receives_a_missed_write_once_reachable() =>
        RunWithAMissedWrite(async cluster =>
        {
            await cluster.ChangeAsync("bc");
            await cluster.PassAsync(5000);
            (await cluster.GetAsync('c', Key)).ShouldBe("one", "a cannot send b the missed write");

            await ReachAgainAsync(cluster);

            (await cluster.GetAsync('c', Key)).ShouldBe("two");
        });

    [Fact]
    public void A_replica_promoted_to_owner_keeps_its_own_write_over_a_missed_write() =>
        RunWithAMissedWrite(async cluster =>
        {
            await cluster.ChangeAsync("bc");
            await cluster.SetAsync('c', Key, "three");

            await ReachAgainAsync(cluster);

            (await cluster.GetAsync('c', Key)).ShouldBe("three");
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_promoted_replica_that_missed_a_removal_and_a_reload_gets_the_loaded_value(bool isClear) =>
        RunWithAMissedWrite(
            async cluster =>
            {
                if (isClear) await cluster.On('a').ClearAsync();
                else await cluster.On('a').RemoveAsync(Key);
                ChangingCluster.TextOf(await cluster.On('a').GetAsync(Key)).ShouldBe("loaded");
                await cluster.PassAsync(5000);
                await cluster.ChangeAsync("bc");

                await ReachAgainAsync(cluster);

                (await cluster.GetAsync('c', Key)).ShouldBe("loaded");
            },
            Replicated.With(group =>
            {
                group.Loader = (_, _, _) => ValueTask.FromResult(LoadResult.Found("loaded"u8.ToArray()));
                group.LoadScheduler = new ImmediateScheduler();
            }));

    [Fact]
    public void A_new_owner_forwards_a_missed_write_to_its_replica() => RunWithAMissedWrite(
        async cluster =>
        {
            cluster.Transport.SetLink(A, C, InProcessLinkState.Silent);
            await cluster.SetAsync('a', Key, "three");
            await cluster.ChangeAsync("bc");
            await ReachAgainAsync(cluster);

            cluster.StoredAt('c', Key).ShouldBe("three", "a sent the write to b, and b to c");
        },
        ChangingCluster.Group(replicas: 2));

    [Fact]
    public void A_write_at_an_owner_with_an_outdated_view_reaches_the_next_owner() =>
        ChangingCluster.Run("abc", Replicated, async cluster =>
        {
            cluster.SetAt('b', "bc");
            cluster.SetAt('c', "bc");
            await cluster.PassAsync(1);
            await cluster.SetAsync('a', Key, "kept");

            cluster.SetAt('a', "bc");
            await cluster.PassAsync(1000);

            cluster.On('a').Statistics.Replicas.Skipped.ShouldBe(0);
            (await cluster.GetAsync('c', Key)).ShouldBe("kept");
        });

    [Fact]
    public void A_write_at_a_new_owner_reaches_a_replica_that_sees_the_join_late() =>
        ChangingCluster.Run("abc", Replicated, async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("abc", 'a'), ("abcd", 'd'));
            cluster.Start("d", "abcd");
            Task write = cluster.SetAsync('d', key, "kept");
            await cluster.PassAsync(50);
            foreach (char node in "abc") cluster.SetAt(node, "abcd");
            await write;

            await cluster.ChangeAsync("abc");

            (await cluster.GetAsync('b', key)).ShouldBe("kept");
        });

    /// <summary>Runs a test in which b still has the value "one" and has missed the later writes of a.</summary>
    private static void RunWithAMissedWrite(Func<ChangingCluster, Task> test, GroupOptions? group = null) =>
        ChangingCluster.Run("abc", group ?? Replicated, async cluster =>
        {
            await cluster.SetAsync('c', Key, "one");
            cluster.Transport.SetLink(A, B, InProcessLinkState.Silent);
            await cluster.SetAsync('c', Key, "two");
            await test(cluster);
        });

    /// <summary>Lets b receive the writes that it missed.</summary>
    private static Task ReachAgainAsync(ChangingCluster cluster)
    {
        cluster.Transport.SetLink(A, B, InProcessLinkState.Up);
        return cluster.PassAsync(5000);
    }

    /// <summary>
    /// Runs a test in which b owns the slot while an earlier replication request from a is still in flight. The clock
    /// of a is ahead.
    /// </summary>
    private static void RunWithAHeldReplicate(Func<ChangingCluster, Action, Task> test) => ChangingCluster.Run(
        "abc",
        Replicated,
        async cluster =>
        {
            var gate = new TaskCompletionSource();
            cluster.Transport.BeforeDelivery = (to, request) => new ValueTask(
                request.Operation is PeerOperation.Replicate && to == B ? gate.Task : Task.CompletedTask);
            await cluster.SetAsync('a', Key, "old");
            await cluster.ChangeAsync("bc");
            await test(cluster, gate.SetResult);
        },
        ahead: name => name == "a" ? TimeSpan.FromSeconds(30) : TimeSpan.Zero);
}
