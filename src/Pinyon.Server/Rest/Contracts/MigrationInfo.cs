using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>The state of slot migration to and from one node.</summary>
internal sealed record MigrationInfo
{
    [Description("The number of slots that the node still has to migrate to other members.")]
    public required long SlotsMigrating { get; init; }

    [Description("The number of slots that the node still expects from other members.")]
    public required long SlotsImporting { get; init; }

    [Description("The estimated fraction of the running migration that the node has sent, from 0 to 1.")]
    public double? Progress { get; init; }

    [Description("The number of slots that the node has migrated since it started.")]
    public required long SlotsMigrated { get; init; }

    [Description("The number of entries that the node has migrated since it started.")]
    public required long EntriesSent { get; init; }

    [Description("The size of the keys and values that the node has migrated since it started.")]
    public required long BytesSent { get; init; }
}
