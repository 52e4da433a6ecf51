using Pinyon.Analysis;

namespace Pinyon.Reports;

/// <summary>Derives the findings about one group from the merged snapshots of all nodes.</summary>
/// <remarks>
/// A rule belongs here only if its evidence proves its advice. A high share of misses proves none: the origin may
/// forbid caching, a short lifetime may be required, and a member may evict entries while other members are empty.
/// </remarks>
/// <param name="group">The observations of the group.</param>
internal sealed class WorkloadAdvisor(GroupSnapshot group)
{
    public const string StaleValues = "stale_values";

    // Fewer misses than this, in one to two minutes, cost too little to be worth a finding.
    private const int MinMisses = 50;

    public IEnumerable<AnalysisFinding> Advise() =>
        group.Rows.Select(FindStaleValues).Concat(group.Rows.Select(FindMisspelledKeys)).OfType<AnalysisFinding>();

    private static string Name(PatternRow row) =>
        row.Pattern is PatternTable.OtherKeys ? "keys without a pattern" : $"'{row.Pattern}'";

    private AnalysisFinding? FindStaleValues(PatternRow row) => row[Tally.StaleAudits] == 0 ? null : Create(
        StaleValues,
        row.Pattern,
        $"{row[Tally.StaleAudits]} of {row[Tally.Audits]} audited hits of {Name(row)} differed from the origin, for "
            + $"example '{row.StaleKey}'.",
        "An invalidation is probably missing. Remove the key or its tag wherever the data is changed.");

    private AnalysisFinding? FindMisspelledKeys(PatternRow row)
    {
        if (row.Hits > 0 || row.UnexplainedMisses < MinMisses) return null;

        // If these keys are loaded or stored themselves, a different spelling does not explain their misses.
        if (row[Tally.Loads] + row[Tally.FailedLoads] + row[Tally.Entries] > 0) return null;

        PatternRow? written = group.Rows.FirstOrDefault(other =>
            other is { Reads: 0 } && other[Tally.Entries] > 0 && Normalize(other.Pattern) == Normalize(row.Pattern));
        return written is null ? null : Create(
            "mismatched_keys",
            row.Pattern,
            $"No read of {Name(row)} hits, and {Name(written)} is written but never read.",
            "The two patterns differ only in case or punctuation. Build the keys of readers and writers in one place.");

        static string Normalize(string pattern) =>
            string.Concat(pattern.Where(static each => char.IsLetterOrDigit(each) || each is '*')).ToUpperInvariant();
    }

    private AnalysisFinding Create(string code, string subject, string message, string nextStep) =>
        new() { Code = code, Group = group.Name, Subject = subject, Message = message, NextStep = nextStep };
}
