using Pinyon.Placement;

namespace Pinyon.Views.Slots;

/// <summary>
/// The slots that this node serves during an outage without applying updates, which are the writes that depend on the
/// current value. <c>UpdateArbiter</c> has the rules.
/// </summary>
/// <param name="WithoutReplicas">The blocked slots of the groups without replicas.</param>
/// <param name="IsBelowMinimum">Whether the reason is that this node reaches too few members.</param>
internal sealed record BlockedUpdates(SlotSet WithoutReplicas, bool IsBelowMinimum)
{
    /// <summary>The blocked slots of the groups with replicas, a subset of <see cref="WithoutReplicas"/>.</summary>
    public required SlotSet WithReplicas { get; init; }

    /// <summary>
    /// The slots in which an update fails at once, unless <see cref="ClusterView.ExpectsExit"/>. In the other blocked
    /// slots, it waits.
    /// </summary>
    public required SlotSet Refused { get; init; }

    public bool Contains(int slot, bool hasReplicas) => (hasReplicas ? WithReplicas : WithoutReplicas).Contains(slot);
}
