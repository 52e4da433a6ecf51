using Pinyon.Diagnostics;
using Pinyon.Messages;
using Pinyon.Replication;

namespace Pinyon.Migration;

/// <summary>
/// Runs the scan and the flush that <see cref="SlotStateMachine"/> requests for one member, and logs their progress.
/// Calls must not run concurrently.
/// </summary>
/// <param name="name">The member's name.</param>
/// <param name="stream">The replication stream to the member.</param>
/// <param name="scanners">The scanners of all groups.</param>
/// <param name="coordinator">Receives the completions.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class PeerSynchronizer(
    string name,
    ReplicationStream stream,
    IEnumerable<SlotScanner> scanners,
    SlotCoordinator coordinator,
    NodeContext node)
    : IDisposable
{
    /// <summary>How long sealed slots may stay unserved while their last writes are being sent.</summary>
    private static readonly TimeSpan SealTimeout = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan LogInterval = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan BacklogPollInterval = TimeSpan.FromMilliseconds(20);

    private volatile PeerState _peer = new(name);
    private CancellationTokenSource? _scanCancellation;
    private CancellationTokenSource? _flushCancellation;
    private volatile SlotScan? _migrationScan;
    private volatile bool _isDisposed;
    private bool _canSend;
    private Task _backlog = Task.CompletedTask;

    /// <summary>The entries of the ended migration scans that the log has not reported yet.</summary>
    private long _scannedEntries;

    /// <summary>The slot of each key that was queued when the member returned. These migrate without a scan.</summary>
    private List<int> _missedSlots = [];

    /// <summary>The latest scan of the running migration to the member, or null.</summary>
    public SlotScan? MigrationScan => _migrationScan;

    /// <summary>
    /// Starts and stops work to match the member's state, which the cluster view must already reflect.
    /// </summary>
    public void Update(PeerState peer, bool canSend)
    {
        PeerState before = _peer;
        _peer = peer;
        if (canSend && !_canSend) _missedSlots = stream.GetQueuedSlots();
        _canSend = canSend;
        LogMigration(before, peer);
        stream.SetPaused(!canSend || peer.IsStreamHeld);
        if (!canSend && peer.Synced.IsEmpty) stream.Clear();
        if (peer.Scan != before.Scan) Restart(ref _scanCancellation, peer.Scan, StartScan);
        if (peer.Flush != before.Flush) Restart(ref _flushCancellation, peer.Flush, StartFlush);
        if (peer.HasBacklog && canSend && _backlog.IsCompleted) node.Tasks.Observe(_backlog = WaitForBacklogAsync());
    }

    public void Dispose()
    {
        _isDisposed = true;
        _scanCancellation?.Cancel();
        _flushCancellation?.Cancel();
        stream.SetPaused(true);
    }

    private static void Restart(
        ref CancellationTokenSource? cancellation, SyncRequest? request, Action<SyncRequest, CancellationToken> start)
    {
        cancellation?.Cancel();
        cancellation = request is null ? null : new CancellationTokenSource();
        if (request is not null) start(request, cancellation!.Token);
    }

    private void StartScan(SyncRequest request, CancellationToken cancellationToken)
    {
        long startedAt = node.Time.Now;
        SlotStatus status = _peer.Status!;
        bool isMerge = request.Slots.Overlaps(status.Owned | status.Yielded);
        var scan = new SlotScan(name, request.Slots, node.TimeProvider, cancellationToken)
        {
            // A merge runs at full speed, because entries are stale or missing until it completes.
            IsThrottled = () => request.IsMigration && !isMerge && coordinator.Pacer.MayThrottle(startedAt),
            OutdatedAtMember = _peer.Covered - status.Owned,
            MigrationCounters = request.IsMigration ? node.Counters : null,
        };
        if (request.IsMigration)
        {
            EndMigrationScan();
            _migrationScan = scan;
        }

        node.Tasks.Run(() => ScanAsync(request, scan));
    }

    private async Task ScanAsync(SyncRequest request, SlotScan scan)
    {
        // An earlier status that is still in transit may omit the slots, and would make the member drop their entries.
        SlotStatus? reply = await coordinator.DeliverStatusAsync(name, scan.CancellationToken);

        // Use the reply, because the status that started the scan may be from before the member noticed an outage.
        if (reply is not null) scan.OutdatedHere = reply.Covered;

        using ITimer progress = node.TimeProvider.CreateTimer(
            _ => NodeLog.MigrationProgress(node.Logger, name, scan.Entries, Quantity.FormatSize(scan.Bytes)),
            state: null,
            dueTime: LogInterval,
            period: LogInterval);
        try
        {
            await Task.WhenAll(scanners.Select(scanner => scanner.SendAsync(scan)));
        }
        catch (Exception exception) when (exception is not OperationCanceledException)
        {
            // Start over later, because no other scan to the member starts while this one is unfinished.
            await Task.Delay(LogInterval, node.TimeProvider, scan.CancellationToken);
            await coordinator.ApplyAsync(machine => machine.OnResyncNeeded(name));
            throw;
        }

        if (!request.IsMigration && scan.Entries > 0)
        {
            NodeLog.ReplicaResynced(node.Logger, name, scan.Slots.Count, scan.Entries, Quantity.FormatSize(scan.Bytes));
        }

        await coordinator.OnScanCompletedAsync(name, request);
    }

    private void StartFlush(SyncRequest request, CancellationToken cancellationToken)
    {
        Task flush = stream.FlushAsync(request.Slots);
        node.Tasks.Run(async () =>
        {
            try
            {
                TimeSpan timeout = request.IsMigration ? SealTimeout : Timeout.InfiniteTimeSpan;
                await flush.WaitAsync(timeout, node.TimeProvider, cancellationToken);

                // The next owner does not know who has cached the sealed keys, so its writes could not invalidate them.
                if (request.IsMigration) await coordinator.InvalidateCopiesAsync(request.Slots);
                await coordinator.ApplyAsync(machine => machine.OnFlushCompleted(name, request));
            }
            catch (TimeoutException)
            {
                await coordinator.ApplyAsync(machine => machine.OnFlushTimedOut(name, request));
            }
        });
    }

    private async Task WaitForBacklogAsync()
    {
        while (_peer is { HasBacklog: true, IsUp: true } && !_isDisposed)
        {
            await Task.Delay(BacklogPollInterval, node.TimeProvider, node.Tasks.Stopping);
            if (!stream.IsBackedUp) await coordinator.ApplyAsync(machine => machine.RecordBacklog(name, false));
        }
    }

    private void LogMigration(PeerState before, PeerState peer)
    {
        if (before.Migrating.IsEmpty && !peer.Migrating.IsEmpty)
        {
            NodeLog.MigrationStarted(node.Logger, peer.Migrating.Count, name);
        }

        long migratedSlots = peer.MigratedSlotCount - before.MigratedSlotCount;
        bool isIdle = peer.Migrating.IsEmpty && peer.Scan?.IsMigration is not true;
        if (isIdle) EndMigrationScan();
        if (migratedSlots > 0)
        {
            node.Counters.SlotsMigrated.Add(migratedSlots);
            long entries = _scannedEntries + _missedSlots.RemoveAll((before.Migrating - peer.Migrating).Contains);
            NodeLog.MigrationCompleted(node.Logger, (int)migratedSlots, name, entries);
        }

        if (isIdle || migratedSlots > 0) _scannedEntries = 0;
        if (isIdle && migratedSlots > 0) _missedSlots = [];
    }

    private void EndMigrationScan()
    {
        _scannedEntries += _migrationScan?.Entries ?? 0;
        _migrationScan = null;
    }
}
