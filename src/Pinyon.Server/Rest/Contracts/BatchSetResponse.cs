using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>The response to a batch set.</summary>
internal sealed record BatchSetResponse
{
    [Description("One result for each key of the request, in the same order.")]
    public required IReadOnlyList<BatchSetOutcome> Results { get; init; }
}
