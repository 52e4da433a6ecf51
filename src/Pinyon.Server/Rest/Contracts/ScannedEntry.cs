using System.ComponentModel;
using System.Text.Json.Serialization;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>An entry that a scan has found, with all the metadata that is needed to restore it.</summary>
internal sealed record ScannedEntry : KeyedItem
{
    [Description("The length of the value in bytes. For a collection whose value is absent, its size in the cache.")]
    [JsonRequired]
    public long Length { get; set; }

    [Description("The value in base64. Absent if the value is larger than 64 KB.")]
    public ReadOnlyMemory<byte>? Value { get; set; }

    [Description("The stored media type. Absent if the entry has none.")]
    public string? ContentType { get; set; }

    [Description("The version of the entry.")]
    [JsonRequired]
    public string Version { get; set; } = "";

    [Description("The remaining time to live in milliseconds. Absent if the entry does not expire.")]
    public long? TtlMs { get; set; }

    [Description("The time to idle in milliseconds. Absent if the entry has none.")]
    public long? IdleMs { get; set; }

    [Description("The tags of the entry. Absent if it has none.")]
    public IReadOnlyList<string>? Tags { get; set; }

    [Description("The application-defined flags of the entry. Absent if they are 0.")]
    public long? Flags { get; set; }

    [Description("The type of a Redis collection: hash, set, zset or list. Absent for any other entry.")]
    public string? Type { get; set; }
}
