using Pinyon.Reports;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Server.Rest.Cluster;

/// <summary>Converts the reports that members exchange to the JSON types of the REST API.</summary>
internal static class ReportMapper
{
    public static ClusterInfo ToInfo(ClusterReport cluster) =>
        new() { Self = cluster.Self, Members = [.. cluster.Members.Select(ToInfo)] };

    public static NodeInfo ToInfo(MemberReport report) => new()
    {
        Name = report.Name,
        Version = report.Version,
        Protocol = report.Protocol,
        Status = report.Status,
        NotReadyReason = report.NotReadyReason,
        Problems = [.. report.Problems.Select(ToInfo)],
        RunId = $"{report.RunId:x16}",
        Time = report.Time,
        UptimeMs = report.UptimeMs,
        RingChecksum = $"{report.RingChecksum:x16}",
        ServedSlots = report.ServedSlots,
        Migration = new MigrationInfo
        {
            SlotsMigrating = report.Migration.SlotsMigrating,
            SlotsImporting = report.Migration.SlotsImporting,
            Progress = report.MigrationProgress is { } progress ? Math.Round(progress, 3) : null,
            SlotsMigrated = report.Migration.SlotsMigrated,
            EntriesSent = report.Migration.Entries,
            BytesSent = report.Migration.Bytes,
        },
        Memory = new MemoryInfo
        {
            UsedBytes = report.UsedBytes,
            BudgetBytes = report.BudgetBytes,
            ProcessBytes = report.ProcessBytes,
            LimitBytes = report.MemoryLimitBytes,
            Overcommitted = report.IsMemoryOvercommitted,
        },
        OpenFiles = report.OpenFiles,
        OpenFileLimit = report.OpenFileLimit,
        PeerCertificateExpiry = report.PeerCertificateExpiry,
        HttpsCertificateExpiry = report.HttpsCertificateExpiry,
        Settings = report.Settings,
        Groups = [.. report.Groups.Select(ToInfo)],
        UnreachableMembers = report.UnreachableMembers,
    };

    /// <summary>Returns a group's settings without statistics.</summary>
    public static GroupInfo ToInfo(GroupOptions group) => new()
    {
        Name = group.Name,
        ReplicaCount = group.ReplicaCount,
        TtlMs = (long?)group.WrittenTimeToLive?.TotalMilliseconds,
        IdleMs = (long?)group.TimeToIdle?.TotalMilliseconds,
        HasLoader = group.HasLoader,
        Settings = GroupReport.DescribeSettings(group),
    };

    public static GroupInfo AddStatistics(GroupInfo group, GroupSummary summary) => group with
    {
        Statistics = ToCounts(summary.Totals),
        HotKeys = [.. summary.HotKeys.Select(ToInfo)],
        MissingMembers = summary.MissingMembers,
    };

    private static MemberInfo ToInfo(MemberStatus status) => new()
    {
        Name = status.Member.Name,
        Address = $"{status.Member.Address}",
        Zone = status.Member.Zone.Length == 0 ? null : status.Member.Zone,
        Weight = status.Member.Weight,
        State = status.State,
        AssignedSlots = status.AssignedSlots,
        RoundTripMs = status.Report is null ? null : Math.Round(status.RoundTrip.TotalMilliseconds, 1),
        ClockOffsetMs = status.Report is null ? null : Math.Round(status.ClockOffset.TotalMilliseconds, 1),
        Error = status.Error,
        Report = status.Report is { } report ? ToInfo(report) : null,
    };

    private static NodeProblem ToInfo(HealthProblem problem) =>
        new() { Code = problem.Code, Message = problem.Message, Advice = problem.Advice, Severe = problem.IsSevere() };

    private static NodeGroupInfo ToInfo(GroupReport group) => new()
    {
        Name = group.Name,
        Declared = group.IsDeclared,
        Statistics = ToCounts(group.Totals),
        UnevictableUsage = group.UnevictableUsage > 0 ? Math.Round(group.UnevictableUsage, 3) : null,
        HotKeys = [.. group.HotKeys.Select(ToInfo)],
        Settings = group.Settings,
    };

    private static HotKeyInfo ToInfo(HotKeyReport hot)
    {
        (string? key, byte[]? keyBase64) = KeyedItem.Encode(hot.Key);
        return new HotKeyInfo
        {
            Key = key,
            KeyBase64 = keyBase64,
            Truncated = hot.IsTruncated,
            ReadsPerSecond = Math.Round(hot.ReadsPerSecond, 2),
        };
    }

    private static GroupCounts ToCounts(GroupTotals totals) => new()
    {
        Reads = totals.Reads,
        Hits = totals.Hits,
        Writes = totals.Writes,
        Loads = totals.Loads,
        LoadErrors = totals.LoadErrors,
        Failures = totals.Failures,
        Evictions = totals.Evictions,
        Entries = totals.Entries,
        UsedBytes = totals.UsedBytes,
        BudgetBytes = totals.BudgetBytes,
    };
}
