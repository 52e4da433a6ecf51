using Pinyon.Messages;
using Pinyon.Migration;
using Pinyon.Placement;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Migration;

/// <summary>Tests that a restarted member is ready only when it has its replicas.</summary>
[Trait("Tier", "integration")]
public sealed class ReplicaReadinessTests
{
    private const string Members = "abc";
    private const int KeyCount = 3_000;

    private static readonly CacheValue Value = new(new byte[1_000]);

    [Theory]
    [InlineData(GroupPlacement.SingleOwner, 0)]
    [InlineData(GroupPlacement.SingleOwner, 15_000)]
    [InlineData(GroupPlacement.Sharded, 0)]
    [InlineData(GroupPlacement.Sharded, 15_000)]
    public void The_owner_can_crash_as_soon_as_its_restarted_replica_is_ready(GroupPlacement placement, int downtime) =>
        Run(placement, async (cluster, owner, replica) =>
        {
            await cluster.StopAsync(replica);
            await cluster.PassAsync(downtime);
            await cluster.StartUntilReadyAsync(replica, Members);

            await cluster.StopAsync(owner);
            await cluster.PassAsync(15_000);

            (await cluster.On(replica).CountAsync()).ShouldBe(KeyCount);
        });

    [Fact]
    public void A_stalled_resync_delays_readiness_for_the_migration_timeout_although_writes_arrive() =>
        Run(GroupPlacement.SingleOwner, async (cluster, owner, replica) =>
        {
            await cluster.StopAsync(replica);
            cluster.Transport.BeforeDelivery = async (_, request) =>
            {
                if (request is { Operation: PeerOperation.Replicate, Items.Length: > 1 }) await cluster.PassAsync(1e6);
            };
            TimeSpan began = cluster.Time.Elapsed;

            Task ready = cluster.StartUntilReadyAsync(replica, Members);
            for (int i = 0; i < 120 && !ready.IsCompleted; i++)
            {
                await cluster.PassAsync(500);
                await cluster.On(owner).SetAsync($"new{i}", Value);
            }

            (cluster.Time.Elapsed - began).TotalSeconds.ShouldBeInRange(25, 30);
        });

    [Theory]
    [InlineData(false, false, true)]
    [InlineData(true, true, true)]
    [InlineData(true, false, false)]
    public void An_owner_that_announces_no_copies_is_awaited_until_it_counts_on_the_new_member(
        bool knowsProcess, bool wantsAllSlots, bool isAwaited)
    {
        var table = new SlotTable(new MembershipSnapshot([TestCluster.MemberNamed("a"), TestCluster.MemberNamed("b")]));
        var machine = new SlotStateMachine("b", runId: 2, table, (1, 1), SlotSet.All);
        machine.OnRoundRequested();
        SlotSet owned = table.SlotsAtRank(0, 0);
        var status = new SlotStatus(RunId: 1)
        {
            Owned = owned,
            Wanted = wantsAllSlots ? SlotSet.All : owned,
            AcknowledgedRunId = knowsProcess ? 2UL : 0,
        };

        machine.RecordStatus("a", status, isReachable: true, []);
        machine.ApplyRecordedEvents();

        machine.GetMissingCopies().Count.ShouldBe(isAwaited ? owned.Count : 0);
    }

    // The rate limit makes a resync take longer than the migration timeout.
    private static void Run(GroupPlacement placement, Func<ChangingCluster, char, char, Task> test)
    {
        GroupOptions group = ChangingCluster.Group(replicas: 1);
        group.Placement = placement;
        ChangingCluster.Run("", group, async cluster =>
        {
            cluster.MigrationBytesPerSecond = 50_000;
            foreach (char name in Members) cluster.Start($"{name}", Members, joins: false);
            for (int i = 0; i < KeyCount; i++) await cluster.On('a').SetAsync($"key{i}", Value);
            char owner = cluster.On('a').GetOwner("key0").Name[0];
            char replica = Members.Single(name => name != owner && cluster.StoredAt(name, "key0") is not null);
            await test(cluster, owner, replica);
        });
    }
}
