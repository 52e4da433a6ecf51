using Pinyon.Cli.Members;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Top;

/// <summary>Computes rates from consecutive reports of the members.</summary>
/// <remarks>
/// Each member's rates come from its own counters and its own uptime. A member that joins, restarts or replies late
/// therefore does not distort the rates of the cluster.
/// </remarks>
/// <param name="selectedGroup">The only group to include, or null for all groups.</param>
internal sealed class TopSampler(string? selectedGroup)
{
    private const int MaxHotKeys = 10;

    private ILookup<string, NodeInfo>? _previousReports;

    /// <summary>Returns the activity since the previous call. The first sample has sizes and hot keys only.</summary>
    public TopSample Add(ClusterInfo cluster, DateTimeOffset now)
    {
        NodeInfo[] reports = [.. cluster.Members.Select(member => member.Report).OfType<NodeInfo>()];
        TopRow[][] groupsByMember = [.. cluster.Members.Select(member => MeasureGroups(member.Report))];
        _previousReports = reports.ToLookup(report => report.Name, StringComparer.Ordinal);

        TopRow[] memberRows = [.. cluster.Members.Zip(groupsByMember, SumMember)];
        IEnumerable<TopRow> groupRows = groupsByMember
            .SelectMany(groups => groups)
            .GroupBy(group => group.Name, StringComparer.Ordinal)
            .Select(parts => TopRow.Sum(parts) with { Name = parts.Key })
            .OrderBy(group => group.Name, StringComparer.Ordinal);
        return new TopSample(now, TopRow.Sum(memberRows), memberRows, [.. groupRows], [.. FindHotKeys(reports)]);
    }

    private TopRow SumMember(MemberInfo member, TopRow[] groups)
    {
        TopRow sum = TopRow.Sum(groups) with { Name = member.Name, State = MemberText.GetState(member) };
        return selectedGroup is null ? sum with { BudgetBytes = member.Report?.Memory.BudgetBytes } : sum;
    }

    private IEnumerable<NodeGroupInfo> SelectGroups(NodeInfo report) =>
        report.Groups.Where(group => selectedGroup is null || group.Name == selectedGroup);

    private TopRow[] MeasureGroups(NodeInfo? report)
    {
        if (report is null) return [];
        NodeInfo? previous = _previousReports?[report.Name]
            .FirstOrDefault(each => each.RunId == report.RunId && each.UptimeMs < report.UptimeMs);
        double seconds = (report.UptimeMs - (previous?.UptimeMs ?? 0)) / 1000.0;
        return [.. SelectGroups(report).Select(group =>
            Measure(group, previous?.Groups.FirstOrDefault(each => each.Name == group.Name)?.Statistics, seconds))];
    }

    private static TopRow Measure(NodeGroupInfo group, GroupCounts? before, double seconds)
    {
        GroupCounts now = group.Statistics;
        return new TopRow
        {
            Name = group.Name,
            ReadsPerSecond = GetRate(counts => counts.Reads),
            HitsPerSecond = GetRate(counts => counts.Hits),
            WritesPerSecond = GetRate(counts => counts.Writes),
            LoadsPerSecond = GetRate(counts => counts.Loads),
            EvictionsPerSecond = GetRate(counts => counts.Evictions),
            Entries = now.Entries,
            UsedBytes = now.UsedBytes,
            BudgetBytes = now.BudgetBytes,
        };

        // A counter can decrease, for example when a member drops a group and creates it again.
        double? GetRate(Func<GroupCounts, long> counter) =>
            before is null ? null : Math.Max(counter(now) - counter(before), 0) / seconds;
    }

    // Returns the cluster's most frequently read keys. Sums each key's read rates over all reports, because the key's
    // owner and every member that has the key in its near cache report only the reads that they served.
    private IEnumerable<TopKey> FindHotKeys(NodeInfo[] reports) => reports
        .SelectMany(SelectGroups)
        .SelectMany(group => group.HotKeys, (group, hot) => (Group: group.Name, Hot: hot))
        .GroupBy(each => (each.Group, Bytes: Convert.ToBase64String(each.Hot.GetKeyBytes())), each => each.Hot)
        .Select(parts => new TopKey
        {
            Group = parts.Key.Group,
            Key = parts.First().Key,
            KeyBase64 = parts.First().KeyBase64,
            Truncated = parts.First().Truncated,
            ReadsPerSecond = Math.Round(parts.Sum(part => part.ReadsPerSecond), 2),
        })
        .OrderByDescending(key => key.ReadsPerSecond)
        .Take(MaxHotKeys);
}
