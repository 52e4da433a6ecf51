using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>The response to a batch delete.</summary>
internal sealed record BatchDeleteResponse
{
    [Description("One result for each key of the request, in the same order.")]
    public required IReadOnlyList<BatchDeleteOutcome> Results { get; init; }
}
