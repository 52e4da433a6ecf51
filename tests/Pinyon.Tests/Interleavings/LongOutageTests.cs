using Pinyon.Entries;
using Pinyon.Replication;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Interleavings;

/// <summary>Tests a process that returns after an outage longer than the tombstone lifetime.</summary>
public sealed class LongOutageTests
{
    private const double TooLong = ExpirationPolicy.TombstoneLifetime + 60_000;

    private static readonly CacheKey[] OfC = [.. ChangingCluster.KeysOf(("abc", 'c')).Take(3)];

    private static readonly CacheKey[] OfA = [.. ChangingCluster.KeysOf(("abc", 'a'), ("bc", 'c')).Take(2)];

    [Theory]
    [InlineData("c", "abc", 0)]
    [InlineData("c", "abc", 1)]
    [InlineData("c", "cab", 1)]
    [InlineData("abc", "abc", 0)] // the member's list is unchanged: it was frozen, or cut off from etcd
    [InlineData("abc", "abc", 1)]
    [Trait("Tier", "integration")]
    public void A_member_back_from_a_long_outage_migrates_only_recent_entries(
        string itsList, string order, int replicas) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas), async cluster =>
        {
            foreach (CacheKey key in OfC.Concat(OfA)) await cluster.SetAsync('a', key, "old");
            await PartitionAsync(cluster, "ab", "c", itsList);
            await cluster.On('a').RemoveAsync(OfC[0]);
            await cluster.On('a').RemoveAsync(OfA[0]);
            await cluster.SetAsync('a', OfC[1], "of a");
            await cluster.PassAsync(TooLong);
            await cluster.SetAsync('c', OfC[2], "young");

            await HealAsync(cluster, "ab", "c", order);

            string?[] found = await Task.WhenAll(OfC.Concat(OfA).Select(key => cluster.GetAsync('b', key)));
            found.ShouldBe([null, "of a", "young", null, "old"]);
            cluster.StoredAt('c', OfA[0]).ShouldBeNull();
        });

    [Theory]
    [InlineData("ab", null)]
    [InlineData("abc", "of the fallback node")]
    public void An_old_fallback_write_survives_on_all_members_if_its_side_was_larger_and_else_on_none(
        string members, string? expected) =>
        ChangingCluster.Run(members, ChangingCluster.Group(replicas: members.Length - 1), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder(members);
            string replicas = members[1..];
            await cluster.CutOffAsync('a', replicas);
            await cluster.SetAsync('b', key, "of the fallback node");
            await cluster.PassAsync(TooLong);

            cluster.SetLinks("a", replicas, InProcessLinkState.Up);
            await cluster.PassAsync(10_000);

            members.Select(name => cluster.StoredAt(name, key)).ShouldAllBe(value => value == expected);
            cluster['a'].Statistics.Migration.EntriesDropped.ShouldBe(expected is null ? 1 : 0);
        });

    [Fact]
    public void A_member_back_from_a_short_outage_keeps_its_old_entries() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            await cluster.SetAsync('a', OfC[0], "old");
            await cluster.PassAsync(TooLong / 2);
            await PartitionAsync(cluster, "ab", "c", "c");
            await cluster.PassAsync(TooLong / 2);

            await HealAsync(cluster, "ab", "c", "abc");

            (await cluster.GetAsync('a', OfC[0])).ShouldBe("old");
        });

    [Theory]
    [InlineData("c", 0)]
    [InlineData("c", 1)]
    [InlineData("abc", 0)]
    [InlineData("abc", 1)]
    [Trait("Tier", "integration")]
    public void A_member_that_returns_after_early_tombstone_eviction_resurrects_no_key(string itsList, int replicas) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas), async cluster =>
        {
            foreach (CacheKey key in OfC.Concat(OfA)) await cluster.SetAsync('a', key, "old");
            await PartitionAsync(cluster, "ab", "c", itsList);
            await cluster.IsolateAsync('c', "ab");
            await cluster.On('a').RemoveAsync(OfC[0]);
            await FloodAsync(cluster, 'a');
            await cluster.SetAsync('c', OfC[2], "young");

            await HealAsync(cluster, "ab", "c", "abc");

            (await cluster.GetAsync('b', OfC[0])).ShouldBeNull();
            if (replicas > 0) (await cluster.GetAsync('b', OfC[1])).ShouldBe("old");
            (await cluster.GetAsync('b', OfC[2])).ShouldBe("young");
            (await cluster.GetAsync('b', OfA[0])).ShouldBe("old");
            cluster.ShouldBeSettled("abc");
        });

    [Theory]
    [InlineData("ab")]
    [InlineData("abc")]
    public void Tombstone_eviction_in_the_minority_partition_loses_no_majority_data(string listOfLarger) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            await cluster.SetAsync('a', OfA[0], "old");
            await PartitionAsync(cluster, "c", "ab", listOfLarger);
            await cluster.IsolateAsync('c', "ab");
            await FloodAsync(cluster, 'c');

            await HealAsync(cluster, "ab", "c", "abc");

            (await cluster.GetAsync('b', OfA[0])).ShouldBe("old");
        });

    [Fact]
    public void A_partition_without_removals_drops_no_entry_on_either_side() =>
        ChangingCluster.Run("abcd", ChangingCluster.Group(), async cluster =>
        {
            CacheKey[] keys = [.. "abcd".Select(name => ChangingCluster.KeyOf(("abcd", name)))];
            foreach (CacheKey key in keys) await cluster.SetAsync('a', key, cluster['a'].GetOwner(key).Name);
            await PartitionAsync(cluster, "ad", "bc", "bc");
            await cluster.PassAsync(TooLong);

            await HealAsync(cluster, "ad", "bc", "abcd");

            string.Concat(await Task.WhenAll(keys.Select(key => cluster.GetAsync('a', key)))).ShouldBe("abcd");
        });

    [Fact]
    public void The_outage_history_remembers_a_limited_number_of_members() =>
        ChangingCluster.Run("a", ChangingCluster.Group(), async cluster =>
        {
            OutageHistory outages = cluster['a'].Replication.Outages;

            for (int i = 0; i < 1_100; i++) outages.Begin($"member{i}", runId: 1, isLost: true);
            await cluster.PassAsync(1);

            outages.Count.ShouldBe(OutageHistory.MaxOutages);
        });

    private static async Task FloodAsync(ChangingCluster cluster, char name)
    {
        for (int i = 0; i < 30_000; i++) await cluster.On(name).RemoveAsync($"gone-{i}");
    }

    private static async Task PartitionAsync(ChangingCluster cluster, string side, string other, string listOfOther)
    {
        await cluster.PassAsync(1_000);
        cluster.SetLinks(side, other, InProcessLinkState.Silent);
        foreach (char name in side) cluster.SetAt(name, side);
        foreach (char name in other) cluster.SetAt(name, listOfOther);
        await cluster.PassAsync(10_000);
    }

    private static async Task HealAsync(ChangingCluster cluster, string side, string other, string order)
    {
        cluster.SetLinks(side, other, InProcessLinkState.Up);
        foreach (char name in order)
        {
            cluster.SetAt(name, side + other);
            await cluster.PassAsync(2_000);
        }

        await cluster.PassAsync(10_000);
    }
}
