using Pinyon.Cluster;
using Pinyon.Routing;

namespace Pinyon.Migration.Transfer;

/// <summary>
/// Counts, drops and sends one group's entries by slot. Slot migration and replica resync access a group through this
/// interface.
/// </summary>
internal interface IMigrationSource
{
    string Name { get; }

    /// <summary>
    /// Whether the group has nothing to migrate on this node: no entries, tombstones or invalidation watermarks.
    /// </summary>
    bool IsEmpty { get; }

    /// <summary>Returns the number of the group's entries in the given slots.</summary>
    long CountEntries(SlotSet slots);

    /// <summary>
    /// Invalidates the entries in <paramref name="slots"/> whose versions are at or below <paramref name="version"/>,
    /// on this node only.
    /// </summary>
    void DropUpTo(SlotSet slots, ulong version);

    /// <summary>
    /// Returns the subset of <paramref name="slots"/> in which a tombstone of at least the given version may have been
    /// dropped early.
    /// </summary>
    SlotSet GetSlotsWithDroppedTombstones(SlotSet slots, ulong version);

    /// <summary>The number of members, besides the owner, that store each entry of the group.</summary>
    int ReplicaCount { get; }

    /// <summary>Returns the group's replica count on another member, which may differ from this node's.</summary>
    int GetReplicaCount(MemberLink member);

    /// <summary>
    /// Schedules a resync of all of the group's entries in <paramref name="slots"/> to the member behind
    /// <paramref name="owner"/>.
    /// </summary>
    void ScheduleResync(MemberLink owner, SlotSet slots);

    /// <summary>
    /// Sends each target in <paramref name="plan"/> the group's entries in that target's slots. Entries that a target
    /// does not accept are queued as hints in <see cref="MemberLink.Hints"/>. Stops early if all migrations have
    /// failed. Does not throw.
    /// </summary>
    Task SendSlotsAsync(MigrationPlan plan);
}
