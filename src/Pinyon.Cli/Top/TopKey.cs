using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Top;

/// <summary>A hot key with its read rate in the whole cluster.</summary>
internal sealed record TopKey : KeyedItem
{
    public required string Group { get; init; }

    /// <summary>Whether the members reported only the beginning of the key.</summary>
    public required bool Truncated { get; init; }

    public required double ReadsPerSecond { get; init; }
}
