using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>One entry of a batch set.</summary>
internal sealed record BatchSetEntry : KeyedItem
{
    [Description("The value in base64.")]
    public required ReadOnlyMemory<byte>? Value { get; init; }

    [Description("The media type to store with the value.")]
    public string? ContentType { get; init; }

    [Description("The time to live in milliseconds. If absent, the group's default applies.")]
    public long? TtlMs { get; init; }

    [Description("The time to idle in milliseconds. If absent, the group's default applies.")]
    public long? IdleMs { get; init; }

    [Description("The tags by which the entry can be invalidated.")]
    public IReadOnlyList<string>? Tags { get; init; }

    [Description("The flags that a scan of entries returned, for restoring the entry.")]
    public long? Flags { get; init; }

    [Description("If true, the value is stored only if the key has no entry.")]
    public bool? IfAbsent { get; init; }

    [Description("If present, the value is stored only if the entry has this version.")]
    public string? IfVersion { get; init; }
}
