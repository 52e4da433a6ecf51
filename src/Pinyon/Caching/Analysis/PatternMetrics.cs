using Pinyon.Diagnostics;

namespace Pinyon.Analysis;

/// <summary>Converts the totals of a <see cref="GroupAnalyzer"/> to the time series of metrics.</summary>
internal static class PatternMetrics
{
    public static IEnumerable<PatternCount> Read(string group, GroupAnalyzer analyzer) => analyzer.GetTotals()
        .Append(PatternRow.Create(PatternTable.OtherKeys)) // An unused group reports zeros.
        .DistinctBy(row => row.Pattern, StringComparer.Ordinal)
        .SelectMany(row => ToCounts(group, row));

    // An unusable hit is a hit at the key's owner and a miss at its caller. The caller cannot decrease the owner's
    // counter, so it reports the miss in a metric of its own. The sum of all reads then includes each read once.
    private static PatternCount[] ToCounts(string group, PatternRow row) =>
    [
        new(PatternCount.Reads, group, row.Pattern, "hit", row[Tally.Hits]),
        new(PatternCount.Reads, group, row.Pattern, "expired", row[Tally.Expired]),
        new(PatternCount.Reads, group, row.Pattern, "evicted", row[Tally.Evicted]),
        new(PatternCount.Reads, group, row.Pattern, "deleted", row[Tally.Deleted]),
        new(PatternCount.Reads, group, row.Pattern, "invalidated", row[Tally.Invalidated]),
        new(PatternCount.Reads, group, row.Pattern, "dropped", row[Tally.Dropped]),
        new(PatternCount.Reads, group, row.Pattern, "owner_changed", row[Tally.OwnerChanged]),
        new(PatternCount.Reads, group, row.Pattern, "no_record", row.UnexplainedMisses),
        new(PatternCount.Reads, group, row.Pattern, "failed", row[Tally.FailedReads]),
        new(PatternCount.UnusableHits, group, row.Pattern, "unusable", row[Tally.UnusableHits]),
        new(PatternCount.Audits, group, row.Pattern, "fresh", row[Tally.Audits] - row[Tally.StaleAudits]),
        new(PatternCount.Audits, group, row.Pattern, "stale", row[Tally.StaleAudits]),
    ];
}
