using Pinyon.Messages;
using Pinyon.Placement;

namespace Pinyon.Migration;

/// <summary>
/// The state that <see cref="SlotStateMachine"/> has for one process of another member. Only the state machine changes
/// it.
/// </summary>
/// <param name="name">The member's name.</param>
internal sealed class PeerState(string name)
{
    public string Name => name;

    public Presence Presence { get; set; }

    public bool IsUp => Presence is Presence.Up;

    public bool IsDown => Presence is Presence.Down or Presence.Absent;

    /// <summary>The member's latest status, or null if it has never sent one.</summary>
    public SlotStatus? Status { get; set; }

    public bool IsLeaving => Status is { IsLeaving: true };

    /// <summary>The slots that the member owns according to its latest status.</summary>
    public SlotSet Owned => Status?.Owned ?? SlotSet.Empty;

    /// <summary>The slots for which this node sends requests to the member.</summary>
    public SlotSet Served => Owned - Superseded;

    /// <summary>The run ID of the member's process that has become unreachable and has not returned, or null.</summary>
    public ulong? LostRunId { get; set; }

    public bool IsLost => LostRunId is not null;

    /// <summary>
    /// The slots that the member had when it was lost, and may still update (see <see cref="UpdateArbiter"/>).
    /// </summary>
    public SlotSet Reserved { get; set; } = SlotSet.Empty;

    /// <summary>Whether the member has fallen silent, and this node has been below its minimum ever since.</summary>
    public bool IsMissing { get; set; }

    /// <summary>Whether updates depend on the member's return, or on the end of its process.</summary>
    public bool IsAwaited => IsMissing || !Reserved.IsEmpty;

    /// <inheritdoc cref="SlotStatus.SideSize"/>
    public int SideSize { get; set; } = SlotStatus.SideSizeAlone;

    /// <summary>Whether the member's side of an outage was smaller than this node's.</summary>
    public bool IsOnSmallerSide => Status?.SideSize < SideSize;

    /// <summary>Whether the member's side of an outage was larger than this node's.</summary>
    public bool IsOnLargerSide => Status?.SideSize > SideSize;

    /// <summary>The slots that the member has yet to yield and drain to this node.</summary>
    public SlotSet Yielding { get; set; } = SlotSet.Empty;

    /// <summary>
    /// Whether the member's queued keys wait until it has drained, because their tombstones would displace those of its
    /// own deletes. A flush never waits, because two nodes can drain to each other.
    /// </summary>
    public bool IsStreamHeld => !Yielding.IsEmpty && Flush is null;

    /// <summary>Whether the member has returned, and many of the writes that it has missed are still queued.</summary>
    public bool HasBacklog { get; set; }

    /// <inheritdoc cref="SlotStatus.Superseded"/>
    public SlotSet Superseded { get; set; } = SlotSet.Empty;

    /// <inheritdoc cref="SlotStatus.Covered"/>
    public SlotSet Covered { get; set; } = SlotSet.Empty;

    /// <summary>The slots that this node wants to hand over to the member.</summary>
    public SlotSet Migrating { get; set; } = SlotSet.Empty;

    /// <summary>The slots whose writes this node sends to the member.</summary>
    public ReplicaSlots Replicated { get; set; } = ReplicaSlots.Empty;

    /// <summary>The slots that this node would replicate to the member if the member had space for them.</summary>
    public SlotSet Withheld { get; set; } = SlotSet.Empty;

    /// <summary>
    /// The slots in which the member has every entry that this node has, except for the keys that are still queued in
    /// its replication stream.
    /// </summary>
    public SlotSet Synced { get; set; } = SlotSet.Empty;

    /// <summary>The running scan, which sends the member all entries of some slots, or null.</summary>
    public SyncRequest? Scan { get; set; }

    /// <summary>The slots that will be <see cref="Synced"/> when <see cref="Scan"/> completes.</summary>
    public SlotSet Scanning { get; set; } = SlotSet.Empty;

    /// <summary>The running flush, which waits until the queued keys of some slots have been sent, or null.</summary>
    public SyncRequest? Flush { get; set; }

    /// <summary>The slots that this node has stopped serving in order to transfer them to the member.</summary>
    public SlotSet Sealed { get; set; } = SlotSet.Empty;

    /// <summary>The transfer of <see cref="Sealed"/>, or null until their last writes have been flushed.</summary>
    public SlotTransfer? Transfer { get; set; }

    /// <summary>The number of slots that the member has accepted from this node.</summary>
    public long MigratedSlotCount { get; set; }

    /// <summary>The ID of the latest transfer that this node has accepted from the member.</summary>
    public long AcceptedTransferId { get; set; }

    /// <inheritdoc cref="SlotStatus.Generation"/>
    public long Generation { get; set; }

    /// <summary>The latest round of this node in which the member has replied.</summary>
    public long AnsweredRound { get; set; }

    /// <summary>Returns whether the member reports another member as unreachable.</summary>
    public bool HasLost(PeerState other) => Status?.Unreachable.Contains(other.Name) is true;

    public PeerState Clone() => (PeerState)MemberwiseClone();
}
