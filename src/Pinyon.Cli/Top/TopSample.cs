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
