using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Loading;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Interleavings;

/// <summary>Tests further joins, leaves and failures during a slot migration.</summary>
public sealed class MovingSlotsTests
{
    private readonly ScriptedLoader _loader = new();

    private GroupOptions Loading => ChangingCluster.Group().With(group =>
    {
        group.Loader = _loader.LoadAsync;
        group.LoadScheduler = new ImmediateScheduler();
    });

    [Fact]
    public void A_second_join_during_the_first_migration_loses_nothing() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            CacheKey twice = ChangingCluster.KeyOf(("abc", 'a'), ("abcd", 'd'), ("abcde", 'e'));
            CacheKey once = ChangingCluster.KeyOf(("abc", 'b'), ("abcd", 'd'), ("abcde", 'd'));
            await cluster.SetAsync('c', twice, "old");
            await cluster.SetAsync('c', once, "old");
            var arrives = new TaskCompletionSource();
            cluster.Transport.BeforeDelivery = (_, request) => new ValueTask(
                request.Operation is PeerOperation.Replicate ? arrives.Task : Task.CompletedTask);
            cluster.Start("d", "abcd");
            cluster.Set("abcd");
            await cluster.PassAsync(100);

            cluster.Start("e", "abcde");
            cluster.Set("abcde");
            await cluster.PassAsync(100);
            cluster['a'].View.IsServing(twice.Slot).ShouldBeTrue("its entries are still on their way to d");
            await cluster.SetAsync('e', twice, "new");
            arrives.SetResult();
            await cluster.PassAsync(5000);

            foreach (char name in "abcde")
            {
                (await cluster.GetAsync(name, twice)).ShouldBe("new");
                (await cluster.GetAsync(name, once)).ShouldBe("old");
            }

            cluster.ShouldBeSettled("abcde");
        });

    [Fact]
    public void A_leave_during_a_load_answers_the_caller_and_keeps_concurrent_writes() =>
        ChangingCluster.Run("abc", Loading, async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("abc", 'a'), ("bc", 'b'));
            _loader.Hold();
            Task<CacheEntry?> load = cluster.On('c').GetAsync(key).AsTask();
            while (_loader.Calls.Count == 0) await cluster.PassAsync(1);

            Task leave = cluster['a'].LeaveAsync();
            await cluster.PassAsync(100);
            cluster['b'].View.IsServing(key.Slot).ShouldBeTrue("the load does not hold the slot up");
            await cluster.SetAsync('c', key, "written");
            _loader.Release(ScriptedLoader.Text("loaded"));

            ScriptedLoader.TextOf(await load).ShouldBe("loaded");
            await leave;
            await cluster.StopAsync('a');
            await cluster.ChangeAsync("bc");
            (await cluster.GetAsync('b', key)).ShouldBe("written");
            (await cluster.GetAsync('c', key)).ShouldBe("written");
        });

    [Fact]
    public void A_new_owner_that_crashes_and_restarts_recovers_from_its_replica() =>
        ChangingCluster.Run("bc", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("abc", 'a'), ("bc", 'b'));
            await cluster.SetAsync('c', key, "old");
            cluster.Start("a", "abc");
            cluster.Set("abc");
            while (!cluster['a'].View.IsServing(key.Slot)) await cluster.PassAsync(1);
            await cluster.SetAsync('c', key, "new");

            await cluster.StopAsync('a');
            cluster.Start("a", "abc");
            await cluster.PassAsync(1000);

            foreach (char name in "abc") (await cluster.GetAsync(name, key)).ShouldBe("new");
        });

    [Fact]
    public void A_repeated_slot_request_from_a_joining_node_does_not_undo_the_migration() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("abc", 'a'), ("abd", 'd'));
            await cluster.SetAsync('b', key, "old");
            await cluster.StopAsync('c'); // no member has the slots of c, so the next node requests them twice
            var asksAgain = new TaskCompletionSource();
            int asked = 0;
            cluster.Transport.BeforeDelivery = (member, request) => new ValueTask(
                request.Operation is PeerOperation.ExchangeSlotStatus && member.Name == "a" && ++asked > 1
                    ? asksAgain.Task
                    : Task.CompletedTask);

            cluster.Start("d", "abd");
            while (asked < 2) await cluster.PassAsync(1);
            cluster.Set("abd");
            while (!cluster['d'].View.IsServing(key.Slot)) await cluster.PassAsync(1);
            await cluster.SetAsync('d', key, "new");
            asksAgain.SetResult();

            for (int i = 0; i < 100; i++)
            {
                cluster['a'].View.IsServing(key.Slot).ShouldBeFalse();
                foreach (char name in "abd") (await cluster.GetAsync(name, key)).ShouldBe("new");
                await cluster.PassAsync(i);
            }
        });

    [Fact]
    public void A_node_that_leaves_right_after_joining_migrates_its_entries_back() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("ab", 'a'), ("abc", 'c'));
            await cluster.SetAsync('b', key, "old");
            cluster.Start("c", "abc");
            cluster.Set("abc");
            while (!cluster['c'].View.IsServing(key.Slot)) await cluster.PassAsync(1);

            // The last migration request arrives after a has forgotten its entries of the slot.
            var isForgotten = new TaskCompletionSource();
            cluster.Transport.BeforeDelivery = (_, request) => new ValueTask(
                ChangingCluster.IsTransfer(request)
                    ? isForgotten.Task
                    : Task.CompletedTask);
            Task leaves = cluster['c'].LeaveAsync();
            await cluster.PassAsync(cluster['a'].Views.OldViewTimeout.TotalMilliseconds + 100);
            isForgotten.SetResult();
            await leaves;

            foreach (char name in "abc") (await cluster.GetAsync(name, key)).ShouldBe("old");
            await cluster.StopAsync('c');
            await cluster.ChangeAsync("ab");
            foreach (char name in "ab") (await cluster.GetAsync(name, key)).ShouldBe("old");
        });

    [Fact]
    public void Migrated_entries_survive_when_the_replica_stops_while_the_owner_leaves() =>
        ChangingCluster.Run("abcd", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("abcd", 'c'), ("abd", 'd'), ("ab", 'a'));
            await cluster.SetAsync('b', key, "value");
            await cluster['d'].LeaveAsync();
            var isReplica = new TaskCompletionSource();
            cluster.Transport.BeforeDelivery = (_, request) => new ValueTask(
                ChangingCluster.IsTransfer(request)
                    ? isReplica.Task
                    : Task.CompletedTask);

            Task leaves = cluster['c'].LeaveAsync();
            await cluster.PassAsync(200);   // a has the entry, and not the slot
            await cluster.StopAsync('d');
            cluster.Set("abc");
            await cluster.PassAsync(200);
            isReplica.SetResult();
            await leaves;

            foreach (char name in "abc") (await cluster.GetAsync(name, key)).ShouldBe("value");
        });

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_restarted_owner_receives_the_writes_and_removals_of_its_fallback(int replicas) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas), async cluster =>
        {
            CacheKey[] keys = [.. ChangingCluster.KeysOf(("abc", 'a'), ("bc", 'b')).Take(2)];
            foreach (CacheKey key in keys) await cluster.SetAsync('c', key, "old");

            await cluster.StopAsync('a');
            await cluster.SetAsync('c', keys[0], "new");
            await cluster.On('b').RemoveAsync(keys[1]);
            cluster.Start("a", "abc");

            for (int i = 0; i < 20; i++)
            {
                foreach (char name in "abc")
                {
                    (await cluster.GetAsync(name, keys[0])).ShouldBe("new");
                    (await cluster.GetAsync(name, keys[1])).ShouldBeNull();
                }

                await cluster.PassAsync(200);
            }

            cluster.ShouldBeSettled("abc");
        });
}
