using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Entries;
using Pinyon.Peers;
using Pinyon.Store;

namespace Pinyon.Replicas;

/// <summary>Decides what this member takes of what others bring it (R7, R9).</summary>
/// <param name="entries">A group's entries.</param>
/// <param name="floors">What does not count any more.</param>
/// <param name="replicas">Where they are sent on to.</param>
/// <param name="views">The cluster.</param>
internal sealed class ReplicaIntake(
    ReplicaEntries entries, EntryFloors floors, GroupReplicas replicas, ViewPublisher views)
{
    // Versions say what is newer, also where members change: with a slot comes the clock of the member that gives it,
    // and the next holder issues above it. So only three things are refused:
    //
    //   a slot that this node neither holds nor keeps,     the sender sees another view, or this node has yet to see it
    //   nor stands in for, and that no member that leaves
    //   may bring it
    //   a slot with leftovers of an earlier time           until they are swept: their floor would hide what comes
    //   a stand-in's write for the holder, if this node    it would end here, and the holder would never have it
    //   neither holds nor awaits the slot

    /// <summary>In the flags of a result: this node does not answer for the slot yet. So a stand-in may have to, and
    /// keeps what it has sent.</summary>
    public const uint SlotAwaited = 1;

    /// <returns>Stored, or what is here wins; late; moved, or busy: it may come again.</returns>
    /// <param name="request">What it came with.</param>
    /// <param name="item">The entry.</param>
    /// <param name="received">Its value, if it was received in the store.</param>
    public PeerResult Take(PeerRequest request, in PeerItem item, EntryDraft? received)
    {
        ClusterView view = views.Current;
        int slot = item.Key.Slot;
        if (!Takes(request, view, slot)) return new PeerResult(PeerStatus.Moved, Owner: view.HolderOf(slot));
        if (floors.HasLeftovers(slot)) return new PeerResult(PeerStatus.Busy);

        uint flags = view.States[slot] is SlotState.Awaited ? SlotAwaited : 0;
        if (replicas.HasLoader && !entries.SettleProvisional(item)) return new(PeerStatus.Stored, Flags: flags);

        // If this node holds the slot, it has made removals that the sender cannot know.
        PeerResult result = view.IsMine(slot)
            ? entries.Take(item with { Expected = 0 }, request.Header.NotAfter, received, out bool isNews)
            : entries.Take(item, request.Header.NotAfter, received, out isNews);
        if (isNews) Forward(request, view, new ReplicaWrite(item.Key, item.State!.Version, item.State.IsRemoved));
        if (IsForHolder(request) && !Takes(request, views.Current, slot))
        {
            return new PeerResult(PeerStatus.Moved, Owner: views.Current.HolderOf(slot));   // given just now
        }

        // What this node wrote in the owner's place is on its way there. An owner that learned of a higher version here
        // first would issue what it has above it (R2), so this is no failed condition.
        bool isInstead = result.Status is PeerStatus.ConditionFailed && !view.IsMine(slot)
            && view.LinkToOwner(slot) is { } owner && result.Version <= owner.LastInstead;
        if (isInstead) return new PeerResult(PeerStatus.Busy, Version: result.Version);
        return result with { Flags = flags };
    }

    // A stand-in's write for a slot that this node awaits goes to the holder too: the slot may never arrive here.
    private void Forward(PeerRequest request, ClusterView view, in ReplicaWrite write)
    {
        if (view.IsMine(write.Key.Slot))
        {
            replicas.PassOn(write);
        }
        else if (IsForHolder(request) && view.Find(view.HolderOf(write.Key.Slot).Name) is { } holder)
        {
            replicas.Calls.SendToHolder(holder, write with { IsInstead = true });
        }
    }

    // A member that sees this node as a new replica is refused until this node sees that too: the change hides what is
    // here of the slot, and the member would not bring it again.
    private bool Takes(PeerRequest request, ClusterView view, int slot) => IsForHolder(request)
        ? view.States[slot] is SlotState.Held or SlotState.Awaited
        : view.Keeps(slot, replicas.Count) || view.IsBroughtBack(slot) || view.IsNext(slot)
            || (request.Header.Ring == view.Ring && view.Keeps(slot, ClusterView.MostStandIns));

    private static bool IsForHolder(PeerRequest request) => request.Header.Final;
}
