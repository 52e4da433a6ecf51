using Pinyon.Cluster;
using Pinyon.Routing;

namespace Pinyon.Migration.Transfer;

/// <summary>The transfer of a set of slots to one member, in a slot migration or a replica resync.</summary>
/// <param name="Target">The link to the target member.</param>
/// <param name="Slots">The slots whose entries are sent.</param>
/// <param name="TargetRunId">
/// The run ID of the target's process. If the target restarts, the entries sent so far are lost.
/// </param>
internal sealed record SlotMigration(MemberLink Target, SlotSet Slots, ulong TargetRunId)
{
    /// <summary>
    /// The resync generation of the target's hint queue when the transfer started. A later change means that hints were
    /// dropped.
    /// </summary>
    public long ResyncGeneration { get; init; } = Target.Hints.ResyncGeneration;

    /// <summary>
    /// Whether the transfer returns entries to their owner that this node stores only as a fallback node or replica.
    /// </summary>
    public bool IsReturnToOwner { get; init; }

    /// <summary>Whether some entries could not be sent directly and were queued as hints instead.</summary>
    public bool HasQueuedHints { get; set; }

    /// <summary>Whether the scan of some group stopped before it had sent all entries.</summary>
    public bool IsAborted { get; set; }

    /// <summary>
    /// Whether the transfer can still succeed: no scan was aborted, the target can accept slots, and none of its hints
    /// have been dropped since the start.
    /// </summary>
    public bool IsIntact => !IsAborted && Target.CanAcceptSlots && Target.Hints.ResyncGeneration == ResyncGeneration;
}
