using Pinyon.Analysis;
using Pinyon.Cli.Output;
using Pinyon.Primitives;
using Spectre.Console;

namespace Pinyon.Cli.Analyze;

/// <summary>Prints an analysis for people: the findings, the totals, each group, and the clients.</summary>
internal sealed class AnalysisPrinter(IAnsiConsole console)
{
    // The length of each list of keys. The JSON output has the complete lists.
    private const int MaxKeys = 5;

    private static readonly (string Name, string Title, Func<TrafficSummary, long> Count)[] Causes =
    [
        ("expired", "EXPIRED", traffic => traffic.Misses.Expired),
        ("evicted", "EVICTED", traffic => traffic.Misses.Evicted),
        ("deleted", "DELETED", traffic => traffic.Misses.Deleted),
        ("invalidated", "INVAL.", traffic => traffic.Misses.Invalidated),
        ("dropped after an outage", "DROPPED", traffic => traffic.Misses.Dropped),
        ("owner changed", "NEW OWNER", traffic => traffic.Misses.OwnerChanged),
        ("no record", "NO RECORD", traffic => traffic.Misses.NoRecord),
    ];

    public void Print(AnalysisReport report)
    {
        string findings = Format.Count(report.Findings.Count, "finding", "findings");
        PrintText("", StyledText.Bold(report.Findings is [] ? "No findings." : $"{findings}:"));
        foreach (AnalysisFinding finding in report.Findings) PrintFinding(finding);

        PrintCoverage(report);
        PrintTotals(report);
        foreach (GroupAnalysis group in report.Groups) PrintGroup(group);
        PrintTable(
            report.Clients,
            new("CLIENT", client => client.Name),
            new("PROTOCOL", client => client.Protocol),
            new("REQUESTS", client => FormatCount(client.Requests)) { IsNumeric = true },
            new("BYTES IN", client => Quantity.FormatSize(client.BytesReceived)) { IsNumeric = true },
            new("BYTES OUT", client => Quantity.FormatSize(client.BytesSent)) { IsNumeric = true });

        // In a small window, the findings have scrolled out of sight.
        console.WriteLine();
        PrintText("", report.Findings is [] ? "~ marks an estimate." : $"~ marks an estimate. See {findings} above.");
    }

    private static string Mark(bool isEstimated) => isEstimated ? "~" : "";

    private static string FormatCount(long count, bool isEstimated = false) => Mark(isEstimated) + count switch
    {
        >= 10_000_000 => $"{count / 1e6:N0}M",
        >= 1_000_000 => $"{count / 1e6:0.0}M",
        >= 10_000 => $"{count / 1000}k",
        _ => $"{count:N0}",
    };

    // The empty key, or a space at either end of a key, would look like the padding of its column.
    private static string FormatKey(string key) => key.Length > 0 && key.Trim() == key ? key : $"\"{key}\"";

    private static string FormatShare(long count, TrafficSummary traffic) =>
        traffic.Reads == 0 ? "-" : $"{Mark(traffic.Estimated)}{(double)count / traffic.Reads:0.0%}";

    private static string FormatSeconds(long seconds) => Format.Duration(TimeSpan.FromSeconds(seconds));

    private static string FormatMilliseconds(double? milliseconds) => milliseconds switch
    {
        null => "-",
        < 10 => $"{milliseconds:0.##}ms",
        >= 1000 and < 60_000 => $"{milliseconds / 1000:0.#}s",
        _ => Format.Duration(TimeSpan.FromMilliseconds(milliseconds.Value)),
    };

    private static string FormatLatency(Latency latency) =>
        $"median ~{FormatMilliseconds(latency.P50Ms)}, p99 ~{FormatMilliseconds(latency.P99Ms)}";

    private static string DescribeReads(TrafficSummary traffic) => traffic.Reads == 0
        ? "no reads"
        : $"{FormatCount(traffic.Reads, traffic.Estimated)} {(traffic.Reads == 1 ? "read" : "reads")}, "
            + $"{FormatShare(traffic.Hits, traffic)} hits";

    private static TextColumn<PatternAnalysis> Column(string title, Func<PatternAnalysis, string> getCell) =>
        new(title, row => getCell(row)) { IsNumeric = true };

    private void PrintFinding(AnalysisFinding finding)
    {
        string title = finding.Group is null ? finding.Code : $"{finding.Code} in group {finding.Group}";
        console.WriteLine();
        PrintText("* ", new StyledText(title, finding.Severe ? Color.Red : Color.Olive));
        PrintText("  ", finding.Message);
        PrintText(StyledText.Bold("  Next: "), finding.NextStep);
    }

    private void PrintCoverage(AnalysisReport report)
    {
        string nodes = Format.Count(report.Members, "member", "members");
        if (report.DotnetClients > 0) nodes += $" and {CountClients(report.DotnetClients)}";
        PrintHeading($"Last {FormatSeconds(report.WindowSeconds)} on {nodes}");

        List<string> missing = [.. report.MissingMembers];
        if (report.MissingDotnetClients > 0) missing.Add(CountClients(report.MissingDotnetClients));
        if (missing.Count == 0) return;

        string warning = $"{Format.Names(missing)} did not reply, so the numbers are incomplete";
        PrintField("Missing", new StyledText(warning, Color.Red));

        static string CountClients(int count) => Format.Count(count, ".NET client", ".NET clients");
    }

    private void PrintTotals(AnalysisReport report)
    {
        TrafficSummary traffic = report.Traffic;
        PrintField("Traffic", DescribeReads(traffic));
        if (traffic.FailedReads + traffic.FailedMisses is > 0 and var failed)
        {
            string count = FormatCount(failed, traffic.Estimated);
            string share = FormatShare(Math.Min(failed, traffic.Reads), traffic);
            PrintField("Failed", new StyledText($"{share} ({count})", Color.Red));
        }

        if (traffic.Hits + traffic.FailedReads < traffic.Reads)
        {
            PrintField("Misses", string.Join(", ", Causes
                .Where(cause => cause.Count(traffic) > 0)
                .Select(cause => $"{FormatShare(cause.Count(traffic), traffic)} {cause.Name}")));
        }

        PrintField("History", $"reaches back {FormatSeconds(report.HistorySeconds)}; older removals have no record");
        string saved = traffic.SavedLoadMs is { } time ? $", which saved ~{FormatMilliseconds(time)}" : "";
        string failures =
            traffic.FailedLoads > 0 ? $"{FormatCount(traffic.FailedLoads, traffic.Estimated)} failed, " : "";
        PrintField("Loads", $"{FormatCount(traffic.Loads + traffic.FailedLoads, traffic.Estimated)} run, {failures}"
            + $"{FormatCount(traffic.AvoidedLoads, traffic.Estimated)} avoided{saved}");
        PrintField("Latency", report.RequestLatency is { } requests
            ? $"requests that waited: {FormatLatency(requests)}"
            : "no request waited for a member or a loader");
        if (report.LoadLatency is { } loads) PrintField("", $"loads: {FormatLatency(loads)}");
    }

    private void PrintGroup(GroupAnalysis group)
    {
        PrintHeading($"Group {group.Name}: {DescribeReads(group.Traffic)}");
        PrintField("Audit", group.Audited
            ? Format.Count(group.Patterns.Sum(row => row.StaleAudits), "stale value", "stale values") + " in "
                + Format.Count(group.Patterns.Sum(row => row.Audits), "audited hit", "audited hits")
            : "off; set the group's audit-ratio to find stale values");
        if (group.ScannedPercent < 100)
        {
            PrintField("Scan", $"{group.ScannedPercent}% done, so large keys may be missing; repeat in a minute");
        }

        PrintPatterns(group);
        PrintTable(
            [.. group.MissedKeys.Take(MaxKeys)],
            new("MISSES", key => FormatCount(key.Misses, isEstimated: true)) { IsNumeric = true },
            new("CAUSE", key => key.Cause.Replace('_', ' ')),
            new("ABSENT", key => key.AbsentSeconds > 0 ? FormatSeconds(key.AbsentSeconds) : "-") { IsNumeric = true },
            new("MOST MISSED KEY", key => FormatKey(key.Key)));
        PrintTable(
            [.. group.LargestKeys.Take(MaxKeys)],
            new("SIZE", key => Quantity.FormatSize(key.Bytes)) { IsNumeric = true },
            new("LARGEST KEY", key => FormatKey(key.Key)));
    }

    // Two tables, without the columns that would be empty, leave space for the patterns in 80 characters.
    private void PrintPatterns(GroupAnalysis group)
    {
        TextColumn<PatternAnalysis> pattern =
            new("PATTERN", row => row.Pattern is "*" ? "(other keys)" : FormatKey(row.Pattern));
        TextColumn<PatternAnalysis>[] reads =
        [
            pattern,
            Column("READS", row => FormatCount(row.Traffic.Reads, row.Traffic.Estimated)),
            Column("HITS", row => FormatShare(row.Traffic.Hits, row.Traffic)),
            .. Causes
                .Append((Name: "failed", Title: "FAILED", Count: traffic => traffic.FailedReads))
                .Where(cause => cause.Count(group.Traffic) > 0)
                .Select(cause => Column(cause.Title, row => FormatShare(cause.Count(row.Traffic), row.Traffic))),
        ];
        PrintTable(
            [.. group.Patterns.Where(row => row.Traffic.Reads > 0).OrderByDescending(row => row.Traffic.Reads)], reads);

        List<TextColumn<PatternAnalysis>> costs =
        [
            pattern,
            Column("ENTRIES", row => FormatCount(row.Entries, group.MemoryEstimated)),
            Column("MEMORY", row => Mark(group.MemoryEstimated) + Quantity.FormatSize(row.Bytes)),
            Column("NEVER READ", row => row.NeverReadRatio is { } ratio ? $"~{ratio:0%}" : "-"),
        ];
        if (group.Traffic.SavedLoadMs is not null)
        {
            costs.Add(Column("PER LOAD", row => FormatMilliseconds(row.LoadMs)));
            costs.Add(Column("SAVED", row => row.Traffic.SavedLoadMs is { } ms ? $"~{FormatMilliseconds(ms)}" : "-"));
        }

        if (group.Audited) costs.Add(Column("STALE", row => row.Audits > 0 ? $"{row.StaleAudits}/{row.Audits}" : "-"));
        PrintTable(group.Patterns, costs.ToArray());
    }

    private void PrintTable<TRow>(IReadOnlyList<TRow> rows, params TextColumn<TRow>[] columns)
    {
        if (rows.Count == 0) return;

        console.WriteLine();
        TextLine.WriteAll(console, TextTable.Render(columns, rows, console.Profile.Width));
    }

    private void PrintHeading(string text)
    {
        console.WriteLine();
        PrintText("== ", StyledText.Bold(text));
    }

    private void PrintField(string label, StyledText text) => PrintText($"{label,-10}", text);

    private void PrintText(StyledText label, StyledText text) =>
        TextLine.WriteAll(console, TextLine.Wrap(console, label, text));
}
