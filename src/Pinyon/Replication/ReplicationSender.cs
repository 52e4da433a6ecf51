using Pinyon.Cluster;
using Pinyon.Diagnostics;
using Pinyon.Messages;
using Pinyon.Migration.Transfer;
using Pinyon.Routing;
using Pinyon.Timing;

namespace Pinyon.Replication;

/// <summary>
/// Sends one group's entries to other members, for synchronous replication, hinted handoff, resync and slot migration.
/// It reads each entry's current state at the time of sending.
/// </summary>
/// <param name="options">The group's options.</param>
/// <param name="entries">Reads the group's entries for replication.</param>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="activeMigrations">The running slot migrations.</param>
/// <param name="node">The shared services of this node.</param>
/// <param name="replicationTimeout">How long to wait for a replica to accept a batch of loaded entries.</param>
internal sealed class ReplicationSender(
    GroupOptions options,
    ReplicaStore entries,
    ViewPublisher views,
    ActiveMigrations activeMigrations,
    NodeContext node,
    TimeSpan replicationTimeout)
    : IReplicationSource, IDisposable
{
    /// <summary>
    /// How long to wait for a member to accept a batch of hints or migrated entries. No writer waits for these calls.
    /// </summary>
    private static readonly TimeSpan BackgroundTimeout = TimeSpan.FromSeconds(3);

    /// <summary>
    /// The delay before a fallback write follows a <c>moved</c> reply. During an ownership transfer, the source and the
    /// target redirect to each other.
    /// </summary>
    private static readonly TimeSpan RedirectDelay = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// The size of keys and values, in bytes, at which no more entries are added to a call. Even with one more entry,
    /// the call stays below the limit that members accept.
    /// </summary>
    private const long MaxBytesPerCall = 4 << 20;

    private const int InitialBatchCapacity = 512;

    private readonly CancellationTokenSource _disposed = new();
    private volatile ReplicaCounts _counts = new(options.ReplicaCount);

    public string Group => options.Name;

    /// <summary>The number of members, besides the owner, that store each entry of the group.</summary>
    public int ReplicaCount => options.ReplicaCount;

    /// <summary>The replica count of each member, which determines the members that receive a write.</summary>
    public ReplicaCounts Counts => _counts;

    /// <summary>Whether the group has been dropped, or the node is shutting down.</summary>
    public bool IsDisposed => _disposed.IsCancellationRequested;

    /// <summary>The number of entries that replicas have accepted, counted once per replica.</summary>
    public StripedCounter Replicated { get; } = new();

    /// <summary>The number of entries that a replica did not accept, counted once per replica.</summary>
    public StripedCounter Skipped { get; } = new();

    /// <summary>
    /// Returns true if a write must be retried because the replica did not reply, had no space, or has a different
    /// view. <c>Busy</c> with a version needs no retry: it means that the replica has a newer fallback write.
    /// </summary>
    public static bool NeedsRetry(PeerResult? result) =>
        result is null or { Status: PeerStatus.Moved } or { Status: PeerStatus.Busy, Version: 0 };

    /// <summary>
    /// Returns the other members that must receive a write. A fallback write goes to the owner and, while the owner is
    /// down, to every replica, because the owner may never return.
    /// </summary>
    public List<MemberLink> GetRecipients(ClusterView view, in ReplicaWrite write)
    {
        int slot = write.Key.Slot;
        ReplicaCounts counts = Counts;
        return write.IsFallbackWrite ? GetFallbackRecipients(view, slot, counts) : counts.GetReplicaLinks(view, slot);
    }

    private static List<MemberLink> GetFallbackRecipients(ClusterView view, int slot, ReplicaCounts counts)
    {
        int ownRank = view.GetPrecedingLinks(slot).Count();
        bool isOwnerDown = view.GetOwnerLink(slot) is { State: LinkState.Down };
        return [.. view.GetReplicaLinks(slot, counts.Highest + 1).Where(IsRecipient)];

        bool IsRecipient(MemberLink link, int position)
        {
            int count = counts.GetCount(link);
            bool ranksAfterAllReplicas = ownRank > count && (count == 0 || isOwnerDown);
            return position < (ranksAfterAllReplicas ? count + 1 : count);
        }
    }

    /// <summary>Adopts new replica counts, and resyncs each member whose count has risen.</summary>
    public void UpdateCounts(ReplicaCounts counts)
    {
        ReplicaCounts before = _counts;
        _counts = counts;
        foreach (MemberLink link in views.Current.Links)
        {
            if (counts.GetCount(link) > before.GetCount(link)) link.Hints.RequireResync();
        }
    }

    /// <summary>Sends writes to a replica while the writer waits.</summary>
    /// <returns>One result for each write, which is null if there was no reply in time.</returns>
    public Task<PeerResult?[]> ReplicateAsync(MemberLink replica, ReplicaWrite[] writes, Deadline deadline) =>
        ReplicateAsync(
            replica, writes, isBackground: false, deadline.Remaining, rateLimiter: null, CancellationToken.None);

    /// <inheritdoc/>
    public void QueueHints(MemberLink replica, IReadOnlyList<ReplicaWrite> missed)
    {
        if (missed.Count == 0) return;
        Skipped.Add(missed.Count);
        replica.Hints.Add(this, missed);
    }

    /// <inheritdoc/>
    public void Redirect(IReadOnlyList<ReplicaWrite> writes)
    {
        if (views.IsDisposed) return;
        foreach (ReplicaWrite write in writes) QueueForCurrentOwner(views.Current.GetOwnerLink(write.Key.Slot), write);
    }

    /// <inheritdoc/>
    public void Redirect(SlotSet slots, ulong minVersion)
    {
        if (views.IsDisposed) return;
        ClusterView view = views.Current;
        foreach (MemberLink owner in view.Links)
        {
            owner.Hints.ScheduleResync(this, slots & view.GetSlotsAssignedTo(owner), minVersion);
        }
    }

    /// <inheritdoc/>
    public async Task SendAsync(MemberLink replica, IReadOnlyList<ReplicaWrite> writes) =>
        QueueHints(replica, await CatchUpAsync(replica, writes, replicationTimeout));

    /// <inheritdoc/>
    public Task<IReadOnlyList<ReplicaWrite>> SendHintsAsync(MemberLink replica, IReadOnlyList<ReplicaWrite> writes) =>
        CatchUpAsync(replica, writes, BackgroundTimeout);

    /// <summary>Sends a batch of a slot migration or resync, subject to the node's migration rate limit.</summary>
    /// <returns>The writes that the member did not accept.</returns>
    public Task<IReadOnlyList<ReplicaWrite>> SendMigrationBatchAsync(
        MemberLink replica, IReadOnlyList<ReplicaWrite> writes) =>
        CatchUpAsync(replica, writes, BackgroundTimeout, node.MigrationRateLimiter);

    /// <inheritdoc cref="ReplicaStore.MayBeProvisional"/>
    public bool MayBeProvisional(in ReplicaWrite write) => entries.MayBeProvisional(write);

    /// <summary>Cancels background replication. Calls for which a writer is waiting continue.</summary>
    public void Dispose() => _disposed.Cancel();

    private async Task<IReadOnlyList<ReplicaWrite>> CatchUpAsync(
        MemberLink replica, IReadOnlyList<ReplicaWrite> writes, TimeSpan timeout, ByteRateLimiter? rateLimiter = null)
    {
        if (IsDisposed) return [];
        try
        {
            return [.. await SendPartAsync(isForCurrentOwner: false), .. await SendPartAsync(isForCurrentOwner: true)];
        }
        catch (Exception exception) when (exception is OperationCanceledException or ObjectDisposedException)
        {
            // Either the node is shutting down, so nothing is retried, or only the link was closed.
            return IsDisposed ? [] : writes;
        }

        async Task<ReplicaWrite[]> SendPartAsync(bool isForCurrentOwner)
        {
            ReplicaWrite[] sent = SelectWrites(writes, replica, isForCurrentOwner);
            if (sent.Length == 0) return [];
            PeerResult?[] results =
                await ReplicateAsync(replica, sent, isBackground: true, timeout, rateLimiter, _disposed.Token);
            if (rateLimiter is not null && TargetAlreadyServesSlot(replica, sent[0], results[0]))
            {
                activeMigrations.Plan?.Throttle?.Lift();
            }

            if (!Array.Exists(results, NeedsRetry)) return [];
            if (isForCurrentOwner && replica.State is not LinkState.Down) await views.DelayAsync(RedirectDelay);
            return [.. sent.Where((write, i) => NeedsRetry(results[i]) && !TryRedirect(replica, write, results[i]))];
        }
    }

    // Returns true if the migration target already serves the slot. Both members then serve it, so the migration must
    // finish at full speed.
    private bool TargetAlreadyServesSlot(MemberLink receiver, in ReplicaWrite write, PeerResult? result) =>
        result is
        {
            Status: PeerStatus.Stored or PeerStatus.ConditionFailed,
            Flags: not ReplicationReceiver.SlotImportingFlag,
        }
        && activeMigrations.FindTarget(write.Key.Slot) == receiver;

    // Selects the writes to send to this member. Avoids a copy when all of them match, which is usual during a
    // migration.
    private ReplicaWrite[] SelectWrites(IReadOnlyList<ReplicaWrite> writes, MemberLink replica, bool isForCurrentOwner)
    {
        Predicate<ReplicaWrite> isSent =
            write => write.IsForCurrentOwner == isForCurrentOwner && ShouldSend(replica, write);
        ReplicaWrite[] all = writes as ReplicaWrite[] ?? [.. writes];
        return Array.TrueForAll(all, isSent) ? all : Array.FindAll(all, isSent);
    }

    // Requeues a rejected fallback write for the slot's current owner, and returns true if it did. The original owner
    // may have migrated the slot and be about to exit, so the write follows the slot. If the new owner is down, the
    // write goes back to the assigned owner.
    private bool TryRedirect(MemberLink recipient, in ReplicaWrite write, PeerResult? result)
    {
        if (!write.IsForCurrentOwner) return false;
        ClusterView view = views.Current;
        if (result is { Status: PeerStatus.Moved } && view.IsServing(write.Key.Slot))
        {
            QueueForCurrentOwner(currentOwner: null, write);
            return true;
        }

        MemberLink? next = result switch
        {
            { Status: PeerStatus.Moved, Owner: { } named } => view.FindLink(named.Name),
            _ => recipient.State is LinkState.Down ? view.GetOwnerLink(write.Key.Slot) : null,
        };
        if (next is null or { State: LinkState.Down } || next == recipient) return false;
        QueueForCurrentOwner(next, write);
        return true;
    }

    /// <summary>Queues a fallback write as a hint for the slot's current owner.</summary>
    /// <param name="currentOwner">
    /// The link to the slot's current owner. Null if that is this node, in which case the write goes to the slot's
    /// replicas.
    /// </param>
    /// <param name="write">The write that was accepted while the owner was unreachable.</param>
    public void QueueForCurrentOwner(MemberLink? currentOwner, in ReplicaWrite write)
    {
        List<MemberLink> members = currentOwner is null
            ? Counts.GetReplicaLinks(views.Current, write.Key.Slot)
            : [currentOwner];
        ReplicaWrite[] next = [write with { IsForCurrentOwner = currentOwner is not null }];
        foreach (MemberLink member in members) member.Hints.Add(this, next);
    }

    /// <summary>
    /// Returns true if the member should receive the write, as the slot's owner, replica or migration target. Writes to
    /// slots that this node no longer stores are not sent.
    /// </summary>
    private bool ShouldSend(MemberLink replica, in ReplicaWrite write)
    {
        ClusterView view = views.Current;
        int slot = write.Key.Slot;
        if (write.IsForCurrentOwner) return true;
        if (activeMigrations.FindTarget(slot) == replica || (ReplicaCount > 0 && view.States.SpareSlots.Contains(slot)))
        {
            return true;
        }

        return (write.IsFallbackWrite || view.StoresSlot(slot, options.ReplicaCount))
            && (view.GetOwnerLink(slot) == replica || GetRecipients(view, write).Contains(replica));
    }

    /// <summary>
    /// Sends entries to a member in calls of a few megabytes each, and updates the replication counters.
    /// </summary>
    /// <returns>One result for each write, which is null if there was no reply in time.</returns>
    private async Task<PeerResult?[]> ReplicateAsync(
        MemberLink replica,
        ReplicaWrite[] writes,
        bool isBackground,
        TimeSpan timeout,
        ByteRateLimiter? rateLimiter,
        CancellationToken cancellationToken)
    {
        var results = new PeerResult?[writes.Length];
        if (replica.State is LinkState.Down) return results; // Avoid reading entries that cannot be sent.
        var call = new ReplicationCall(options.Name, replica, views, node)
        {
            IsBackground = isBackground,
            ReplicaCount = Counts.GetCount(replica),
            IsForCurrentOwner = writes is [{ IsForCurrentOwner: true }, ..],
            ReplyDeadline = Deadline.After(timeout, node.TimeProvider),
        };
        try
        {
            for (int next = 0; next < writes.Length;)
            {
                if (isBackground) call.ReplyDeadline = Deadline.After(timeout, node.TimeProvider);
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

                if (rateLimiter is not null) await rateLimiter.ThrottleAsync(call.BytesSent - sent, cancellationToken);
            }
        }
        catch (PeerException)
        {
            // The results received before the failure remain valid, and the others stay null.
        }

        DropDeliveredFallbackWrites(replica, writes, results);
        UpdateCounters(results);
        return results;
    }

    private void UpdateCounters(PeerResult?[] results)
    {
        (int replicated, int skipped) = (0, 0);
        foreach (ref readonly PeerResult? result in results.AsSpan())
        {
            if (result is { Status: PeerStatus.Stored }) replicated++;
            if (result?.Status is PeerStatus.TooLarge or PeerStatus.OutOfMemory or PeerStatus.NoSuchGroup
                or PeerStatus.DeadlineExceeded)
            {
                skipped++;
            }
        }

        Replicated.Add(replicated);
        Skipped.Add(skipped);
    }

    /// <summary>
    /// Removes this node's copies of the fallback writes that the returned owner has accepted, unless this node should
    /// store the slot anyway.
    /// </summary>
    private void DropDeliveredFallbackWrites(MemberLink owner, ReplicaWrite[] writes, PeerResult?[] results)
    {
        ClusterView view = views.Current;
        for (int i = 0; i < results.Length; i++)
        {
            if (writes[i] is not { IsFallbackWrite: true, Key.Slot: var slot }) continue;
            if (!NeedsRetry(results[i]) && view.GetOwnerLink(slot) == owner
                && results[i] is not { Flags: ReplicationReceiver.SlotImportingFlag }
                && !view.StoresSlot(slot, options.ReplicaCount) && !view.MayImportFromLeavingMember(slot))
            {
                entries.RemoveIfUnchanged(writes[i]);
            }
        }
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
