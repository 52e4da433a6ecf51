using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>The response to a batch delete.</summary>
internal sealed record BatchDeleteResponse
{
    [Description("One result for each key of the request, in the same order.")]
    public required IReadOnlyList<BatchDeleteOutcome> Results { get; init; }
}

/// <summary>The result for one key of a batch delete.</summary>
internal sealed record BatchDeleteOutcome : KeyedItem
{
    [Description("Whether an entry was removed. False for an absent key, and for an error.")]
    public required bool Deleted { get; init; }

    [Description("The reason why the operation failed for this key.")]
    public ItemError? Error { get; init; }
}
