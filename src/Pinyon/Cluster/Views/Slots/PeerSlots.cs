using Pinyon.Placement;

namespace Pinyon.Views.Slots;

/// <summary>The part of <see cref="SlotStates"/> that concerns one other member.</summary>
/// <param name="Member">The member, which may be missing from this node's member list.</param>
/// <param name="IsUp">Whether the member is reachable and has joined the cluster.</param>
internal sealed record PeerSlots(Member Member, bool IsUp)
{
    /// <summary>Identifies the member's process, or is 0 if the member has not reported yet.</summary>
    public ulong RunId { get; init; }

    /// <summary>Whether the member is up, and has announced that it has no space for unevictable entries.</summary>
    public bool IsFull { get; init; }

    /// <summary>The slots that the member serves or is about to serve.</summary>
    public SlotSet Served { get; init; } = SlotSet.Empty;

    /// <summary>The slots of which the member has a complete copy.</summary>
    public SlotSet Complete { get; init; } = SlotSet.Empty;

    /// <summary>The slots of which this side has had a complete copy throughout the member's outage.</summary>
    public SlotSet Covered { get; init; } = SlotSet.Empty;

    /// <summary>The slots whose writes this node replicates to the member.</summary>
    public ReplicaSlots Outgoing { get; init; } = ReplicaSlots.Empty;

    /// <summary>The slots that this node would replicate to the member if the member had space for them.</summary>
    public SlotSet Withheld { get; init; } = SlotSet.Empty;

    /// <summary>The slots whose writes the member replicates to this node.</summary>
    public ReplicaSlots Incoming { get; init; } = ReplicaSlots.Empty;
}
