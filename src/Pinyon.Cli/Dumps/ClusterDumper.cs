using System.Text.Json.Serialization;
using Pinyon.Cli.Client;
using Pinyon.Cli.Doctor.Checks;
using Pinyon.Cli.Output;
using Pinyon.Reports;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Dumps;

/// <summary>Dumps groups, and estimates the progress.</summary>
internal sealed class ClusterDumper(
    NodeClient client, TimeProvider time, IReadOnlyList<GroupInfo> groups, DumpDestination destination)
{
    private volatile Func<ProgressState> _getProgress = () => new ProgressState("Starting");

    public ProgressState GetProgress() => _getProgress();

    public async Task<DumpSummary> DumpAsync(CancellationToken cancellationToken)
    {
        (ClusterInfo? cluster, int lostBefore) = await DiagnoseAsync(cancellationToken);
        long estimate = cluster is null ? 0 : EstimateEntries(cluster);
        var header = new DumpHeader(time.GetUtcNow().ToUnixTimeMilliseconds(), [.. groups.Select(group => group.Name)]);
        using var writer = new DumpWriter(destination.Begin(), header);
        var exporter = new EntryExporter(client, time, writer);
        _getProgress = () => new ProgressState(
            $"Dumping: {Format.Count(exporter.Entries, "entry", "entries")}",
            estimate > 0 ? (double)exporter.Entries / estimate : null);

        foreach ((int index, string group) in header.Groups.Index())
        {
            await exporter.ExportAsync(group, index, cancellationToken);
        }

        (_, int lostAfter) = await DiagnoseAsync(cancellationToken);
        writer.Complete();
        int lost = Math.Max(lostBefore, lostAfter);
        bool lacksMember = exporter.UsedFallback || groups.Any(group => group.ReplicaCount < lost);
        return new DumpSummary(header.Groups, exporter.Entries, writer.Length, exporter.Changed, exporter.TooLarge)
        {
            LacksMember = lacksMember,
        };
    }

    // The message has the same form in all versions: "Recently lost without a graceful leave: a, b."
    private static IEnumerable<string> GetLostMembers(NodeInfo report) => report.Problems
        .Where(problem => problem.Code is HealthProblem.LostMembers)
        .SelectMany(problem => problem.Message.Split(": ", 2)[^1].TrimEnd('.').Split(", "));

    /// <summary>
    /// Returns the members' diagnoses, or null if the token lacks the permission, and the number of lost members. A
    /// scan cannot reveal these members once the cluster has reassigned their slots.
    /// </summary>
    private async Task<(ClusterInfo? Cluster, int LostMembers)> DiagnoseAsync(CancellationToken cancellationToken)
    {
        try
        {
            ClusterInfo cluster = await client.GetAsync(
                "/v1/members?diagnose=true", ClusterJsonContext.Default.ClusterInfo, cancellationToken);
            return (cluster, cluster.GetReports().SelectMany(GetLostMembers).Distinct().Count());
        }
        catch (NodeException exception) when (exception.Status == 403)
        {
            GroupList list = await client.GetAsync(
                "/v1/groups?statistics=false", ClusterJsonContext.Default.GroupList, cancellationToken);
            return (null, list.LostMemberCount ?? 0);
        }
    }

    /// <summary>Estimates the number of entries from statistics that include replicas. 0 means unknown.</summary>
    private long EstimateEntries(ClusterInfo cluster)
    {
        int owners = cluster.Members.Count(member => member.Report is { ServedSlots: > 0 });
        return groups.Sum(group => (group.Statistics?.Entries ?? 0) / Math.Clamp(owners, 1, group.ReplicaCount + 1));
    }
}

/// <summary>The result of <c>pinyon dump</c>.</summary>
/// <param name="Groups">The dumped groups.</param>
/// <param name="Entries">The number of entries in the dump.</param>
/// <param name="Bytes">The size of the dump.</param>
/// <param name="Changed">The number of large values that were left out, because they kept changing.</param>
/// <param name="TooLarge">The number of collections that were left out, because the node lacks the memory.</param>
internal sealed record DumpSummary(IReadOnlyList<string> Groups, long Entries, long Bytes, long Changed, long TooLarge)
{
    /// <summary>Whether entries can be missing, because a member is down or was lost.</summary>
    [JsonIgnore]
    public bool LacksMember { get; init; }

    public bool Complete => !LacksMember && Changed == 0 && TooLarge == 0;
}
