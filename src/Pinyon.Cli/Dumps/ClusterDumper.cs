using Pinyon.Cli.Client;
using Pinyon.Cli.Output;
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
        long estimate = await EstimateEntriesAsync(cancellationToken);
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

        writer.Complete();
        bool isComplete = !exporter.UsedFallback && exporter.TooLarge == 0;
        return new DumpSummary(
            header.Groups, exporter.Entries, writer.Length, exporter.Changed, exporter.TooLarge, isComplete);
    }

    /// <summary>Estimates the number of entries from statistics that include replicas. 0 means unknown.</summary>
    private async Task<long> EstimateEntriesAsync(CancellationToken cancellationToken)
    {
        ClusterInfo cluster;
        try
        {
            cluster = await client.GetAsync("/v1/members", ClusterJsonContext.Default.ClusterInfo, cancellationToken);
        }
        catch (NodeException exception) when (exception.Status == 403)
        {
            return 0;
        }

        int owners = cluster.Members.Count(member => member.Report is { ServedSlots: > 0 });
        return groups.Sum(group => (group.Statistics?.Entries ?? 0) / Math.Clamp(owners, 1, group.ReplicaCount + 1));
    }
}

/// <summary>The result of <c>pinyon dump</c>.</summary>
/// <param name="Groups">The dumped groups.</param>
/// <param name="Entries">The number of entries in the dump.</param>
/// <param name="Bytes">The size of the dump.</param>
/// <param name="Changed">The number of large values that were left out, because they changed or were removed.</param>
/// <param name="TooLarge">The number of collections that were left out, because the node lacks the memory.</param>
/// <param name="Complete">False if a member was down during the dump, or a collection was too large.</param>
internal sealed record DumpSummary(
    IReadOnlyList<string> Groups, long Entries, long Bytes, long Changed, long TooLarge, bool Complete);
