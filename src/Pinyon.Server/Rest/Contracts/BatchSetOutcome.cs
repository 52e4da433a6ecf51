using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>The result for one key of a batch set.</summary>
internal sealed record BatchSetOutcome : KeyedItem
{
    [Description("Whether the value was stored. False without an error means that the condition failed.")]
    public required bool Stored { get; init; }

    [Description("The new version, or the version of the entry that failed the condition.")]
    public string? Version { get; init; }

    [Description("The reason why the operation failed for this key.")]
    public ItemError? Error { get; init; }
}
