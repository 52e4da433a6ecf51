using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Handoff;
using Pinyon.Observation;
using Pinyon.Peers;
using Pinyon.Routing;

namespace Pinyon.Replicas;

/// <summary>
/// Sends one group's entries to other members, for synchronous replication, hinted handoff, resync and slot migration.
/// It reads each entry's current state at the time of sending.
/// </summary>
/// <param name="options">The group's options.</param>
/// <param name="entries">Reads the group's entries for replication.</param>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="moves">The running slot migrations.</param>
/// <param name="node">The shared services of this node.</param>
/// <param name="patience">How long to wait for a replica to accept a batch of loaded entries.</param>
internal sealed class ReplicaCalls(
    GroupOptions options,
    ReplicaEntries entries,
    ViewPublisher views,
    CurrentMoves moves,
    NodeContext node,
    TimeSpan patience)
    : IReplicaSource, IDisposable
{
    /// <summary>
    /// How long to wait for a member to accept a batch of hints or migrated entries. No writer waits for these calls.
    /// </summary>
    private static readonly TimeSpan CatchUpTime = TimeSpan.FromSeconds(3);

    /// <summary>
    /// The delay before a fallback write follows a <c>moved</c> reply. During an ownership transfer, the source and the
    /// target redirect to each other.
    /// </summary>
    private static readonly TimeSpan RedirectPause = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// The size of keys and values, in bytes, at which no more entries are added to a call. Even with one more entry,
    /// the call stays below the limit that members accept.
    /// </summary>
    private const long FullCall = 4 << 20;

    private const int UsualItems = 512;

    private readonly CancellationTokenSource _ended = new();

    public string Group => options.Name;

    /// <summary>The number of members, besides the owner, that store each entry of the group.</summary>
    public int Replicas => options.ReplicaCount;

    /// <summary>The number of entries that replicas have accepted, counted once per replica.</summary>
    public Counter Kept { get; } = new();

    /// <summary>The number of entries that a replica did not accept, counted once per replica.</summary>
    public Counter Skipped { get; } = new();

    /// <summary>
    /// Returns true if a write must be retried because the replica did not reply, had no space, or has a different
    /// view. <c>Busy</c> with a version needs no retry: it means that the replica has a newer fallback write.
    /// </summary>
    public static bool IsMissed(PeerResult? result) =>
        result is null or { Status: PeerStatus.Moved } or { Status: PeerStatus.Busy, Version: 0 };

    /// <summary>
    /// Returns the other members that must receive a write. A fallback write goes to the owner and, while the owner is
    /// down, to every replica, because the owner may never return.
    /// </summary>
    public List<MemberLink> KeepersOf(ClusterView view, in ReplicaWrite write)
    {
        int slot = write.Key.Slot;
        bool isBehindAll = write.IsInstead && view.LinksBefore(slot).Count() > Replicas
            && (Replicas == 0 || view.LinkToOwner(slot) is { State: LinkState.Down });
        return view.OthersOf(slot, isBehindAll ? Replicas + 1 : Replicas);
    }

    /// <summary>Sends writes to a replica while the writer waits.</summary>
    /// <returns>One result for each write, which is null if there was no reply in time.</returns>
    public Task<PeerResult?[]> AskAsync(MemberLink replica, ReplicaWrite[] writes, Deadline until) =>
        AskAsync(replica, writes, isLate: false, until.Remaining, pace: null, CancellationToken.None);

    /// <inheritdoc/>
    public void Miss(MemberLink replica, IReadOnlyList<ReplicaWrite> missed)
    {
        if (missed.Count == 0) return;
        Skipped.Add(missed.Count);
        replica.Missed.Add(this, missed);
    }

    /// <inheritdoc/>
    public void Redirect(IReadOnlyList<ReplicaWrite> writes)
    {
        if (views.IsEnded) return;
        foreach (ReplicaWrite write in writes) SendToHolder(views.Current.LinkToOwner(write.Key.Slot), write);
    }

    /// <inheritdoc/>
    public void Redirect(SlotSet slots, ulong since)
    {
        if (views.IsEnded) return;
        ClusterView view = views.Current;
        foreach (MemberLink owner in view.Links) owner.Missed.Owe(this, slots & view.OwnedBy(owner), since);
    }

    /// <inheritdoc/>
    public async Task SendAsync(MemberLink replica, IReadOnlyList<ReplicaWrite> writes) =>
        Miss(replica, await CatchUpAsync(replica, writes, patience));

    /// <inheritdoc/>
    public Task<IReadOnlyList<ReplicaWrite>> CatchUpAsync(MemberLink replica, IReadOnlyList<ReplicaWrite> writes) =>
        CatchUpAsync(replica, writes, CatchUpTime);

    /// <summary>Sends a batch of a slot migration or resync, subject to the node's migration rate limit.</summary>
    /// <returns>The writes that the member did not accept.</returns>
    public Task<IReadOnlyList<ReplicaWrite>> BringAsync(MemberLink replica, IReadOnlyList<ReplicaWrite> writes) =>
        CatchUpAsync(replica, writes, CatchUpTime, node.Handoff);

    /// <inheritdoc cref="ReplicaEntries.MayBeProvisional"/>
    public bool MayBeProvisional(in ReplicaWrite write) => entries.MayBeProvisional(write);

    /// <summary>Cancels background replication. Calls for which a writer is waiting continue.</summary>
    public void Dispose() => _ended.Cancel();

    private async Task<IReadOnlyList<ReplicaWrite>> CatchUpAsync(
        MemberLink replica, IReadOnlyList<ReplicaWrite> writes, TimeSpan timeout, Pace? pace = null)
    {
        try
        {
            return [.. await SendPartAsync(isForHolder: false), .. await SendPartAsync(isForHolder: true)];
        }
        catch (Exception fault) when (fault is OperationCanceledException or ObjectDisposedException)
        {
            // Either the node is shutting down, so nothing is retried, or only the link was closed.
            return _ended.IsCancellationRequested ? [] : writes;
        }

        async Task<ReplicaWrite[]> SendPartAsync(bool isForHolder)
        {
            ReplicaWrite[] sent = PartOf(writes, replica, isForHolder);
            if (sent.Length == 0) return [];
            PeerResult?[] results = await AskAsync(replica, sent, isLate: true, timeout, pace, _ended.Token);
            if (pace is not null && HoldsMovingSlot(replica, sent[0], results[0])) moves.All?.Pace?.End();
            if (!Array.Exists(results, IsMissed)) return [];
            if (isForHolder && replica.State is not LinkState.Down) await views.DelayAsync(RedirectPause);
            return [.. sent.Where((write, i) => IsMissed(results[i]) && !TryFollow(replica, write, results[i]))];
        }
    }

    // Returns true if the migration target already serves the slot. Both members then serve it, so the migration must
    // finish at full speed.
    private bool HoldsMovingSlot(MemberLink receiver, in ReplicaWrite write, PeerResult? result) =>
        result is { Status: PeerStatus.Stored or PeerStatus.ConditionFailed, Flags: not ReplicaIntake.SlotAwaited }
        && moves.NextHolderOf(write.Key.Slot) == receiver;

    // Selects the writes to send to this member. Avoids a copy when all of them match, which is usual during a
    // migration.
    private ReplicaWrite[] PartOf(IReadOnlyList<ReplicaWrite> writes, MemberLink replica, bool isForHolder)
    {
        Predicate<ReplicaWrite> isSent = write => write.IsForHolder == isForHolder && IsFor(replica, write);
        ReplicaWrite[] all = writes as ReplicaWrite[] ?? [.. writes];
        return Array.TrueForAll(all, isSent) ? all : Array.FindAll(all, isSent);
    }

    // Requeues a rejected fallback write for the slot's current owner, and returns true if it did. The original owner
    // may have migrated the slot and be about to exit, so the write follows the slot. If the new owner is down, the
    // write goes back to the assigned owner.
    private bool TryFollow(MemberLink asked, in ReplicaWrite write, PeerResult? result)
    {
        if (!write.IsForHolder) return false;
        ClusterView view = views.Current;
        if (result is { Status: PeerStatus.Moved } && view.IsMine(write.Key.Slot))
        {
            SendToHolder(holder: null, write);
            return true;
        }

        MemberLink? next = result switch
        {
            { Status: PeerStatus.Moved, Owner: { } named } => view.Find(named.Name),
            _ => asked.State is LinkState.Down ? view.LinkToOwner(write.Key.Slot) : null,
        };
        if (next is null or { State: LinkState.Down } || next == asked) return false;
        SendToHolder(next, write);
        return true;
    }

    /// <summary>Queues a fallback write as a hint for the slot's current owner.</summary>
    /// <param name="holder">
    /// The link to the slot's current owner. Null if that is this node, in which case the write goes to the slot's
    /// replicas.
    /// </param>
    /// <param name="write">The write that was accepted while the owner was unreachable.</param>
    public void SendToHolder(MemberLink? holder, in ReplicaWrite write)
    {
        List<MemberLink> members = holder is null ? views.Current.OthersOf(write.Key.Slot, Replicas) : [holder];
        ReplicaWrite[] next = [write with { IsForHolder = holder is not null }];
        foreach (MemberLink member in members) member.Missed.Add(this, next);
    }

    /// <summary>
    /// Returns true if the member should receive the write, as the slot's owner, replica or migration target. Writes to
    /// slots that this node no longer stores are not sent.
    /// </summary>
    private bool IsFor(MemberLink replica, in ReplicaWrite write)
    {
        ClusterView view = views.Current;
        int slot = write.Key.Slot;
        if (write.IsForHolder) return true;
        if (moves.NextHolderOf(slot) == replica || (Replicas > 0 && view.States.Spare.Contains(slot))) return true;
        return (write.IsInstead || view.Keeps(slot, options.ReplicaCount))
            && (view.LinkToOwner(slot) == replica || KeepersOf(view, write).Contains(replica));
    }

    /// <summary>
    /// Sends entries to a member in calls of a few megabytes each, and updates the replication counters.
    /// </summary>
    /// <returns>One result for each write, which is null if there was no reply in time.</returns>
    private async Task<PeerResult?[]> AskAsync(
        MemberLink replica,
        ReplicaWrite[] writes,
        bool isLate,
        TimeSpan timeout,
        Pace? pace,
        CancellationToken cancellationToken)
    {
        var results = new PeerResult?[writes.Length];
        if (replica.State is LinkState.Down) return results; // Avoid reading entries that cannot be sent.
        var call = new ReplicaCall(options.Name, replica, views, node)
        {
            IsLate = isLate,
            IsForHolder = writes is [{ IsForHolder: true }, ..],
            Until = Deadline.After(timeout, node.TimeProvider),
        };
        try
        {
            for (int next = 0; next < writes.Length;)
            {
                if (isLate) call.Until = Deadline.After(timeout, node.TimeProvider);
                long sent = call.Sent;
                PeerItem[] items = ReadFrom(writes.AsSpan(next));
                if (items.Length > 0)
                {
                    await call.AskAsync(items, new(results, next, items.Length), cancellationToken);
                    next += items.Length;
                }
                else
                {
                    results[next] = await call.AskAsync(writes[next], entries, cancellationToken);
                    next++;
                }

                if (pace is not null) await pace.PayAsync(call.Sent - sent, cancellationToken);
            }
        }
        catch (PeerException)
        {
            // The results received before the failure remain valid, and the others stay null.
        }

        HandOver(replica, writes, results);
        Count(results);
        return results;
    }

    private void Count(PeerResult?[] results)
    {
        (int kept, int skipped) = (0, 0);
        foreach (ref readonly PeerResult? result in results.AsSpan())
        {
            if (result is { Status: PeerStatus.Stored }) kept++;
            if (result is { Status: PeerStatus.TooLarge or PeerStatus.NoSuchGroup or PeerStatus.Late }) skipped++;
        }

        Kept.Add(kept);
        Skipped.Add(skipped);
    }

    /// <summary>
    /// Removes this node's copies of the fallback writes that the returned owner has accepted, unless this node should
    /// store the slot anyway.
    /// </summary>
    private void HandOver(MemberLink owner, ReplicaWrite[] writes, PeerResult?[] results)
    {
        ClusterView view = views.Current;
        for (int i = 0; i < results.Length; i++)
        {
            if (writes[i] is not { IsInstead: true, Key.Slot: var slot }) continue;
            if (!IsMissed(results[i]) && view.LinkToOwner(slot) == owner
                && results[i] is not { Flags: ReplicaIntake.SlotAwaited }
                && !view.Keeps(slot, options.ReplicaCount) && !view.IsBroughtBack(slot))
            {
                entries.Forget(writes[i]);
            }
        }
    }

    /// <summary>
    /// Reads the entries for one call, stopping at the size limit or before the first large value. Returns an empty
    /// array if the first value is large.
    /// </summary>
    private PeerItem[] ReadFrom(ReadOnlySpan<ReplicaWrite> writes)
    {
        var items = new PeerItem[Math.Min(writes.Length, UsualItems)];
        int count = 0;
        for (long bytes = 0; count < writes.Length && bytes < FullCall; count++)
        {
            if (count == items.Length) Array.Resize(ref items, Math.Min(writes.Length, 2 * count));
            if (!entries.TryRead(writes[count], out items[count])) break;
            bytes += items[count].Key.Bytes.Length + items[count].Value.Length;
        }

        return count == items.Length ? items : items[..count];
    }
}
