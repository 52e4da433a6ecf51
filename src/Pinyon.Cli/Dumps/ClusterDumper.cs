using Pinyon.Cli.Client;
using Pinyon.Cli.Output;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Dumps;

/// <summary>Dumps groups, and starts over if slots move meanwhile, because a scan can then miss keys.</summary>
internal sealed class ClusterDumper(
    NodeClient client, TimeProvider time, IReadOnlyList<GroupInfo> groups, DumpDestination destination)
{
    private const int MaxAttempts = 3;

    /// <summary>The longest wait for a slot migration. A join is throttled for at most one minute.</summary>
    private static readonly TimeSpan MigrationTimeout = TimeSpan.FromMinutes(2);

    private volatile Func<ProgressState> _getProgress = () => new ProgressState("Starting");

    public ProgressState GetProgress() => _getProgress();

    public async Task<DumpSummary> DumpAsync(CancellationToken cancellationToken)
    {
        for (int attempt = 1; ; attempt++)
        {
            SlotLayout? before = await WaitForMigrationAsync(cancellationToken);
            DumpSummary summary = await WriteAsync(EstimateEntries(before), attempt, cancellationToken);
            if (before is null) return summary;

            bool isUnchanged = before.IsSettled && before == await SlotLayout.ReadAsync(client, cancellationToken);
            bool canRepeat = destination.IsFile && before.IsSettled && attempt < MaxAttempts;
            if (isUnchanged || !canRepeat) return summary with { Complete = summary.Complete ?? isUnchanged };
        }
    }

    /// <summary>Returns the layout once it has settled or the wait times out, or null if it is hidden.</summary>
    private async Task<SlotLayout?> WaitForMigrationAsync(CancellationToken cancellationToken)
    {
        long start = time.GetTimestamp();
        while (true)
        {
            SlotLayout? layout = await SlotLayout.ReadAsync(client, cancellationToken);
            if (layout is not { IsSettled: false } || time.GetElapsedTime(start) >= MigrationTimeout) return layout;

            _getProgress = () => new ProgressState("Waiting for a node to join or leave");
            await Task.Delay(NodeClient.RetryDelay, time, cancellationToken);
        }
    }

    /// <summary>Estimates the number of entries from statistics that include replicas. 0 means unknown.</summary>
    private long EstimateEntries(SlotLayout? layout) => layout is { OwnerCount: > 0 }
        ? groups.Sum(group => (group.Statistics?.Entries ?? 0) / Math.Min(group.ReplicaCount + 1, layout.OwnerCount))
        : 0;

    private async Task<DumpSummary> WriteAsync(long estimate, int attempt, CancellationToken cancellationToken)
    {
        var header = new DumpHeader(time.GetUtcNow().ToUnixTimeMilliseconds(), [.. groups.Select(group => group.Name)]);
        using var writer = new DumpWriter(destination.Begin(), header);
        var exporter = new EntryExporter(client, time, writer);
        string activity = attempt == 1 ? "Dumping" : "Dumping again";
        _getProgress = () => new ProgressState(
            $"{activity}: {Format.Count(exporter.Entries, "entry", "entries")}",
            estimate > 0 ? (double)exporter.Entries / estimate : null);

        foreach ((int index, string group) in header.Groups.Index())
        {
            await exporter.ExportAsync(group, index, cancellationToken);
        }

        writer.Complete();
        bool? isComplete = exporter.UsedFallback ? false : null;
        return new DumpSummary(header.Groups, exporter.Entries, writer.Length, exporter.Changed, isComplete);
    }
}
