using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>The response to a batch get.</summary>
internal sealed record BatchGetResponse
{
    [Description("One result for each key of the request, in the same order.")]
    public required IReadOnlyList<BatchGetOutcome> Results { get; init; }
}
