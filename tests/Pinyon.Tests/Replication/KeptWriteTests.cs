using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Replication;

/// <summary>An acknowledged write survives unrelated evictions, other nodes' loads and a replica's errors.</summary>
public sealed class KeptWriteTests
{
    private static readonly CacheKey Key = ChangingCluster.KeyInOrder("abc");

    private static GroupOptions Replicated =>
        ChangingCluster.Group(replicas: 1).With(group => group.Eviction = EvictionPolicyKind.Lru);

    [Fact]
    public void A_replica_that_has_evicted_only_older_entries_accepts_a_write_that_it_missed() =>
        ChangingCluster.Run("abc", Replicated, async cluster =>
        {
            await FillAsync(cluster);
            await WriteOnlyAtOwnerAsync(cluster);

            await ReconnectOwnerAsync(cluster);

            (await cluster.GetAsync('c', Key)).ShouldBe("late");
            await cluster.StopAsync('a');
            (await cluster.GetAsync('c', Key)).ShouldBe("late", "the replica has the write too");
        });

    [Fact]
    public void A_missed_write_does_not_replace_a_newer_value_that_has_been_evicted() =>
        ChangingCluster.Run("abc", Replicated, async cluster =>
        {
            await WriteOnlyAtOwnerAsync(cluster);
            await cluster.SetAsync('b', Key, "newer");
            await FillAsync(cluster);
            cluster.StoredAt('b', Key).ShouldBeNull();

            await ReconnectOwnerAsync(cluster);

            (await cluster.GetAsync('c', Key)).ShouldBeNull();
        });

    [Theory]
    [InlineData('a', 'b', true)]
    [InlineData('b', 'a', true)]
    [InlineData('a', 'b', false)]
    [InlineData('b', 'a', false)]
    public void A_write_outlasts_a_later_load_when_two_clusters_merge(char writer, char loader, bool isInOrigin)
    {
        GroupOptions group = ChangingCluster.Group();
        group.Loader = (_, _, _) => new(isInOrigin ? LoadResult.Found("loaded"u8.ToArray()) : LoadResult.NotFound);
        group.LoadScheduler = new ImmediateScheduler();
        group.NotFoundTimeToLive = TimeSpan.FromHours(1);
        ChangingCluster.Run("", group, async cluster =>
        {
            cluster.Start("a", "a", joins: false);
            cluster.Start("b", "b", joins: false);
            await cluster.SetAsync(writer, Key, "written");
            await cluster.PassAsync(1_000);
            await cluster.On(loader).GetAsync(Key);

            await cluster.ChangeAsync("ab");
            await cluster.PassAsync(15_000);

            (await cluster.GetAsync('a', Key)).ShouldBe("written");
            (await cluster.GetAsync('b', Key)).ShouldBe("written");
        });
    }

    [Theory]
    [InlineData(PeerFailure.Busy)]
    [InlineData(PeerFailure.InvalidMessage)]
    internal void A_write_is_sent_again_before_its_acknowledgement_if_the_replica_fails_to_handle_it(
        PeerFailure failure) => ChangingCluster.Run("abc", Replicated, async cluster =>
        {
            await cluster.SetAsync('a', Key, "old");
            FailReplication(cluster, failure, TimeSpan.FromMilliseconds(50));

            await cluster.SetAsync('a', Key, "new");

            cluster.StoredAt('b', Key).ShouldBe("new");
        });

    [Fact]
    public void A_replica_that_keeps_failing_delays_only_the_first_write_and_catches_up() =>
        ChangingCluster.Run("abc", Replicated, async cluster =>
        {
            FailReplication(cluster, PeerFailure.Busy, TimeSpan.FromSeconds(2));

            for (int i = 0; i < 10; i++) await cluster.SetAsync('a', Key, $"{i}");

            cluster.Time.Elapsed.ShouldBeLessThan(TimeSpan.FromMilliseconds(300));
            await cluster.PassAsync(5_000);
            cluster.StoredAt('b', Key).ShouldBe("9");
        });

    private static void FailReplication(ChangingCluster cluster, PeerFailure failure, TimeSpan duration)
    {
        TimeSpan end = cluster.Time.Elapsed + duration;
        cluster.Transport.BeforeDelivery = (_, request) =>
            request.Operation is PeerOperation.Replicate && cluster.Time.Elapsed < end
                ? throw new PeerException(failure, "The heap is full.")
                : default;
    }

    /// <summary>Makes b evict, by writing twice as much to it as it can store.</summary>
    private static async Task FillAsync(ChangingCluster cluster)
    {
        var value = new CacheValue(new byte[20_000]);
        int count = (int)(2 * cluster.MemoryBytes / value.Bytes.Length);
        foreach (CacheKey key in ChangingCluster.KeysOf(("abc", 'b')).Take(count))
        {
            await cluster.On('b').SetAsync(key, value);
        }

        cluster.On('b').Statistics.Store.Evicted.ShouldBeGreaterThan(0);
    }

    private static async Task WriteOnlyAtOwnerAsync(ChangingCluster cluster)
    {
        await cluster.PassAsync(5_000); // Lets the members learn that their replicas are complete.
        cluster.SetLinks("a", "bc", InProcessLinkState.Silent);
        await cluster.SetAsync('a', Key, "late");
        await cluster.CutOffAsync('a', "bc");
        await cluster.PassAsync(2_000);
    }

    private static Task ReconnectOwnerAsync(ChangingCluster cluster)
    {
        cluster.SetLinks("a", "bc", InProcessLinkState.Up);
        return cluster.PassAsync(20_000);
    }
}
