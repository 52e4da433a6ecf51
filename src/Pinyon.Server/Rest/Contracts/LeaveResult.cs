using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>The outcome of the migration with which a node has left the cluster.</summary>
internal sealed record LeaveResult
{
    [Description("The name of the node.")]
    public required string Name { get; init; }

    [Description("Whether other members have taken over all of the node's slots.")]
    public required bool Completed { get; init; }

    [Description("The number of slots that other members have taken over.")]
    public required long MigratedSlots { get; init; }

    [Description("The number of entries that the node has sent to other members.")]
    public required long MigratedEntries { get; init; }

    [Description("The number of slots that were not migrated completely. Some of their entries can be lost.")]
    public required long RemainingSlots { get; init; }
}
