using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Top;

/// <summary>The activity of the cluster during one interval. It is also the JSON output of <c>pinyon top</c>.</summary>
/// <param name="Time">The end of the interval.</param>
/// <param name="Total">The sum over all members.</param>
/// <param name="Members">The activity of each member.</param>
/// <param name="Groups">The activity of each group, summed over all members.</param>
/// <param name="HotKeys">The most frequently read keys, highest rate first.</param>
internal sealed record TopSample(
    DateTimeOffset Time,
    TopRow Total,
    IReadOnlyList<TopRow> Members,
    IReadOnlyList<TopRow> Groups,
    IReadOnlyList<TopKey> HotKeys);

/// <summary>A hot key with its read rate in the whole cluster.</summary>
internal sealed record TopKey : KeyedItem
{
    public required string Group { get; init; }

    /// <summary>Whether the members reported only the beginning of the key.</summary>
    public required bool Truncated { get; init; }

    public required double ReadsPerSecond { get; init; }
}
