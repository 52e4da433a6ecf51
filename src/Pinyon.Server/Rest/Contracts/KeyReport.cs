using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>Describes where a key is stored, and the state of its entry.</summary>
internal sealed record KeyReport
{
    [Description("The hash slot of the key.")]
    public required int Slot { get; init; }

    [Description("The member that owns the key.")]
    public required string Owner { get; init; }

    [Description("The members that store a replica of the key.")]
    public required IReadOnlyList<string> Replicas { get; init; }

    [Description("The members that serve the key while its owner is unreachable, in order of preference.")]
    public required IReadOnlyList<string> FallbackNodes { get; init; }

    [Description("Whether the owner has an entry for the key.")]
    public required bool Found { get; init; }

    [Description("The version of the entry.")]
    public string? Version { get; init; }

    [Description("The time since the entry was written, in milliseconds.")]
    public long? AgeMs { get; init; }

    [Description("The remaining time to live in milliseconds. Absent if the entry does not expire.")]
    public long? TtlMs { get; init; }

    [Description("Whether the key is one of the most frequently read keys on its owner.")]
    public required bool Hot { get; init; }

    [Description("The members that may serve the key from their near caches.")]
    public required IReadOnlyList<string> NearCacheHolders { get; init; }
}
