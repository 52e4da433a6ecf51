using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>The response to an increment.</summary>
internal sealed record IncrementResponse
{
    [Description("The new value of the counter.")]
    public required long Value { get; init; }
}
