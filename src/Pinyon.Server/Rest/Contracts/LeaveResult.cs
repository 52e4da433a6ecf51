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

    [Description("The number of entries, including replicas, that other members have evicted during the migration.")]
    public long? EvictedEntries { get; init; }

    [Description("The members that have refused entries which were too large for them, or may not be evicted.")]
    public IReadOnlyList<string>? RefusingMembers { get; init; }

    [Description("The members that did not reply, so that evictedEntries and refusingMembers omit them.")]
    public IReadOnlyList<string>? MissingMembers { get; init; }
}
