using System.Runtime.InteropServices;
using Pinyon.Placement;

namespace Pinyon.Messages;

/// <summary>
/// The number of slots that a member can store of a replicated group whose entries may not be evicted, while it still
/// has space for clients' writes.
/// </summary>
/// <param name="ReplicaCount">The group's replica count, or 0 if the member can store all slots.</param>
/// <param name="MaxSlots">The number of slots, as owner or as replica. See <see cref="NoReplicas"/> for 0.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct SlotCapacity(int ReplicaCount, int MaxSlots)
{
    /// <summary>The fraction of the limit on unevictable entries up to which a member takes more replicas.</summary>
    public const double MaxUsage = 7.0 / 8;

    // The usage is rounded up to such steps, because each change of the capacity is sent to all members.
    private const double UsageSteps = 128;

    /// <summary>The factor by which the slot counts of equal members usually differ at most.</summary>
    private const double MaxSlotImbalance = 1.125;

    /// <summary>
    /// Whether the unevictable entries of all groups fill the member. Owners then refuse the writes that would add
    /// unevictable memory to the slots that they replicate to the member.
    /// </summary>
    public bool IsFull { get; init; }

    public bool IsLimited => ReplicaCount > 0;

    /// <summary>Whether this capacity is <see cref="NoReplicas"/>.</summary>
    public bool RefusesReplicas => IsLimited && MaxSlots == 0;

    /// <summary>
    /// Returns the capacity of a member that needs its memory for the slots that it is to own. Owners withdraw its
    /// replicas of the groups with up to <paramref name="replicaCount"/> replicas.
    /// </summary>
    public static SlotCapacity NoReplicas(int replicaCount) => new(replicaCount, MaxSlots: 0);

    /// <summary>Estimates the capacity, assuming that other slots are as large as the stored ones.</summary>
    /// <param name="replicaCount">The group's replica count.</param>
    /// <param name="usage">The used fraction of the group's limit on unevictable entries, above 0.</param>
    /// <param name="completeSlots">The number of slots of which the member has all of the group's entries.</param>
    public static SlotCapacity Estimate(int replicaCount, double usage, int completeSlots)
    {
        double roundedUsage = Math.Ceiling(usage * UsageSteps) / UsageSteps;
        int maxSlots = Math.Max((int)(completeSlots * MaxUsage / roundedUsage), 1);
        return completeSlots > 0 && maxSlots < SlotSet.All.Count ? new(replicaCount, maxSlots) : default;
    }

    /// <summary>
    /// Returns the capacity to assume for an empty member that is like this one. It may always get about as many slots
    /// as this one has, so that a restart restores the replicas of a full cluster.
    /// </summary>
    /// <param name="storedSlots">The number of slots that this member stores of the group.</param>
    public SlotCapacity ForEmptyMember(int storedSlots) =>
        this with { MaxSlots = Math.Max(MaxSlots, (int)(storedSlots * MaxSlotImbalance)) };
}
