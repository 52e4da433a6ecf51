using Pinyon.Cluster.Slots;
using Pinyon.Routing;

namespace Pinyon.Tests.Cluster;

/// <summary>Tests the state of each slot at a node.</summary>
public sealed class SlotStatesTests
{
    private const int Self = 0;

    private static readonly SlotTable Two = TableOf("a", "b");

    [Theory]
    [InlineData(SlotState.Serving)]
    [InlineData(SlotState.Importing)]
    internal void FirstView_ServesOrImportsTheSlotsAssignedByTheTable(SlotState first)
    {
        var states = new SlotStates(Two, Self, first);

        for (int slot = 0; slot < KeySlot.Count; slot++)
        {
            states[slot].ShouldBe(Two.OwnerOf(slot) == Self ? first : SlotState.Remote);
        }
    }

    [Fact]
    public void Slots_ThatWereMigrated_NameTheirNewOwner()
    {
        var states = new SlotStates(Two, Self, SlotState.Serving);
        SlotSet some = SlotSet.All.Where(slot => slot % 3 == 0 && states.IsServing(slot));
        var other = new Member("b", "b:7946");

        SlotStates after = states.With(some, SlotState.Migrated, other);

        after.GetSlots(SlotState.Migrated).Slots().ShouldBe(some.Slots());
        some.Slots().ShouldAllBe(slot => after.FindCurrentOwner(slot) == other);
        states.GetSlots(SlotState.Migrated).IsEmpty.ShouldBeTrue("states do not change");
    }

    [Fact]
    public void Node_ThatIsNotAMember_OwnsNoSlots()
    {
        var states = new SlotStates(Two, self: -1, SlotState.Serving);

        Enumerable.Range(0, KeySlot.Count).ShouldAllBe(slot => !states.IsServing(slot));
    }

    private static SlotTable TableOf(params string[] names) =>
        new(new MembershipSnapshot(names.Select(name => new Member(name, $"{name}:7946"))));
}
