using Pinyon.Cluster;
using Pinyon.Routing;

namespace Pinyon.Tests.Cluster;

public sealed class ClusterViewTests
{
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(5)]
    public void SlotSets_OfAView_MatchItsSlotStates(int replicas) => PublisherWorld.Run(async world =>
    {
        await world.SetAsync(PublisherWorld.MembersOf("abcd"));
        ClusterView view = world.Views.Current;

        view.AssignedSlots.Slots().ShouldBe(SlotSet.All.Where(view.IsAssignedOwner).Slots());
        view.ServedSlots.Slots().ShouldBe(SlotSet.All.Where(view.IsServing).Slots());
        view.GetStoredSlots(replicas).Slots()
            .ShouldBe(SlotSet.All.Where(slot => view.StoresSlot(slot, replicas)).Slots());
        foreach (MemberLink link in view.Links)
        {
            view.GetSlotsAssignedTo(link).Slots()
                .ShouldBe(SlotSet.All.Where(slot => view.GetOwnerLink(slot) == link).Slots());
            view.GetSlotsReplicatedTo(link, replicas).Slots()
                .ShouldBe(SlotSet.All.Where(slot => view.GetReplicaLinks(slot, replicas).Contains(link)).Slots());
        }
    });
}
