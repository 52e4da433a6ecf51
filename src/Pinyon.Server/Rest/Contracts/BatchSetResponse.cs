using System.ComponentModel;
using System.Text.Json.Serialization;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>The response to a batch set.</summary>
internal sealed record BatchSetResponse
{
    [Description("One result for each key of the request, in the same order.")]
    public required IReadOnlyList<BatchSetOutcome> Results { get; init; }
}

/// <summary>The result for one key of a batch set.</summary>
internal sealed record BatchSetOutcome : KeyedItem
{
    [Description("Whether the value was stored. False without an error means that the condition failed.")]
    [JsonRequired]
    public bool Stored { get; set; }

    [Description("The new version, or the version of the entry that failed the condition.")]
    public string? Version { get; set; }

    [Description("The reason why the operation failed for this key.")]
    public ItemError? Error { get; set; }
}
