using Pinyon.Testing.InProcess;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Replication;

/// <summary>
/// Tests the first request for a key whose owner and fallback nodes freeze together. The key's preference list is a, b,
/// c, d, e.
/// </summary>
public sealed class FrozenFallbackTests
{
    private const string Members = "abcdef";

    /// <summary>The time to detect one frozen member, to ping the others, and a margin.</summary>
    private static readonly TimeSpan MaxDuration = TimeSpan.FromSeconds(2.6);

    private static readonly CacheKey Key = ChangingCluster.KeyInOrder(Members);

    [Theory]
    [InlineData("ab", 'c', 0)]
    [InlineData("ab", 'd', 0)]
    [InlineData("ab", 'e', 1)]
    [InlineData("ab", 'e', 2)]
    [InlineData("abc", 'd', 0)]
    [InlineData("abc", 'e', 1)]
    public void The_first_write_after_members_freeze_succeeds_in_time_and_is_not_undone(
        string frozen, char caller, int replicas) =>
        ChangingCluster.Run(Members, ChangingCluster.Group(replicas), async cluster =>
        {
            await cluster.SetAsync(caller, Key, "old");
            SetLinks(cluster, frozen, InProcessLinkState.Held);
            long start = cluster.Time.GetTimestamp();

            await cluster.SetAsync(caller, Key, "first");

            cluster.Time.GetElapsedTime(start).ShouldBeLessThan(MaxDuration);
            await cluster.SetAsync(caller, Key, "second");
            SetLinks(cluster, frozen, InProcessLinkState.Up);
            await cluster.PassAsync(3_000);
            (await cluster.GetAsync('a', Key)).ShouldBe("second");
        });

    [Fact]
    public void The_second_replica_serves_a_read_in_time_when_owner_and_fallback_freeze() =>
        ChangingCluster.Run(Members, ChangingCluster.Group(replicas: 2), async cluster =>
        {
            await cluster.SetAsync('e', Key, "old");
            SetLinks(cluster, "ab", InProcessLinkState.Held);
            long start = cluster.Time.GetTimestamp();

            (await cluster.GetAsync('e', Key)).ShouldBe("old");

            cluster.Time.GetElapsedTime(start).ShouldBeLessThan(MaxDuration);
        });

    [Fact]
    [Trait("Tier", "integration")]
    public void A_read_does_not_wait_for_a_frozen_member_ranked_after_the_fallback_node() =>
        ChangingCluster.Run(Members, ChangingCluster.Group(replicas: 1), async cluster =>
        {
            await cluster.SetAsync('e', Key, "old");
            SetLinks(cluster, "ac", InProcessLinkState.Held);
            long start = cluster.Time.GetTimestamp();

            (await cluster.GetAsync('e', Key)).ShouldBe("old");

            cluster.Time.GetElapsedTime(start).ShouldBeLessThan(TimeSpan.FromSeconds(1.6));
        });

    [Fact]
    public void A_megabyte_write_to_a_frozen_owner_fails_over_in_time() =>
        ChangingCluster.Run(Members, ChangingCluster.Group(), async cluster =>
        {
            await cluster.SetAsync('e', Key, "old");
            SetLinks(cluster, "a", InProcessLinkState.Held);

            await cluster.SetAsync('e', Key, new string('x', 1 << 20));

            cluster.StoredAt('b', Key).ShouldNotBeNull().Length.ShouldBe(1 << 20);
        });

    private static void SetLinks(ChangingCluster cluster, string frozen, InProcessLinkState state) =>
        cluster.SetLinks(frozen, string.Concat(Members.Except(frozen)), state);
}
