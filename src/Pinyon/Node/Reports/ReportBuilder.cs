using Pinyon.Analysis;

namespace Pinyon.Reports;

/// <summary>Turns the snapshots of all nodes into an <see cref="AnalysisReport"/>.</summary>
internal static class ReportBuilder
{
    /// <summary>The number of detected patterns that a report shows for one group.</summary>
    public const int MaxPatterns = 20;

    // With fewer tracked entries, the share of entries that were never read is mostly noise.
    private const int MinTrackedEntries = 10;

    /// <summary>Creates the parts of a report that concern keys. The caller adds members and clients.</summary>
    /// <param name="nodes">The snapshots of the members that replied.</param>
    /// <param name="seesGroup">Returns whether the reader may see a group. Other groups count in no total.</param>
    /// <param name="seesOrigins">Whether the reader may see the addresses of origins.</param>
    public static AnalysisReport Build(NodeSnapshot[] nodes, Func<string, bool> seesGroup, bool seesOrigins)
    {
        IEnumerable<GroupSnapshot> visible = nodes
            .SelectMany(node => node.Groups)
            .Where(part => seesGroup(part.Name))
            .Select(part => seesOrigins ? part : part with { OriginName = null });
        GroupSnapshot[] groups =
            [.. GroupSnapshot.Merge(visible, MaxPatterns).OrderByDescending(group => group.Rows.Sum(row => row.Reads))];
        return new AnalysisReport
        {
            WindowSeconds = nodes.Select(node => node.WindowSeconds).DefaultIfEmpty().Max(),
            HistorySeconds = nodes.Select(node => node.HistorySeconds).DefaultIfEmpty().Min(),
            Members = nodes.Length,
            MissingMembers = [],
            DotnetClients = nodes.Sum(node => node.Clients),
            MissingDotnetClients = nodes.Sum(node => node.MissingClients),
            Findings = Rank(groups.SelectMany(group => new WorkloadAdvisor(group).Advise())),
            Traffic = Summarize(groups),
            RequestLatency = DurationHistogram.Sum(groups.Select(group => group.RequestDurations)).Summarize(),
            LoadLatency = DurationHistogram.Sum(groups.Select(group => group.LoadDurations)).Summarize(),
            Groups = [.. groups.Select(Describe).Where(group => group.Patterns.Count > 0)],
            Clients = [],
        };
    }

    /// <summary>Moves the findings about failing requests to the front, and then those about wrong results.</summary>
    public static AnalysisFinding[] Rank(IEnumerable<AnalysisFinding> findings) =>
    [
        .. findings
            .OrderByDescending(static finding => HealthProblem.GetSeverity(finding.Code))
            .ThenByDescending(static finding => finding.Severe)
            .ThenByDescending(static finding => finding.Code is WorkloadAdvisor.StaleValues),
    ];

    /// <summary>Returns the share of a pattern's entries that had no hit, or null if it is unknown.</summary>
    private static double? GetNeverReadRatio(PatternRow row) => row[Tally.TrackedEntries] < MinTrackedEntries
        ? null
        : Math.Round((double)row[Tally.UnreadTrackedEntries] / row[Tally.TrackedEntries], 2);

    private static GroupAnalysis Describe(GroupSnapshot group) => new()
    {
        Name = group.Name,
        Traffic = Summarize([group]),
        Origin = DescribeOrigin(group),
        MemoryEstimated = group.IsMemoryEstimated,
        ScannedPercent = 100 - group.UnscannedPercent,
        Audited = group.IsAudited,
        Patterns =
        [
            .. group.Rows
                .OrderBy(row => row.Pattern is PatternTable.OtherKeys)
                .ThenByDescending(row => row[Tally.Bytes])
                .Select(row => Describe(row, group)),
        ],
        MissedKeys = group.MissedKeys,
        LargestKeys = group.LargestKeys,
    };

    private static OriginAnalysis? DescribeOrigin(GroupSnapshot group)
    {
        if (Sum(Tally.Loads) + Sum(Tally.FailedLoads) + Sum(Tally.StaleAnswers) == 0) return null;
        return new OriginAnalysis
        {
            Name = group.OriginName,
            NotModified = Sum(Tally.NotModifiedLoads),
            NotFound = Sum(Tally.NotFoundLoads),
            Bytes = Sum(Tally.LoadedBytes),
            StaleAnswers = Sum(Tally.StaleAnswers),
            Latency = DurationHistogram.Sum([group.LoadDurations]).Summarize(),
        };

        long Sum(Tally tally) => group.Rows.Sum(row => row[tally]);
    }

    private static PatternAnalysis Describe(PatternRow row, GroupSnapshot group) => new()
    {
        Pattern = row.Pattern,
        Entries = row[Tally.Entries],
        Bytes = row[Tally.Bytes],
        NeverReadRatio = GetNeverReadRatio(row),
        Traffic = Summarize([group with { Rows = [row] }]),
        LoadMs = GetLoadMs(row),
        Audits = row[Tally.Audits],
        StaleAudits = row[Tally.StaleAudits],
    };

    private static TrafficSummary Summarize(GroupSnapshot[] groups)
    {
        PatternRow[] rows = [.. groups.SelectMany(group => group.Rows)];
        double[] saved = [.. rows.Select(row => row.Hits * GetLoadMs(row)).OfType<double>()];
        return new TrafficSummary
        {
            Reads = rows.Sum(row => row.Reads),
            Hits = rows.Sum(row => row.Hits),
            Misses = new MissCounts
            {
                Expired = Sum(Tally.Expired),
                Evicted = Sum(Tally.Evicted),
                Deleted = Sum(Tally.Deleted),
                Invalidated = Sum(Tally.Invalidated),
                Dropped = Sum(Tally.Dropped),
                OwnerChanged = Sum(Tally.OwnerChanged),
                NoRecord = rows.Sum(row => row.UnexplainedMisses),
            },
            FailedReads = Sum(Tally.FailedReads),
            FailedMisses = Sum(Tally.FailedMisses),
            Loads = Sum(Tally.Loads),
            FailedLoads = Sum(Tally.FailedLoads),
            AvoidedLoads = groups.Sum(CountAvoidedLoads),
            SavedLoadMs = saved.Length == 0 ? null : Math.Round(saved.Sum()),
            Estimated = groups.Any(group => group.AreReadsEstimated),
        };

        long Sum(Tally tally) => rows.Sum(row => row[tally]);
    }

    // In other groups, only a load shows that the keys of a pattern have an origin.
    private static long CountAvoidedLoads(GroupSnapshot group) =>
        group.Rows.Where(row => group.IsReadThrough || row[Tally.TimedLoads] > 0).Sum(row => row.Hits);

    private static double? GetLoadMs(PatternRow row) => row[Tally.TimedLoads] == 0
        ? null
        : Math.Round(row[Tally.LoadMicroseconds] / 1000.0 / row[Tally.TimedLoads], 3);
}
