using System.Collections.Immutable;
using Pinyon.Messages;
using Pinyon.Placement;

namespace Pinyon.Migration;

/// <summary>
/// The part of <see cref="SlotStateMachine"/> that finds out whose copies are current when a member returns from an
/// outage: the member's, or those on this node's side. The results are in each <see cref="PeerState"/>.
/// </summary>
internal sealed class OutageArbiter
{
    // Both sides of an outage take over all slots, so a takeover proves nothing: an isolated node takes over
    // everybody's slots, with old or empty copies. Nor does a node know that it was absent, unless it has sent
    // something. Each node therefore counts its witnesses, the reachable members that have lost the same member:
    //
    //   side size   0         this node was paused
    //               1         no outage, or nobody has confirmed it
    //               1 + n     n members have confirmed it
    //
    // The larger side outranks the smaller one, as in Hazelcast's merge after a split. An isolated node gains no
    // witness when its links return one by one, because the members that it meets still reach each other.

    /// <summary>The most outages that are remembered of processes that are no longer peers.</summary>
    private const int MaxForgottenPeers = 256;

    private ImmutableList<ForgottenPeer> _forgotten = [];

    /// <inheritdoc cref="SlotStatus.Partial"/>
    public SlotSet Partial { get; private set; } = SlotSet.Empty;

    /// <summary>The outages of the processes that are no longer peers, oldest first.</summary>
    public IEnumerable<ForgottenPeer> Forgotten => _forgotten;

    /// <summary>Handles a reachable member that has become unreachable.</summary>
    /// <param name="peer">The member.</param>
    /// <param name="claimed">The slots that this node claims.</param>
    public static void OnLost(PeerState peer, SlotSet claimed)
    {
        peer.LostRunId = peer.Status!.RunId;
        if (peer.Covered.IsEmpty) peer.Covered = SlotSet.All - GetUnmerged(peer, claimed);
    }

    /// <summary>Handles the status that a reachable member has just sent.</summary>
    /// <param name="peer">The member.</param>
    /// <param name="ownedBefore">The slots that the member owned according to its previous status.</param>
    /// <param name="upPeers">The reachable members.</param>
    public static void OnStatus(PeerState peer, SlotSet ownedBefore, IEnumerable<PeerState> upPeers)
    {
        // No copy on this side includes the entries of a process that has started during the outage.
        if (peer.IsLost && peer.LostRunId != peer.Status!.RunId) peer.Covered = SlotSet.Empty;

        // Callers stay with the earlier of two owners. Update then releases the slots that have no other owner.
        SlotSet gained = peer.IsLost ? peer.Owned : peer.Owned - ownedBefore;
        if (!peer.IsLost && !peer.IsOnSmallerSide && !gained.IsEmpty)
        {
            gained &= SlotSet.Union(upPeers.Where(peer.HasLost), other => other.Served);
        }

        peer.Superseded |= gained;
        if (peer.IsLost && !peer.IsOnSmallerSide) peer.Covered = SlotSet.Empty;
        peer.LostRunId = null;
    }

    /// <summary>Records slots that this node has taken over without a complete copy.</summary>
    public void AddPartial(SlotSet slots) => Partial |= slots;

    /// <summary>Remembers the outage of a process that is no longer a peer, because the process can return.</summary>
    public void Remember(PeerState peer)
    {
        if (peer.LostRunId is not { } runId || peer.IsLeaving) return;
        if (_forgotten.Count == MaxForgottenPeers) _forgotten = _forgotten.RemoveAt(0);
        _forgotten = _forgotten.Add(new ForgottenPeer(peer.Name, runId, peer.SideSize, peer.Covered));
    }

    /// <summary>Restores the outage of a new peer, if one is remembered under its name.</summary>
    public void Restore(PeerState peer)
    {
        if (_forgotten.Find(each => each.Name == peer.Name) is not { } forgotten) return;
        _forgotten = _forgotten.Remove(forgotten);
        peer.LostRunId = forgotten.RunId;
        peer.SideSize = forgotten.SideSize;
        peer.Covered = forgotten.Covered;
    }

    /// <summary>Updates the side size, the superseded slots and the covered slots of each member.</summary>
    /// <param name="peers">All peers.</param>
    /// <param name="claimed">The slots that this node claims.</param>
    /// <param name="table">This node's member list.</param>
    /// <param name="isListed">Whether this node is in that list. Otherwise no member can drain to it.</param>
    public void Update(IReadOnlyCollection<PeerState> peers, SlotSet claimed, SlotTable table, bool isListed)
    {
        PeerState[] upPeers = [.. peers.Where(peer => peer.IsUp)];
        SlotSet served = claimed | SlotSet.Union(upPeers, peer => peer.Served);
        foreach (PeerState peer in peers)
        {
            peer.Superseded = (peer.IsLost ? peer.Owned : peer.Superseded & peer.Owned) & served;
            int witnesses = peer.IsLost ? upPeers.Count(other => HasLost(other.Status!, peer.Name, table)) : 0;
            if (witnesses > 0) peer.SideSize = Math.Max(peer.SideSize, 1 + witnesses);
        }

        // The takeovers of a member that has been cut off do not concern the copies on this side.
        SlotSet partial = Partial | SlotSet.Union(upPeers, peer => peer.Status!.Partial & peer.Served);
        if (!partial.IsEmpty) _forgotten = _forgotten.ConvertAll(old => old with { Covered = old.Covered - partial });
        foreach (PeerState peer in peers)
        {
            peer.Covered -= partial;
            peer.Yielding = peer.IsUp && isListed ? GetYielding(peer) & claimed : SlotSet.Empty;
        }

        Partial = peers.Any(peer => peer.IsLost) ? Partial & claimed : SlotSet.Empty;
    }

    /// <summary>Forgets the outages of the members that have answered a round, and agree on all owners again.</summary>
    public static void EndOutages(IEnumerable<PeerState> upPeers, SlotSet claimed, long round)
    {
        foreach (PeerState peer in upPeers)
        {
            bool hasOutage = peer.SideSize != SlotStatus.SideSizeAlone || !peer.Covered.IsEmpty;
            if (hasOutage && peer.AnsweredRound >= round) EndOutageIfMerged(peer, claimed, upPeers);
        }
    }

    public OutageArbiter Clone() => (OutageArbiter)MemberwiseClone();

    // A member that has been removed from the list is soon missing from the statuses too.
    private static bool HasLost(SlotStatus witness, string name, SlotTable table) =>
        witness.Unreachable.Contains(name)
        || (witness.RingChecksum == table.RingChecksum && table.Members.IndexOf(name) < 0);

    private static SlotSet GetYielding(PeerState peer) =>
        (peer.IsOnSmallerSide ? peer.Owned : SlotSet.Empty) | (peer.Status!.Yielded & peer.Status.Draining);

    private static void EndOutageIfMerged(PeerState peer, SlotSet claimed, IEnumerable<PeerState> upPeers)
    {
        // Until a member has caught up and reaches all others, it can take slots over again with an old copy.
        bool lacksWrites = peer.HasBacklog || !((peer.Replicated.Any & claimed) - peer.Synced).IsEmpty;
        if (peer.IsOnSmallerSide && (lacksWrites || upPeers.Any(peer.HasLost))) return;
        if (!GetUnmerged(peer, claimed).IsEmpty || claimed.Overlaps(peer.Status!.Superseded)) return;

        peer.SideSize = SlotStatus.SideSizeAlone;
        peer.Covered = SlotSet.Empty;
    }

    // Returns the slots in which a member may have entries that are not merged with their owner's yet.
    private static SlotSet GetUnmerged(PeerState peer, SlotSet claimed) =>
        peer.Superseded | (peer.Owned & claimed) | peer.Status!.Draining | peer.Status.Yielded;

    /// <summary>The last values of a removed <see cref="PeerState"/>.</summary>
    internal sealed record ForgottenPeer(string Name, ulong RunId, int SideSize, SlotSet Covered);
}
