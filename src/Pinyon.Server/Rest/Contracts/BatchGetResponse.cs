using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>The response to a batch get.</summary>
internal sealed record BatchGetResponse
{
    [Description("One result for each key of the request, in the same order.")]
    public required IReadOnlyList<BatchGetOutcome> Results { get; init; }
}

/// <summary>The result for one key of a batch get.</summary>
internal sealed record BatchGetOutcome : KeyedItem
{
    [Description("Whether the result has a value. False for a miss, and for an error.")]
    public required bool Found { get; init; }

    [Description("The value in base64.")]
    public ReadOnlyMemory<byte>? Value { get; init; }

    [Description("The media type of the value.")]
    public string? ContentType { get; init; }

    [Description("The version of the entry.")]
    public string? Version { get; init; }

    [Description("The remaining time to live in milliseconds. Absent if the entry does not expire.")]
    public long? TtlMs { get; init; }

    [Description("loaded, revalidated, stale or uncacheable. Absent for a hit.")]
    public string? Status { get; init; }

    [Description("The reason why the operation failed for this key.")]
    public ItemError? Error { get; init; }
}
