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

    // A full cache is normal. A limit of L1 is worth a finding only if it concerns one in this many reads.
    private const int ReadsPerLimitedRead = 50;

    public IEnumerable<AnalysisFinding> Advise() => group.Rows.Select(FindStaleValues)
        .Concat(group.Rows.Select(FindMisspelledKeys))
        .Concat(FindL1Limits())
        .OfType<AnalysisFinding>();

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

    private IEnumerable<AnalysisFinding?> FindL1Limits() =>
    [
        FindL1Limit(
            "local_memory",
            Tally.L1Shortages,
            "asked the owner for an object that was read shortly before, because the typed groups' L1 is full",
            "Raise MaxTypedLocalBytes in the application."),
        FindL1Limit(
            "tracking_memory",
            Tally.UntrackedL1Reads,
            "got no L1 copy, or only one for ten seconds, because the owner cannot track more copies",
            "Raise MemoryBytes (--memory) and the memory limit of the members, or add members."),
    ];

    private AnalysisFinding? FindL1Limit(string code, Tally tally, string cause, string nextStep)
    {
        long limited = group.Rows.Sum(row => row[tally]);
        long reads = Math.Max(group.Rows.Sum(row => row.Reads), limited);
        if (limited < Math.Max(MinMisses, reads / ReadsPerLimitedRead)) return null;
        return Create(code, subject: null, $"{limited} of {reads} reads {cause}.", nextStep);
    }

    private AnalysisFinding Create(string code, string? subject, string message, string nextStep) =>
        new() { Code = code, Group = group.Name, Subject = subject, Message = message, NextStep = nextStep };
}
