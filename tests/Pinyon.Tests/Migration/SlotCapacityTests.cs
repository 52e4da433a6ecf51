using Pinyon.Messages;
using Pinyon.Migration;
using Pinyon.Placement;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Migration;

/// <summary>Tests which replicas a restarted member gets before it can estimate its own capacity.</summary>
public sealed class SlotCapacityTests
{
    [Theory]
    [InlineData(0.4, true)]
    [InlineData(0.8, false)]
    [InlineData(0.98, false)]
    public void An_empty_member_takes_the_replicas_of_a_leaver_only_if_they_are_expected_to_fit(
        double usage, bool getsMore)
    {
        Member[] members = [.. "abc".Select(name => TestCluster.MemberNamed($"{name}"))];
        var table = new SlotTable(new MembershipSnapshot(members));
        var machine = new SlotStateMachine("a", runId: 0, table, (1, 1), SlotSet.All);
        machine.OnFounding();
        machine.EmptyMemberCapacity = SlotCapacity.Estimate(replicaCount: 1, usage, machine.Complete.Count)
            .ForEmptyMember(machine.Stored.Any.Count);
        SlotSet owned = machine.Owned;
        int usualCount = CountReplicasOnB();

        machine.RecordStatus("b", new(RunId: 1) { RingChecksum = table.RingChecksum }, isReachable: true, []);
        machine.ApplyRecordedEvents();
        machine.RecordStatus("c", machine.FindPeer("c")!.Status! with { IsLeaving = true }, isReachable: true, []);
        machine.ApplyRecordedEvents();

        CountReplicasOnB().ShouldBe(getsMore ? owned.Count : usualCount);

        int CountReplicasOnB() => (machine.FindPeer("b")!.Replicated.Any & owned).Count;
    }
}
