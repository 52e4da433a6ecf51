using Pinyon.Placement;
using Pinyon.Views.Slots;

namespace Pinyon.Migration;

/// <summary>
/// The part of <see cref="SlotStateMachine"/> that gives each slot at most one updater. An update is a write that
/// depends on the current value, such as an increment.
/// </summary>
/// <param name="minMembers">The number of running members, including this node, that updates need.</param>
internal sealed class UpdateArbiter(int minMembers)
{
    // An heir serves reads and plain writes at once, but its entries are missing or old. If the owner is only silent,
    // the result of an update at the heir would later replace the owner's good entry. The slots of a lost member are
    // therefore reserved for it, like those of a master during Redis Cluster's node timeout:
    //
    //   the member        is lost             returns             has no more writes that this node lacks
    //                ────────┼───────────────────┼───────────────────┼────────────►
    //   updates here         │      refused      │       wait        │   run
    //
    // A reservation also ends with the member's process, and when the driver reports that either phase has timed out.
    // While that process may be exiting, updates wait instead of being refused (see ClusterView.ExpectsExit).
    // The member itself keeps updating its slots, so a short outage needs neither a majority nor a rollback. If only
    // the link to the member has failed, the others stay with that member, and the reservation does not time out.
    //
    // In a longer outage, both sides would update. A node that a loss leaves below its minimum of members therefore
    // refuses all updates, like Hazelcast's split-brain protection, and its reservations do not time out. When it has
    // the minimum again, updates wait until no member knows of another owner.

    /// <summary>Whether members have fallen silent, and fewer than the minimum are left.</summary>
    public bool IsBelowMinimum { get; private set; }

    /// <summary>The slots that others may have updated while this node was below its minimum.</summary>
    public SlotSet Doubtful { get; private set; } = SlotSet.Empty;

    /// <summary>Updates <see cref="IsBelowMinimum"/>.</summary>
    /// <returns>True if this node has just regained its minimum, and must ask all members for their status.</returns>
    public bool CountMembers(IReadOnlyCollection<PeerState> peers, SlotSet claimed)
    {
        // Only a member that falls silent counts against the minimum, so a deployment or a kill refuses nothing.
        bool hasMinimum = 1 + peers.Count(peer => peer.IsUp) >= minMembers;
        foreach (PeerState peer in peers) peer.IsMissing &= !hasMinimum && !peer.IsUp;

        bool wasBelowMinimum = IsBelowMinimum;
        IsBelowMinimum = peers.Any(peer => peer.IsMissing);
        if (IsBelowMinimum || !wasBelowMinimum) return false;
        Doubtful = claimed;
        return true;
    }

    /// <summary>Releases the slots in which the statuses of the current round reveal no other writes.</summary>
    public void Release(IEnumerable<PeerState> upPeers, SlotSet claimed, long round, bool isInRound)
    {
        foreach (PeerState peer in upPeers.Where(peer => !peer.Reserved.IsEmpty && peer.AnsweredRound >= round))
        {
            peer.Reserved &= GetUndrained(peer) | peer.Status!.Yielded;
        }

        Doubtful &= claimed;
        if (isInRound || Doubtful.IsEmpty) return;
        Doubtful &= SlotSet.Union(upPeers, peer => GetUndrained(peer) | peer.Status!.Superseded);
    }

    /// <summary>Returns whether a member's reservation ends when its time is up.</summary>
    public bool MayExpire(PeerState peer, IEnumerable<PeerState> peers)
    {
        if (IsBelowMinimum) return false;
        return peer.IsUp || !peers.Any(other => other.IsUp && other.Status!.Superseded.Overlaps(peer.Reserved));
    }

    /// <summary>Returns the owned slots in which this node must not apply updates, or null if there are none.</summary>
    public BlockedUpdates? FindBlocked(IEnumerable<PeerState> peers, SlotSet owned, long round)
    {
        SlotSet doubtful = IsBelowMinimum ? owned : Doubtful;
        SlotSet blocked = owned & (doubtful | SlotSet.Union(peers, peer => peer.Reserved));
        if (blocked.IsEmpty) return null;

        return new BlockedUpdates(blocked, IsBelowMinimum)
        {
            WithReplicas = owned & (doubtful | SlotSet.Union(peers, GetReservedWithReplicas)),
            Refused = IsBelowMinimum ? owned : owned & SlotSet.Union(peers, GetReservedIfLost),
        };

        // A member that has yielded a slot drains only the groups with replicas, and keeps the entries of the others.
        SlotSet GetReservedWithReplicas(PeerState peer) =>
            peer.IsUp && peer.AnsweredRound >= round ? peer.Reserved & GetUndrained(peer) : peer.Reserved;

        static SlotSet GetReservedIfLost(PeerState peer) => peer.IsUp ? SlotSet.Empty : peer.Reserved;
    }

    public UpdateArbiter Clone() => (UpdateArbiter)MemberwiseClone();

    private static SlotSet GetUndrained(PeerState peer) => peer.Owned | peer.Status!.Draining;
}
