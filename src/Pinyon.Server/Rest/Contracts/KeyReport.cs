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

    [Description("Whether the owner keeps an expired value that reads can get. Type, length and tags describe it.")]
    public bool Stale { get; init; }

    [Description("Whether reads get the expired value now, without first waiting for a load.")]
    public bool ServedStale { get; init; }

    [Description("Why it is missing: expired, evicted, deleted, invalidated, dropped, owner_changed or no_record.")]
    public string? MissCause { get; init; }

    [Description("Roughly how long ago the entry was removed. For no_record, how far back the owner remembers.")]
    public long? MissingForMs { get; init; }

    [Description("Whether the owner has cached that the origin has no value for the key.")]
    public bool CachedAsNotFound { get; init; }

    [Description("The data type of the entry: string, hash, set, zset, list or file.")]
    public string? Type { get; init; }

    [Description("The size of the stored value in bytes.")]
    public long? Length { get; init; }

    [Description("The tags of the entry, unless it has more than 16.")]
    public IReadOnlyList<string>? Tags { get; init; }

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
