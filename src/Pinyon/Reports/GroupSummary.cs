namespace Pinyon.Reports;

/// <summary>The statistics of one cache group in the whole cluster.</summary>
/// <param name="Totals">The sum of the statistics of the members that sent a report.</param>
/// <param name="HotKeys">The most frequently read keys, highest rate first.</param>
/// <param name="MissingMembers">The members that sent no report, so that their statistics are missing.</param>
internal sealed record GroupSummary(
    GroupTotals Totals, IReadOnlyList<HotKeyReport> HotKeys, IReadOnlyList<string> MissingMembers);
