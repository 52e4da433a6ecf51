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

    /// <summary>The slots that this node wants to hand over to the member.</summary>
    public SlotSet Migrating { get; set; } = SlotSet.Empty;

    /// <summary>The slots whose writes this node sends to the member.</summary>
    public ReplicaSlots Replicated { get; set; } = ReplicaSlots.Empty;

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

    public PeerState Clone() => (PeerState)MemberwiseClone();
}
