using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>The body of a batch set.</summary>
internal sealed record BatchSetRequest
{
    [Description("The entries to store.")]
    public required IReadOnlyList<BatchSetEntry> Entries { get; init; }
}
