using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Diagnostics;
using Pinyon.Messages;
using Pinyon.Routing;

namespace Pinyon.Replication;

/// <summary>
/// Sends one group's entries to other members, for waiting writes, replication streams and scans. It reads each entry's
/// current state at the time of sending.
/// </summary>
/// <param name="options">The group's options.</param>
/// <param name="entries">Reads the group's entries for replication.</param>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="context">The replication streams of this node.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class ReplicationSender(
    GroupOptions options, ReplicaStore entries, ViewPublisher views, ReplicationContext context, NodeContext node)
    : IReplicationSource, IDisposable
{
    /// <summary>How long to wait for a member to accept entries for which no writer waits.</summary>
    private static readonly TimeSpan BackgroundTimeout = TimeSpan.FromSeconds(3);

    /// <summary>
    /// The size of keys and values, in bytes, at which no more entries are added to a call. Even with one more entry,
    /// the call stays below the limit that members accept.
    /// </summary>
    private const long MaxBytesPerCall = 4 << 20;

    private const int InitialBatchCapacity = 512;

    private readonly CancellationTokenSource _disposed = new();
    private volatile ReplicaCounts _counts = new(options.ReplicaCount);

    public string Group => options.Name;

    /// <summary>The group's replica count on each member, which determines the members that receive a write.</summary>
    public ReplicaCounts Counts
    {
        get => _counts;
        set => _counts = value;
    }

    /// <summary>Whether the group has been dropped, or the node is shutting down.</summary>
    public bool IsDisposed => _disposed.IsCancellationRequested;

    /// <summary>The number of entries that replicas have accepted, counted once per replica.</summary>
    public StripedCounter Replicated { get; } = new();

    /// <summary>The number of entries that a replica did not accept, counted once per replica.</summary>
    public StripedCounter Skipped { get; } = new();

    /// <summary>
    /// Returns true if a write must be retried, because the member did not reply or is not ready for it.
    /// </summary>
    public static bool NeedsRetry(PeerResult? result) =>
        result is null or { Status: PeerStatus.Busy or PeerStatus.Refused };

    /// <summary>Returns whether a member receives the group's writes to a slot.</summary>
    public bool IsRecipient(PeerSlots peer, int slot) =>
        peer.Outgoing[Counts.GetCount(peer.Member.Name)].Contains(slot);

    /// <summary>Returns the slots whose entries of this group a member receives.</summary>
    public SlotSet GetSlotsReplicatedTo(string member) =>
        views.Current.States.FindPeer(member)?.Outgoing[Counts.GetCount(member)] ?? SlotSet.Empty;

    /// <summary>Returns the replication stream to a member, or null if the member has just been forgotten.</summary>
    public ReplicationStream? FindStream(string member) => context.Streams.GetValueOrDefault(member);

    /// <summary>Queues writes in the replication stream to a member.</summary>
    public void Mark(string member, params ReadOnlySpan<ReplicaWrite> writes) => FindStream(member)?.Mark(this, writes);

    /// <summary>Sends writes to a replica while the writer waits.</summary>
    /// <returns>One result for each write, which is null if there was no reply in time.</returns>
    public Task<PeerResult?[]> ReplicateAsync(MemberLink replica, ReplicaWrite[] writes, Deadline deadline)
    {
        var call = new ReplicationCall(Group, replica, views, node) { ReplyDeadline = deadline };
        return ReplicateAsync(call, writes, scan: null);
    }

    /// <inheritdoc/>
    public Task<IReadOnlyList<ReplicaWrite>> SendAsync(string member, IReadOnlyList<ReplicaWrite> writes) =>
        SendInBackgroundAsync(member, writes, scan: null);

    /// <summary>Sends a batch of a scan, subject to the node's migration rate limit.</summary>
    /// <returns>The writes that the member did not accept.</returns>
    public Task<IReadOnlyList<ReplicaWrite>> SendScannedAsync(SlotScan scan, IReadOnlyList<ReplicaWrite> writes) =>
        SendInBackgroundAsync(scan.Member, writes, scan);

    /// <summary>
    /// Tells a member to drop its entries that may have been removed. Returns whether the member replied.
    /// </summary>
    public async Task<bool> TrySendAsync(string member, ForgottenRemovals removals)
    {
        ClusterView view = views.Current;
        if (view.FindLink(member) is not { } link) return false;
        PeerHeader header = ReplicationCall.CreateHeader(view, node.Clock.Now);
        var request = new PeerRequest(PeerOperation.DropEntries, Group, header, [new PeerItem { Detail = removals }]);
        try
        {
            await link.SendAsync(request, BackgroundTimeout, CancellationToken.None);
            return true;
        }
        catch (PeerException)
        {
            return false;
        }
    }

    /// <summary>Cancels background replication. Calls for which a writer is waiting continue.</summary>
    public void Dispose() => _disposed.Cancel();

    /// <summary>Adds the results of a call to the replication counters.</summary>
    public void Count(in PeerResult? result)
    {
        if (result?.Status is PeerStatus.Stored) Replicated.Add(1);
        else if (!NeedsRetry(result) && result?.Status is not PeerStatus.ConditionFailed) Skipped.Add(1);
    }

    private async Task<IReadOnlyList<ReplicaWrite>> SendInBackgroundAsync(
        string member, IReadOnlyList<ReplicaWrite> writes, SlotScan? scan)
    {
        SlotSet slots = IsDisposed ? SlotSet.Empty : GetSlotsReplicatedTo(member);
        ReplicaWrite[] needed = writes as ReplicaWrite[] ?? [.. writes];
        if (!Array.TrueForAll(needed, IsNeeded)) needed = Array.FindAll(needed, IsNeeded);
        if (needed.Length == 0 || views.Current.FindLink(member) is not { } link) return needed;
        try
        {
            var call = new ReplicationCall(Group, link, views, node) { IsBackground = true };
            PeerResult?[] results = await ReplicateAsync(call, needed, scan);
            return Array.Exists(results, NeedsRetry) ? [.. needed.Where((_, i) => NeedsRetry(results[i]))] : [];
        }
        catch (Exception exception) when (exception is OperationCanceledException or ObjectDisposedException)
        {
            return needed; // The scan was stopped, the link was closed, or the group is being disposed.
        }

        bool IsNeeded(ReplicaWrite write) => slots.Contains(write.Key.Slot);
    }

    // Sends entries to a member in calls of a few megabytes each, and returns one result for each write.
    private async Task<PeerResult?[]> ReplicateAsync(ReplicationCall call, ReplicaWrite[] writes, SlotScan? scan)
    {
        var results = new PeerResult?[writes.Length];
        CancellationToken cancellationToken = call.IsBackground ? _disposed.Token : CancellationToken.None;
        try
        {
            for (int next = 0; next < writes.Length && call.Replica.State is not LinkState.Down;)
            {
                if (call.IsBackground) call.ReplyDeadline = Deadline.After(BackgroundTimeout, node.TimeProvider);
                long sent = call.BytesSent;
                PeerItem[] items = ReadBatch(writes.AsSpan(next));
                if (items.Length > 0)
                {
                    await call.ReplicateAsync(items, new(results, next, items.Length), cancellationToken);
                    next += items.Length;
                }
                else
                {
                    results[next] = await call.ReplicateAsync(writes[next], entries, cancellationToken);
                    next++;
                }

                if (scan is null) continue;
                await node.MigrationRateLimiter.ThrottleAsync(call.BytesSent - sent, scan.CancellationToken);
            }
        }
        catch (PeerException)
        {
            // The results received before the failure remain valid, and the others stay null.
        }

        foreach (ref readonly PeerResult? result in results.AsSpan()) Count(result);
        return results;
    }

    /// <summary>
    /// Reads the entries for one call, stopping at the size limit or before the first large value. Returns an empty
    /// array if the first value is large.
    /// </summary>
    private PeerItem[] ReadBatch(ReadOnlySpan<ReplicaWrite> writes)
    {
        var items = new PeerItem[Math.Min(writes.Length, InitialBatchCapacity)];
        int count = 0;
        for (long bytes = 0; count < writes.Length && bytes < MaxBytesPerCall; count++)
        {
            if (count == items.Length) Array.Resize(ref items, Math.Min(writes.Length, 2 * count));
            if (!entries.TryRead(writes[count], out items[count])) break;
            bytes += items[count].Key.Bytes.Length + items[count].Value.Length;
        }

        return count == items.Length ? items : items[..count];
    }
}
