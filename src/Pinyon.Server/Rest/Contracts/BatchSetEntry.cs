using System.ComponentModel;
using System.Text.Json.Serialization;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>One entry of a batch set.</summary>
internal sealed record BatchSetEntry : KeyedItem
{
    [Description("The value in base64.")]
    [JsonRequired]
    public ReadOnlyMemory<byte>? Value { get; set; }

    [Description("The media type to store with the value.")]
    public string? ContentType { get; set; }

    [Description("The time to live in milliseconds. If absent, the group's default applies.")]
    public long? TtlMs { get; set; }

    [Description("The time to idle in milliseconds. If absent, the group's default applies.")]
    public long? IdleMs { get; set; }

    [Description("The tags by which the entry can be invalidated.")]
    public IReadOnlyList<string>? Tags { get; set; }

    [Description("The flags that a scan of entries returned, for restoring the entry.")]
    public long? Flags { get; set; }

    [Description("hash, set, zset or list, if the value is the item sequence of a Redis collection.")]
    public string? Type { get; set; }

    [Description("If true, the value is stored only if the key has no entry.")]
    public bool? IfAbsent { get; set; }

    [Description("If present, the value is stored only if the entry has this version.")]
    public string? IfVersion { get; set; }
}
