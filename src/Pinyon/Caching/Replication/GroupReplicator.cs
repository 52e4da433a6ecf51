using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Pinyon.Loading;
using Pinyon.Messages;
using Pinyon.Placement;
using Pinyon.Values;
using Pinyon.Views;
using Pinyon.Views.Slots;

namespace Pinyon.Replication;

/// <summary>
/// Replicates one group's writes and loads from this node to the slot's replicas, and to the migration target if the
/// slot is migrating.
/// </summary>
/// <param name="options">The group's options.</param>
/// <param name="entries">Reads the group's entries for replication.</param>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="context">The replication streams of this node.</param>
/// <param name="node">The shared services of this node.</param>
/// <param name="timeout">How long to wait for a replica to accept a write.</param>
internal sealed class GroupReplicator(
    GroupOptions options,
    ReplicaStore entries,
    ViewPublisher views,
    ReplicationContext context,
    NodeContext node,
    TimeSpan timeout)
    : IDisposable
{
    // A write is acknowledged once every replica that replies in time has stored it. Reads and loads never wait for
    // replicas:
    //
    //   caller        owner                              replica
    //   set ────────► applies version 7 ───────────────► stores version 7
    //                 (readers now see it)
    //       ◄──────── acknowledges ◄──────────────────── confirms
    //
    //   get ────────► loads version 8
    //       ◄──────── returns the value
    //                 sends a batch of loads ──────────► stores version 8, unless it has a higher one
    //
    // A loaded value is returned before it is replicated. That is safe because replicas are not read while the owner is
    // reachable, so no reader sees their older value. If a replica already has a higher version, the owner resends a
    // write with an even higher version. It never does that for a loaded value, because the loader may have read the
    // origin before the replica's version was written.

    /// <summary>
    /// How long a write is retried on a reachable replica that has not stored it, for example because the replica does
    /// not know of its role yet, or its heap is full. Applies only while the replica's stream is empty.
    /// </summary>
    private static readonly TimeSpan RefusalTimeout = TimeSpan.FromMilliseconds(250);

    private static readonly TimeSpan RefusalRetryDelay = TimeSpan.FromMilliseconds(20);

    /// <summary>Sends this group's entries to other members.</summary>
    public ReplicationSender Sender { get; } = new(options, entries, views, context, node);

    /// <summary>
    /// The configured number of replicas for each entry, not counting the owner. A small cluster may have fewer.
    /// </summary>
    public int ReplicaCount => options.ReplicaCount;

    /// <summary>The number of replicas that a write normally waits for.</summary>
    public int AwaitedCount => options.WaitForReplicas ? options.ReplicaCount : 0;

    /// <summary>The number of keys read from a fallback node because their owner was unreachable.</summary>
    public StripedCounter FallbackReads { get; } = new();

    public ReplicaStatistics Statistics => new()
    {
        Replicated = Sender.Replicated.Value,
        Skipped = Sender.Skipped.Value,
        FallbackReads = FallbackReads.Value,
    };

    /// <summary>Whether this node replicates any slot to another member.</summary>
    public bool HasRecipients => views.Current.States.Recipients.Length > 0;

    /// <summary>Returns whether another member receives this group's writes to a slot.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool HasRecipient(int slot)
    {
        foreach (PeerSlots peer in views.Current.States.Recipients)
        {
            if (Sender.IsRecipient(peer, slot)) return true;
        }

        return false;
    }

    /// <summary>Returns whether a member that receives the writes to a key has announced that it is full.</summary>
    public bool HasFullRecipient(ReadOnlySpan<byte> key, SlotMapping mapping)
    {
        foreach (PeerSlots peer in views.Current.States.Recipients)
        {
            if (peer.IsFull && Sender.IsRecipient(peer, mapping.GetSlot(key))) return true;
        }

        return false;
    }

    /// <summary>
    /// Returns whether the owner's write to a slot must wait for another member. Otherwise
    /// <see cref="ForwardToReplicas"/> is enough.
    /// </summary>
    public bool MustWait(int slot) => CountAwaited(slot) > 0;

    /// <summary>Returns whether a write to a slot must wait for replicas, and not also for a migration.</summary>
    public bool AwaitsOnlyReplicas(int slot) => CountAwaited(slot) is > 0 and int count && count <= AwaitedCount;

    /// <summary>Returns whether replicating a change of a key can take a transfer of its own.</summary>
    public bool MayNeedTransfer(in CacheKey key) => entries.IsLarge(key);

    /// <summary>Returns the time until which a write that starts now waits for its replicas.</summary>
    public Deadline CreateDeadline() => Deadline.After(timeout, node.TimeProvider);

    /// <summary>Sends writes to the members that they must wait for, and queues them for other recipients.</summary>
    /// <param name="writes">The applied writes.</param>
    /// <param name="calls">Receives the calls. Its elements are reused, and must have no writes.</param>
    /// <param name="deadline">The time until which the writer waits.</param>
    /// <returns>The number of started calls. Await them, and then call <see cref="PlanRetriesAsync"/>.</returns>
    [SuppressMessage("Reliability", "CA2012", Justification = "The caller awaits each call exactly once.")]
    public int StartCalls(List<ReplicaWrite> writes, List<ReplicaCall> calls, Deadline deadline)
    {
        ClusterView view = views.Current;
        int callCount = 0;
        foreach (PeerSlots peer in view.States.Recipients)
        {
            if (callCount == calls.Count) calls.Add(new ReplicaCall());
            ReplicaCall call = calls[callCount];
            MemberLink? link = view.FindLink(peer.Member.Name);
            SlotSet slots = Sender.GetSlots(peer);
            foreach (ref readonly ReplicaWrite write in CollectionsMarshal.AsSpan(writes))
            {
                if (!slots.Contains(write.Key.Slot)) continue;
                if (link is not null && IsAwaited(peer, write.Key.Slot)) call.Writes.Add(write);
                else Mark(peer, write);
            }

            if (call.Writes.Count == 0) continue;
            call.Member = peer.Member.Name;
            call.Completion = Sender.ReplicateAsync(link!, call, deadline);
            callCount++;
        }

        return callCount;
    }

    /// <summary>Finds the writes that must be sent again, and completes when they may be sent.</summary>
    /// <param name="calls">The completed calls, which are emptied.</param>
    /// <param name="retries">Receives the writes.</param>
    /// <param name="reissued">
    /// If a replica had a higher version, the write is reissued above it. Receives each new version, by the old one.
    /// </param>
    /// <param name="deadline">The time until which the writer waits.</param>
    /// <param name="attempt">The number of the attempt that the calls belong to, starting at 1.</param>
    public Task PlanRetriesAsync(
        List<ReplicaCall> calls, List<ReplicaWrite> retries, Dictionary<ulong, ulong> reissued, Deadline deadline,
        int attempt)
    {
        List<Rejection>? rejections = null;
        foreach (ReplicaCall call in calls) TakeRejections(call, deadline, ref rejections);
        if (rejections is null) return Task.CompletedTask;

        foreach (IGrouping<ReplicaWrite, Rejection> ofWrite in rejections.GroupBy(static each => each.Write))
        {
            ReplicaWrite retry = Reissue(ofWrite.Key, ofWrite.Max(each => each.ConflictingVersion), reissued);
            if (retry != ofWrite.Key || ofWrite.Any(each => each.IsRefusal)) retries.Add(retry);
        }

        // The first retry is immediate, because a refusal may only have revealed that the replica's clock is ahead.
        bool mustPause = attempt > 1 && rejections.Exists(each => each.IsRefusal);
        return mustPause ? Task.Delay(RefusalRetryDelay, node.TimeProvider) : Task.CompletedTask;
    }

    // The member gets the writes that are not retried through its stream.
    private void TakeRejections(ReplicaCall call, Deadline deadline, ref List<Rejection>? rejections)
    {
        for (int i = 0; i < call.Writes.Count; i++)
        {
            ReplicaResult? result = call.Results[i];
            if (result is { Status: PeerStatus.ConditionFailed } conflict)
            {
                (rejections ??= []).Add(new Rejection(call.Writes[i], conflict.Version));
            }
            else if (ReplicationSender.NeedsRetry(result) && RetriesRefusal(call.Member, deadline))
            {
                (rejections ??= []).Add(new Rejection(call.Writes[i], IsRefusal: true));
            }
            else if (ReplicationSender.NeedsRetry(result))
            {
                Skip(call.Member, call.Writes[i]);
            }
        }

        call.Writes.Clear();
    }

    private bool RetriesRefusal(string member, Deadline deadline)
    {
        TimeSpan remaining = deadline.Remaining;
        bool isEarly = remaining > TimeSpan.Zero && timeout - remaining < RefusalTimeout;
        bool isReachable = views.Current.FindLink(member) is { State: not LinkState.Down };
        return isEarly && isReachable && Sender.FindStream(member) is { IsEmpty: true };
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private int CountAwaited(int slot)
    {
        int count = 0;
        foreach (PeerSlots peer in views.Current.States.Recipients)
        {
            if (Sender.IsRecipient(peer, slot) && IsAwaited(peer, slot)) count++;
        }

        return count;
    }

    // Even without WaitForReplicas, writers wait while a member's stream is backed up, so that it does not overflow.
    // They also wait while a large collection is being sent, so that they do not outrun the transfer.
    private bool IsAwaited(PeerSlots peer, int slot)
    {
        if (!peer.IsUp) return false;
        if (Sender.IsSendingCollection(peer.Member.Name, slot)) return true;
        bool isReplica = options.WaitForReplicas && Sender.Counts.GetCount(peer.Member.Name) > 0;
        return isReplica || Sender.FindStream(peer.Member.Name) is { IsBackedUp: true };
    }

    private void Mark(PeerSlots peer, in ReplicaWrite write)
    {
        if (peer.IsUp) Sender.Mark(peer.Member.Name, write);
        else Skip(peer.Member.Name, write);
    }

    private void Skip(string member, in ReplicaWrite write)
    {
        Sender.Skipped.Add(1);
        Sender.Mark(member, write);
    }

    // Returns the write with a version above a replica's conflicting version, or unchanged without a conflict.
    private ReplicaWrite Reissue(in ReplicaWrite write, ulong conflictingVersion, Dictionary<ulong, ulong> reissued)
    {
        if (conflictingVersion == 0) return write;
        ulong version = entries.Reissue(write, conflictingVersion, out ulong previousVersion);
        if (version == 0) return write;

        if (version > previousVersion) reissued[previousVersion] = version;
        return write with { Version = version };
    }

    /// <summary>Queues the entries of completed loads for replication in the background.</summary>
    public void ReplicateLoads(IReadOnlyList<Flight> completedLoads)
    {
        // Entries that this node loaded as a fallback are not replicated, because the owner may have newer writes.
        ClusterView view = views.Current;
        foreach (PeerSlots peer in view.States.Recipients)
        {
            ReplicaWrite[] loaded = [.. completedLoads
                .Where(flight => flight.IsStored && Sender.IsRecipient(peer, flight.Key.Slot))
                .Where(flight => !view.IsServingAsFallback(flight.Key.Slot))
                .Select(flight => new ReplicaWrite(flight.Key, flight.Version) { IsLoad = true })];
            if (loaded.Length > 0) Sender.Mark(peer.Member.Name, loaded);
        }
    }

    /// <summary>Queues a write that this node has applied as the owner for all members that receive its slot.</summary>
    /// <param name="write">The write.</param>
    /// <param name="except">The member from which this node has received the write, or null.</param>
    public void ForwardToReplicas(in ReplicaWrite write, string? except = null)
    {
        foreach (PeerSlots peer in views.Current.States.Recipients)
        {
            if (Sender.IsRecipient(peer, write.Key.Slot) && peer.Member.Name != except) Mark(peer, write);
        }
    }

    /// <summary>Cancels background replication. Calls for which a writer is waiting continue.</summary>
    public void Dispose() => Sender.Dispose();

    /// <summary>A write that one replica has not stored.</summary>
    /// <param name="Write">The write.</param>
    /// <param name="ConflictingVersion">The replica's higher version, or 0.</param>
    /// <param name="IsRefusal">Whether the replica was not ready for the write, or failed to handle it.</param>
    private readonly record struct Rejection(ReplicaWrite Write, ulong ConflictingVersion = 0, bool IsRefusal = false);
}
