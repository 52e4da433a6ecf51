using System.Text;
using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Operations;
using Pinyon.Tests.Replication;

namespace Pinyon.Tests.Cluster;

/// <summary>
/// A member that was cut off during a clear receives the watermarks when a connection opens, before it serves a
/// request.
/// </summary>
public sealed class MissedClearTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false, 0)]
    [InlineData(false, 1)]
    [InlineData(true, 0)]
    [InlineData(true, 1)]
    public async Task An_owner_that_is_partitioned_during_a_clear_serves_no_cleared_entries(bool isTag, int replicas)
    {
        await using ReplicaCluster cluster = With(replicas);
        cluster.Run(async () =>
        {
            await SetAsync(cluster, cluster.Owner, "old");
            await MissAsync(cluster, cluster.Owner, cluster.Other, isTag);

            (await cluster.GetAsync(cluster.Other)).ShouldBeNull();
            (await cluster.GetAsync(cluster.Owner)).ShouldBeNull();
        });
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_replica_that_missed_a_clear_serves_no_cleared_entries_as_fallback(bool isTag)
    {
        await using ReplicaCluster cluster = With(replicas: 1);
        cluster.Run(async () =>
        {
            await SetAsync(cluster, cluster.Owner, "old");
            await MissAsync(cluster, cluster.Replica, cluster.Other, isTag);

            cluster.Set(cluster.Owner, InProcessLinkState.Refused);

            (await cluster.GetAsync(cluster.Other)).ShouldBeNull();
            (await cluster.TextAtAsync(cluster.Replica)).ShouldBeNull();
        });
    }

    [Fact]
    public async Task An_owner_learns_of_a_missed_clear_when_it_first_contacts_a_peer()
    {
        await using ReplicaCluster cluster = With(replicas: 0);
        cluster.Run(async () =>
        {
            await SetAsync(cluster, cluster.Owner, "old");
            await MissAsync(cluster, cluster.Owner, cluster.Other, isTag: false);
            CacheKey another = TestCluster.KeysOf(cluster["a"], cluster.Replica).First();

            await cluster.GetAsync(cluster.Owner, another);

            (await cluster.GetAsync(cluster.Owner)).ShouldBeNull();
        });
    }

    [Fact]
    public async Task An_owner_that_is_partitioned_during_a_clear_keeps_later_writes()
    {
        await using ReplicaCluster cluster = With(replicas: 0);
        cluster.Run(async () =>
        {
            cluster.Set(cluster.Owner, InProcessLinkState.Refused);
            await ClearAsync(cluster, cluster.Other, isTag: false);
            await Task.Delay(TimeSpan.FromSeconds(1), cluster.Time);
            await SetAsync(cluster, cluster.Owner, "new");

            cluster.Set(cluster.Owner, InProcessLinkState.Up);
            await cluster.PingAsync();
            await Task.Delay(TimeSpan.FromMilliseconds(1), cluster.Time); // the fallback node hands the slot back

            (await cluster.GetAsync(cluster.Other)).ShouldBe("new");
        });
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_write_after_a_clear_survives_a_watermark_exchange_despite_clock_skew(bool isTag)
    {
        await using var cluster = new ReplicaCluster(
            ReplicaCluster.Group.With(group => group.ReplicaCount = 0),
            ahead: name => name == "c" ? TimeSpan.FromMinutes(5) : TimeSpan.Zero);
        CacheKey key = TestCluster.KeysOf(cluster["a"], "b").First();
        await ClearAsync(cluster, "a", isTag);
        await cluster.On("b").SetAsync(key, Tagged("new"), Cancellation);

        foreach (GroupWatermarks watermarks in cluster["c"].Handler.Watermarks)
        {
            cluster["b"].Handler.OnWatermarksReceived(watermarks);
        }

        (await cluster.GetAsync("b", key)).ShouldBe("new");
    }

    [Theory]
    [InlineData(ulong.MaxValue, 0UL, 0UL)]
    [InlineData(0UL, ulong.MaxValue, 0UL)]
    [InlineData(0UL, 0UL, ulong.MaxValue)]
    public async Task A_watermark_more_than_a_day_in_the_future_is_ignored(ulong all, ulong otherTags, ulong tag)
    {
        await using ReplicaCluster cluster = With(replicas: 0);
        ulong hash = StableHash.Of("tag"u8);

        cluster[cluster.Owner].Handler.OnWatermarksReceived(
            new GroupWatermarks("default", all, otherTags, [new(hash, tag)]));

        await SetAsync(cluster, cluster.Other, "new");
        (await cluster.GetAsync(cluster.Other)).ShouldBe("new");
    }

    private static ReplicaCluster With(int replicas) =>
        new(ReplicaCluster.Group.With(group => group.ReplicaCount = replicas));

    /// <summary>Clears through one member while another is cut off, then restores the link.</summary>
    private static async Task MissAsync(ReplicaCluster cluster, string missing, string clearing, bool isTag)
    {
        cluster.Set(missing, InProcessLinkState.Refused);
        await ClearAsync(cluster, clearing, isTag);
        (await cluster.TextAtAsync(missing)).ShouldBe("old");
        cluster.Set(missing, InProcessLinkState.Up);
        await cluster.PingAsync();
    }

    private static Task SetAsync(ReplicaCluster cluster, string node, string value) =>
        cluster.On(node).SetAsync(cluster.Key, Tagged(value), Cancellation).AsTask();

    private static CacheValue Tagged(string value) => new(Encoding.ASCII.GetBytes(value)) { Tags = ["tag"] };

    private static Task ClearAsync(ReplicaCluster cluster, string node, bool isTag) => isTag
        ? cluster.On(node).RemoveByTagAsync("tag", Cancellation).AsTask()
        : cluster.On(node).ClearAsync(Cancellation).AsTask();
}
