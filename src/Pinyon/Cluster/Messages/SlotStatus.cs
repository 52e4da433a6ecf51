using Pinyon.Placement;

namespace Pinyon.Messages;

/// <summary>
/// Everything that one member tells another about its slots. A status is a complete snapshot, so the latest one
/// replaces all earlier ones, and a status can be lost or repeated.
/// </summary>
/// <param name="RunId">The run ID of the sender's process.</param>
internal sealed record SlotStatus(ulong RunId)
{
    /// <summary>The <see cref="SideSize"/> of a node that has been paused.</summary>
    public const int SideSizeAfterPause = 0;

    /// <summary>The <see cref="SideSize"/> without an outage, or in an outage that no member has confirmed.</summary>
    public const int SideSizeAlone = 1;

    // These properties are the same for every receiver.

    /// <summary>The checksum of the sender's member list.</summary>
    public ulong RingChecksum { get; init; }

    /// <summary>Whether the sender is leaving the cluster, and therefore wants no slots and no replicas.</summary>
    public bool IsLeaving { get; init; }

    /// <summary>
    /// The slots that the sender should own according to its member list and the reachable members, except for the
    /// slots whose transfer it has already sent.
    /// </summary>
    public SlotSet Wanted { get; init; } = SlotSet.Empty;

    /// <summary>The slots that the sender serves, or is transferring to another member.</summary>
    public SlotSet Owned { get; init; } = SlotSet.Empty;

    /// <summary>
    /// The slots whose entries the sender is sending to their owner, because the owner may lack them.
    /// </summary>
    public SlotSet Draining { get; init; } = SlotSet.Empty;

    /// <summary>The slots of which the sender has a complete copy.</summary>
    public SlotSet Complete { get; init; } = SlotSet.Empty;

    /// <summary>The slots that the sender has stopped serving after an outage, and whose entries it retains.</summary>
    public SlotSet Yielded { get; init; } = SlotSet.Empty;

    /// <summary>
    /// The slots that the sender has taken over during a current outage without a complete copy of the groups that have
    /// replicas.
    /// </summary>
    public SlotSet Partial { get; init; } = SlotSet.Empty;

    /// <summary>The members that have become unreachable for the sender without leaving.</summary>
    public MemberSet Unreachable { get; init; } = MemberSet.Empty;

    /// <summary>How many slots fit on the sender. It gets no further replicas while it is assigned more.</summary>
    public SlotCapacity Capacity { get; init; }

    // These properties concern one receiver.

    /// <summary>The number of the sender's request for a fresh status from the receiver.</summary>
    public long Round { get; init; }

    /// <summary>
    /// The number of members on the sender's side of an outage between the sender and the receiver, until the two agree
    /// on the owners again. The node with the lower number yields the slots that both own.
    /// </summary>
    public int SideSize { get; init; } = SideSizeAlone;

    /// <summary>The receiver's slots that got another owner while the sender could not reach the receiver.</summary>
    public SlotSet Superseded { get; init; } = SlotSet.Empty;

    /// <summary>
    /// The slots of which the sender's side has had a complete copy throughout an outage of the receiver, in the groups
    /// that have replicas. That copy replaces the receiver's entries from before the outage.
    /// </summary>
    public SlotSet Covered { get; init; } = SlotSet.Empty;

    /// <summary>The slots whose entries the sender replicates to the receiver, which must store them.</summary>
    public ReplicaSlots Replicated { get; init; } = ReplicaSlots.Empty;

    /// <summary>The subset of <see cref="Replicated"/> whose existing entries the receiver has all been sent.</summary>
    public SlotSet Synced { get; init; } = SlotSet.Empty;

    /// <summary>The slots whose ownership passes to the receiver, or null.</summary>
    public SlotTransfer? Transfer { get; init; }

    /// <summary>A number that changes whenever the sender may have dropped entries that the receiver sent.</summary>
    public long Generation { get; init; }

    /// <summary>
    /// The run ID of the receiver's process, as far as the sender knows. Any other process ignores the acknowledgements
    /// below, and also <see cref="Synced"/>, <see cref="Transfer"/> and <see cref="Generation"/>.
    /// </summary>
    public ulong AcknowledgedRunId { get; init; }

    /// <summary>The receiver's latest <see cref="Generation"/> that the sender has seen.</summary>
    public long AcknowledgedGeneration { get; init; }

    /// <summary>The receiver's latest <see cref="Round"/> that the sender has seen.</summary>
    public long AcknowledgedRound { get; init; }

    /// <summary>The ID of the receiver's latest <see cref="Transfer"/> that the sender has accepted.</summary>
    public long AcknowledgedTransferId { get; init; }

    /// <summary>
    /// Returns whether the receiver may have to act on this status. Otherwise the status reports only a new member
    /// list, dropped copies, or changes of slots in which the receiver has no role, and both nodes may defer it.
    /// </summary>
    /// <param name="previous">The sender's previous status for the receiver, or null.</param>
    /// <param name="receiver">The receiver's own latest status, or null.</param>
    public bool IsUrgent(SlotStatus? previous, SlotStatus? receiver)
    {
        if (previous is null || receiver is null) return true;
        SlotStatus withoutDeferrableChanges = this with
        {
            RingChecksum = previous.RingChecksum,
            Wanted = previous.Wanted,
            Owned = previous.Owned,
            Draining = previous.Draining,
            Complete = previous.Complete,
            Yielded = previous.Yielded,
            Covered = previous.Covered,
        };
        if (withoutDeferrableChanges != previous) return true;

        // The member lists decide which of two owners keeps a slot.
        if (RingChecksum != previous.RingChecksum && Owned.Overlaps(receiver.Owned)) return true;
        if ((Wanted ^ previous.Wanted).Overlaps(receiver.Owned)) return true;

        SlotSet changed = (Owned ^ previous.Owned) | (Draining ^ previous.Draining) | (Complete - previous.Complete);
        return changed.Overlaps(receiver.Wanted)
            || changed.Overlaps(receiver.Complete)
            || changed.Overlaps(receiver.Draining)
            || changed.Overlaps(receiver.Superseded);
    }
}

/// <summary>Passes the ownership of slots to a member that has received all of their entries.</summary>
/// <param name="Id">A number that increases with each transfer from one process, so that none is applied twice.</param>
/// <param name="Slots">The slots, which the sender no longer serves.</param>
internal sealed record SlotTransfer(long Id, SlotSet Slots);
