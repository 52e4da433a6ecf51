using Pinyon.Diagnostics;
using Pinyon.Placement;
using Pinyon.Replication;
using Pinyon.Views;

namespace Pinyon.Migration;

/// <summary>Hands over this node's slots before it stops, and gives up when that makes no progress.</summary>
/// <param name="slots">Migrates the slots.</param>
/// <param name="scanners">The scanners of all groups. Each enumeration reflects the groups at that time.</param>
/// <param name="replication">The activity and the rate limit of the scans.</param>
/// <param name="views">The source of the current cluster view.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class GracefulLeave(
    SlotCoordinator slots,
    IEnumerable<SlotScanner> scanners,
    ReplicationContext replication,
    ViewPublisher views,
    NodeContext node)
{
    /// <summary>How many times a leave may send the node's keys before more keys no longer count as progress.</summary>
    private const int MaxLeavePasses = 4;

    /// <summary>Hands over all slots and replicas, for a graceful leave.</summary>
    /// <param name="timeout">The time without progress after which this method gives up and returns.</param>
    /// <param name="cancellationToken">Stops waiting.</param>
    public async Task RunAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        bool isFirst = !views.LocalState.IsLeaving;
        views.LocalState.IsLeaving = true;
        if (!slots.HasStarted) return;

        // Handed-over slots count as progress, and so does a limited number of scanned keys. Neither the clients'
        // writes nor scans that keep starting over can then prolong the leave forever.
        ScanActivity scans = replication.Scans;
        long maxAcceptedKeys = scans.AcceptedKeys + MaxLeavePasses * scanners.Sum(scanner => scanner.KeyCount);
        scans.RestartIdleTime();
        Task handOver = HandOverAsync();
        node.Tasks.Observe(handOver);
        try
        {
            TimeSpan remaining = timeout;
            while (!await handOver.CompletesWithinAsync(remaining, node.TimeProvider, cancellationToken))
            {
                if (timeout == TimeSpan.Zero || scans.AcceptedKeys > maxAcceptedKeys) return;

                // Waiting for a low rate limit or for processor time is not a stall.
                TimeSpan expectedDelay = replication.RateLimiter.LongestDelay + views.LocalState.Health.GracePeriod;
                remaining = timeout + expectedDelay - scans.IdleTime;
                if (remaining <= TimeSpan.Zero) return;
            }
        }
        finally
        {
            if (isFirst && !handOver.IsCompleted) LogUnmigratedSlots(cancellationToken.IsCancellationRequested);
        }
    }

    private async Task HandOverAsync()
    {
        slots.Apply(static machine => machine.OnLeaving());
        int leastRemaining = int.MaxValue;
        await slots.WaitUntilAsync(RecordProgress, CancellationToken.None);

        // Deliver the final status, so that no member takes this node's exit for a loss of slots.
        slots.Apply(static machine => machine.OnRoundRequested());
        await slots.WaitUntilAsync(static machine => machine.CanExit, CancellationToken.None);

        bool RecordProgress(SlotStateMachine machine)
        {
            int remaining = machine.Owned.Count + machine.Stored.Any.Count;
            if (remaining < leastRemaining) replication.Scans.RestartIdleTime();
            leastRemaining = Math.Min(leastRemaining, remaining);
            return machine.CanExit;
        }
    }

    private void LogUnmigratedSlots(bool isCancelled)
    {
        SlotSet migrating = views.Current.States.Migrating;
        long entries = scanners.Sum(scanner => scanner.CountEntries(migrating));
        long missing = entries - slots.MigrationScans.Sum(scan => scan.Entries);
        if (missing <= 0) return;
        string advice = isCancelled
            ? "The shutdown was cut short. Send a server only one signal, and give an application a longer "
                + "HostOptions.ShutdownTimeout."
            : $"It made no progress. Check the other members, or increase {node.DescribeOption("MigrationTimeout")}.";
        NodeLog.MigrationTimedOut(node.Logger, migrating.Count, missing, entries, advice);
    }
}
