using Pinyon.TestKit;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Replication;

/// <summary>A write is acknowledged either after all replicas have it, or by its owner alone.</summary>
public sealed class AcknowledgementTests
{
    private static readonly GroupOptions ByOwner =
        ChangingCluster.Group(replicas: 1).With(group => group.WaitForReplicas = false);

    [Theory]
    [InlineData(true, 200)]
    [InlineData(false, 0)]
    public void A_set_reaches_a_distant_replica_and_waits_only_with_WaitForReplicas(bool waits, int milliseconds) =>
        ChangingCluster.Run("ab", ByOwner.With(group => group.WaitForReplicas = waits), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("ab", 'a'));
            cluster.Transport.Latency = () => TimeSpan.FromMilliseconds(100);

            await cluster.SetAsync('a', key, "1");

            cluster.Time.Elapsed.TotalMilliseconds.ShouldBe(milliseconds);
            await cluster.PassAsync(101);
            cluster.StoredAt('b', key).ShouldBe("1");
        });

    [Fact]
    public void Asynchronous_replication_slows_down_sets_that_outpace_the_replica() =>
        ChangingCluster.Run("ab", ByOwner, async cluster =>
        {
            CacheKey[] keys = [.. ChangingCluster.KeysOf(("ab", 'a')).Take(5_000)];
            cluster.Transport.Latency = () => TimeSpan.FromMilliseconds(100);

            foreach (CacheKey key in keys) await cluster.SetAsync('a', key, "1");

            cluster.Time.Elapsed.ShouldBeGreaterThan(TimeSpan.Zero);
            await cluster.PassAsync(3_000);
            foreach (CacheKey key in keys) cluster.StoredAt('b', key).ShouldBe("1");
        });
}
