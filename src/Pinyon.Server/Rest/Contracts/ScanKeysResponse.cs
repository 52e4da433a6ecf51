using System.ComponentModel;
using System.Text.Json.Serialization;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>One page of a scan of keys.</summary>
internal sealed record ScanKeysResponse
{
    [Description("The keys in no particular order. A page can be empty although it is not the last.")]
    public required IReadOnlyList<ScannedKey> Keys { get; init; }

    [Description("The cursor of the next page, or null on the last page.")]
    [JsonIgnore(Condition = JsonIgnoreCondition.Never)]
    public string? Cursor { get; init; }
}

/// <summary>A key that a scan has found.</summary>
internal sealed record ScannedKey : KeyedItem;
