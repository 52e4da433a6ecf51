using Pinyon.Reports;
using Pinyon.TestKit;
using Pinyon.Tests.Migration;
using Pinyon.Values;

namespace Pinyon.Tests.Replication;

/// <summary>A node reports the slots that have too few replicas, even if it receives no requests.</summary>
public sealed class ReplicaMonitorTests
{
    [Theory]
    [InlineData("ab", 1)]
    [InlineData("abc", 2)]
    public void Missing_replicas_are_reported_until_an_irreplaceable_member_returns(string members, int replicas) =>
        ChangingCluster.Run(members, ChangingCluster.Group(replicas), async cluster =>
        {
            CountUnderReplicated(cluster, members).ShouldBe(0);

            await cluster.StopAsync('b');
            await cluster.PassAsync(60_000);

            CountUnderReplicated(cluster, members.Replace("b", "")).ShouldBe(KeySlot.Count);
            cluster['a'].FindProblem(HealthProblem.MissingReplicas).ShouldNotBeNull().ShouldContain("too few replicas");
            cluster.Log.Texts.Count(line => line.Contains("Replicas have been missing")).ShouldBe(members.Length - 1);

            cluster.Start("b", members);
            await cluster.PassAsync(3_000);

            CountUnderReplicated(cluster, members).ShouldBe(0);
            cluster['a'].FindProblem(HealthProblem.MissingReplicas).ShouldBeNull();
        });

    [Fact]
    public void Slots_are_underreplicated_until_a_frozen_member_is_replaced() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            cluster.Freeze('c');

            await cluster.PassAsync(12_000);
            CountUnderReplicated(cluster, "ab").ShouldBeGreaterThan(KeySlot.Count / 2);

            await cluster.PassAsync(13_000);
            CountUnderReplicated(cluster, "ab").ShouldBe(0);
            cluster.Thaw('c');
        });

    [Fact]
    public void Slots_are_underreplicated_until_the_new_replica_is_fully_copied()
    {
        GroupOptions group = ChangingCluster.Group(replicas: 1);
        ChangingCluster.Run("", group, async cluster =>
        {
            cluster.MigrationBytesPerSecond = 10_000;
            foreach (char name in "abc") cluster.Start($"{name}", "abc", joins: false);
            for (int i = 0; i < 1_000; i++) await cluster.SetAsync('a', $"key-{i}", new string('x', 1_000));
            await cluster.StopAsync('c');

            await cluster.PassAsync(12_000);
            CountUnderReplicated(cluster, "ab").ShouldBePositive();

            await cluster.PassAsync(120_000);
            CountUnderReplicated(cluster, "ab").ShouldBe(0);
        });
    }

    [Theory]
    [InlineData("a", 1)]
    [InlineData("ab", 3)]
    public void A_cluster_too_small_for_its_replica_count_reports_no_missing_replicas(string members, int replicas) =>
        ChangingCluster.Run(members, ChangingCluster.Group(replicas), async cluster =>
        {
            await cluster.PassAsync(10_000);

            CountUnderReplicated(cluster, members).ShouldBe(0);
        });

    [Theory]
    [InlineData("abcdefghijkl", 1, 12)]
    [InlineData("ab", 1, 12)]
    [InlineData("abc", 0, 12)]
    [InlineData("ab", 0, 0)]
    public void An_idle_node_sends_few_pings(string members, int replicas, int pingsPerMinute) =>
        ChangingCluster.Run(members, ChangingCluster.Group(replicas), async cluster =>
        {
            await cluster.PassAsync(30_500);
            int before = CountRequests();

            await cluster.PassAsync(60_000);

            (CountRequests() - before).ShouldBe(pingsPerMinute * members.Length);

            int CountRequests() => cluster['a'].Members.Sum(member => cluster.Transport.GetRequestCount(member));
        });

    private static long CountUnderReplicated(ChangingCluster cluster, string names) =>
        names.Sum(name => cluster[name].Statistics.UnderReplicatedSlots);
}
