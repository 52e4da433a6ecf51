using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;

namespace Pinyon.Tests.Migration;

/// <summary>
/// Entries are migrated and handed off even after the tombstone queue or a hint queue has overflowed.
/// </summary>
public sealed class OverflowTests
{
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_join_and_a_leave_lose_nothing_after_early_tombstone_eviction(int replicas) =>
        ChangingCluster.Run("a", ChangingCluster.Group(replicas), async cluster =>
        {
            CacheKey[] keys = [.. Enumerable.Range(0, 1000).Select(i => new CacheKey($"key-{i}"))];
            foreach (CacheKey key in keys) await cluster.SetAsync('a', key, "old");
            await FloodAsync(cluster, 'a');
            cluster.Start("b", "ab");
            await cluster.ChangeAsync("ab");
            await cluster.PassAsync(10_000);

            await cluster['b'].LeaveAsync(CancellationToken.None);
            await cluster.StopAsync('b');
            await cluster.ChangeAsync("a");

            foreach (CacheKey key in keys) (await cluster.GetAsync('a', key)).ShouldBe("old", $"{key}");
        });

    [Fact]
    public void A_fallback_write_below_the_tombstone_watermark_still_replaces_an_older_entry() =>
        RunCut(async (cluster, key) =>
        {
            await cluster.SetAsync('a', key, "instead");
            await cluster.PassAsync(10);
            await FloodAsync(cluster, 'b', key);

            await HealAsync(cluster);

            (await cluster.GetAsync('b', key)).ShouldBe("instead");
        });

    [Fact]
    public void A_removed_fallback_write_stays_removed_after_the_owner_evicts_the_tombstone() =>
        RunCut(async (cluster, key) =>
        {
            await OverflowHintQueueAsync(cluster, key);
            await cluster.SetAsync('a', key, "instead");
            await cluster.PassAsync(10);
            await cluster.On('b').RemoveAsync(key);
            await FloodAsync(cluster, 'b', key);

            await HealAsync(cluster);

            (await cluster.GetAsync('b', key)).ShouldBeNull();
        });

    [Theory]
    [InlineData("instead")]
    [InlineData(null)]
    public void Fallback_writes_reach_the_owner_after_the_hint_queue_overflows(string? value) =>
        RunCut(async (cluster, key) =>
        {
            await OverflowHintQueueAsync(cluster, key);
            if (value is null) await cluster.On('a').RemoveAsync(key);
            else await cluster.SetAsync('a', key, value);
            await cluster.PassAsync(10_000);

            await HealAsync(cluster);

            (await cluster.GetAsync('b', key)).ShouldBe(value);
            cluster['a'].Statistics.Migration.Entries.ShouldBePositive("only a scan is counted");
        });

    [Fact]
    public void Writes_that_overflow_the_hint_queue_of_a_removed_owner_reach_the_next_owner() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(hashTags: true), async cluster =>
        {
            CacheKey key = $"{{{ChangingCluster.KeyInOrder("bca")}}} and all that begin so share a slot";
            await cluster.IsolateAsync('a', "bc");
            await OverflowHintQueueAsync(cluster, key);
            await cluster.SetAsync('a', key, "instead");
            cluster.SetLinks("a", "c", InProcessLinkState.Up);
            await cluster.PassAsync(5_000);

            await cluster.StopAsync('b');
            await cluster.ChangeAsync("ac");
            await cluster.PassAsync(20_000);

            (await cluster.GetAsync('c', key)).ShouldBe("instead");
        });

    [Fact]
    public void A_fallback_load_after_a_hint_overflow_does_not_remove_the_value_of_the_owner()
    {
        var brief = TimeSpan.FromSeconds(30);
        GroupOptions group = ChangingCluster.Group(hashTags: true).With(group =>
        {
            group.Loader = (_, _, _) => new(LoadResult.Found("loaded"u8.ToArray()) with { TimeToLive = brief });
            group.LoadScheduler = new ImmediateScheduler();
        });
        RunCut(group: group, test: async (cluster, key) =>
        {
            await OverflowHintQueueAsync(cluster, key);
            await cluster.On('a').GetAsync(key);
            cluster.Transport.BeforeDelivery = (_, request) =>
                request.Items.Any(item => item.Key == key) ? Refuse(request) : default;
            await HealAsync(cluster);
            await cluster.PassAsync(20_000); // the loaded entry expires while it is in flight

            cluster.Transport.BeforeDelivery = null;
            await cluster.PassAsync(20_000);

            cluster.StoredAt('b', key).ShouldBe("old");
        });
    }

    [Fact]
    [Trait("Tier", "integration")]
    public void A_hint_queue_overflow_does_not_resurrect_a_stale_replica_entry() =>
        RunCut(replicas: 1, test: async (cluster, key) =>
    {
        await cluster.On('b').RemoveAsync(key);
        await cluster.PassAsync(11 * 60_000);
        await OverflowHintQueueAsync(cluster, key);

        cluster.Transport.BeforeDelivery = (to, request) => to.Name is "a" ? Refuse(request) : default;
        await HealAsync(cluster);

        cluster['a'].View.States.Draining.IsEmpty.ShouldBeTrue();
        cluster.StoredAt('b', key).ShouldBeNull();
    });

    [Fact]
    public void A_reachable_replica_that_misses_too_many_writes_is_fully_resynced() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(replicas: 1, hashTags: true), async cluster =>
        {
            CacheKey key = KeyOfB();
            foreach (char name in "ab") await cluster[name].JoinAsync();
            await cluster.PassAsync(10_000);
            cluster.Transport.BeforeDelivery = (_, request) => Refuse(request);
            await OverflowHintQueueAsync(cluster, key);
            await cluster.SetAsync('b', key, "last");

            cluster.Transport.BeforeDelivery = null;
            await cluster.PassAsync(20_000);

            cluster.StoredAt('a', key).ShouldBe("last");
        });

    private static ValueTask Refuse(PeerRequest request) => request.Operation is PeerOperation.Replicate
        ? throw new PeerException(PeerFailure.Busy, "The member is out of space.")
        : default;

    private static CacheKey KeyOfB() => $"{{{ChangingCluster.KeyOf(("ab", 'b'))}}} and all that begin so share a slot";

    /// <summary>
    /// Removes more keys than the node can store tombstones for. If <paramref name="beside"/> is given, all keys are in
    /// its slot.
    /// </summary>
    private static async Task FloodAsync(ChangingCluster cluster, char name, CacheKey? beside = null)
    {
        for (int i = 0; i < 20_000; i++) await cluster.On(name).RemoveAsync($"{beside}gone-{i}");
        cluster.On(name).Statistics.Store.TombstonesDroppedEarly.ShouldBePositive();
    }

    /// <summary>Fills the hint queue with ever shorter keys until no more fit.</summary>
    private static async Task OverflowHintQueueAsync(ChangingCluster cluster, CacheKey beside)
    {
        foreach (int length in (int[])[60_000, 1000, 0])
        {
            for (int i = 0; i < 150; i++) await cluster.SetAsync('a', $"{beside}{i}".PadRight(length), "");
        }
    }

    private static Task HealAsync(ChangingCluster cluster)
    {
        cluster.SetLinks("a", "b", InProcessLinkState.Up);
        return cluster.PassAsync(20_000);
    }

    private static void RunCut(
        Func<ChangingCluster, CacheKey, Task> test, int replicas = 0, GroupOptions? group = null) =>
        ChangingCluster.Run("ab", group ?? ChangingCluster.Group(replicas, hashTags: true), async cluster =>
        {
            CacheKey key = KeyOfB();
            await cluster.SetAsync('a', key, "old");
            cluster.SetLinks("a", "b", InProcessLinkState.Silent);
            await cluster['a'].PingAsync("b", CancellationToken.None);
            await test(cluster, key);
        });
}
