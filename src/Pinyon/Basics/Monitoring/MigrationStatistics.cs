using System.Runtime.InteropServices;

namespace Pinyon.Monitoring;

/// <summary>
/// The statistics of slot migration, which moves hash slots and their entries to new owners when the membership
/// changes.
/// </summary>
[StructLayout(LayoutKind.Auto)]
public readonly record struct MigrationStatistics
{
    /// <summary>The number of slots that this node is currently migrating to other members.</summary>
    public long SlotsMigrating { get; init; }

    /// <summary>
    /// The number of slots that are assigned to this node but have not yet arrived from their current owners.
    /// </summary>
    public long SlotsImporting { get; init; }

    /// <summary>The number of slots that this node has migrated to other members since it started.</summary>
    public long SlotsMigrated { get; init; }

    /// <summary>
    /// The number of entries that this node has sent during slot migrations. An entry that is sent twice counts twice.
    /// </summary>
    public long Entries { get; init; }

    /// <summary>
    /// The total size of the keys and values that this node has sent during slot migrations, in bytes.
    /// </summary>
    public long Bytes { get; init; }

    /// <summary>
    /// The number of entries that this node has dropped or rejected after an outage, because they may have been removed
    /// during the outage and the records of those removals no longer exist.
    /// </summary>
    public long EntriesDropped { get; init; }
}
