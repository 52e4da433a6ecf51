using Pinyon.Analysis;

namespace Pinyon.Reports;

/// <summary>The reports of all members, as one node collected them.</summary>
/// <param name="Self">The name of the node that collected the reports.</param>
/// <param name="Members">One row for each member that is alive or suspect, sorted by name.</param>
internal sealed record ClusterReport(string Self, IReadOnlyList<MemberStatus> Members)
{
    /// <summary>Builds the analysis from the members' observations.</summary>
    public AnalysisReport Analyze(Func<string, bool> seesGroup, bool seesNodes, DateTimeOffset now)
    {
        NodeSnapshot[] nodes = [.. Members.Select(member => member.Report?.Analysis).OfType<NodeSnapshot>()];
        AnalysisReport report = ReportBuilder.Build(nodes, seesGroup, now) with
        {
            MissingMembers = [.. Members.Where(member => member.Report is null).Select(member => member.Member.Name)],
        };
        return seesNodes ? report : report with { DotnetClients = 0, MissingDotnetClients = 0 };
    }

    /// <summary>Adds up the statistics and merges the hot keys that the members reported for a group.</summary>
    public GroupSummary Summarize(string group)
    {
        GroupReport[] parts =
            [.. Members.SelectMany(member => member.Report?.Groups ?? []).Where(part => part.Name == group)];
        IEnumerable<MemberStatus> missing = Members.Where(member => member.Report is null);
        return new GroupSummary(
            GroupTotals.Sum(parts.Select(part => part.Totals)),
            HotKeyReport.Merge(parts.SelectMany(part => part.HotKeys)),
            [.. missing.Select(member => member.Member.Name)]);
    }
}
