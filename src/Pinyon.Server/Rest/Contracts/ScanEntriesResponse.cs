using System.ComponentModel;
using System.Text.Json.Serialization;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>One page of a scan of entries.</summary>
internal sealed record ScanEntriesResponse
{
    [Description("The entries in no particular order. A page can be empty although it is not the last.")]
    public required IReadOnlyList<ScannedEntry> Entries { get; init; }

    [Description("The cursor of the next page, or null on the last page.")]
    [JsonIgnore(Condition = JsonIgnoreCondition.Never)]
    public string? Cursor { get; init; }

    [Description("True if a fallback node listed the page because the entries' owner is down, so that the scan can "
        + "miss entries. Otherwise absent.")]
    public bool? FromFallback { get; init; }
}
