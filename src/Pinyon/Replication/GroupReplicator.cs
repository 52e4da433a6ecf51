using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Diagnostics;
using Pinyon.Loading;
using Pinyon.Messages;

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
    /// How long a write is retried on a new replica that does not know of its role yet. Applies only while the
    /// replica's stream is empty.
    /// </summary>
    private static readonly TimeSpan RefusalTimeout = TimeSpan.FromMilliseconds(250);

    private static readonly TimeSpan RefusalRetryDelay = TimeSpan.FromMilliseconds(20);

    /// <summary>Sends this group's entries to other members.</summary>
    public ReplicationSender Sender { get; } = new(options, entries, views, context, node);

    /// <summary>
    /// The configured number of replicas for each entry, not counting the owner. A small cluster may have fewer.
    /// </summary>
    public int ReplicaCount => options.ReplicaCount;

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

    /// <summary>Describes an applied set, delete or update for replication.</summary>
    public static ReplicaWrite ToReplicaWrite(PeerOperation operation, in PeerItem item, ulong version) => new(
        item.Key,
        version,
        IsRemoval: operation is PeerOperation.Delete || item.Update?.Has(UpdateTraits.Removes) == true);

    /// <summary>Returns whether another member receives this group's writes to a slot.</summary>
    public bool HasRecipient(int slot)
    {
        foreach (PeerSlots peer in views.Current.States.Recipients)
        {
            if (Sender.IsRecipient(peer, slot)) return true;
        }

        return false;
    }

    /// <summary>
    /// Returns whether the owner's write to a slot must wait for another member. Otherwise
    /// <see cref="ForwardToReplicas"/> is enough.
    /// </summary>
    public bool MustWait(int slot)
    {
        foreach (PeerSlots peer in views.Current.States.Recipients)
        {
            if (Sender.IsRecipient(peer, slot) && IsAwaited(peer, slot)) return true;
        }

        return false;
    }

    /// <summary>
    /// Replicates the writes that a request has applied on this node. Completes when every replica has stored them or
    /// timed out.
    /// </summary>
    /// <param name="request">The request that was applied.</param>
    /// <param name="results">
    /// The request's results. If a replica had a higher version, the write is reissued above that version, and its
    /// result is updated.
    /// </param>
    public ValueTask ReplicateAsync(PeerRequest request, PeerResult[] results)
    {
        if (request.Operation is PeerOperation.SetWithLoadLease)
        {
            ReplicateLoads([.. request.Items.Zip(results)
                .Where(static load => load.Second.Status is PeerStatus.Stored)
                .Select(static load => new Flight(load.First.Key, load.Second.Version) { IsStored = true })]);
        }

        return ReplicateAsync(GetAppliedWrites(request, results), results);
    }

    /// <summary>Replicates applied writes. Completes when every replica has stored them or timed out.</summary>
    /// <param name="applied">The writes.</param>
    /// <param name="results">
    /// The results that <see cref="ReplicaWrite.ItemIndex"/> refers to, or an empty array. The version of a reissued
    /// write is updated here.
    /// </param>
    public ValueTask ReplicateAsync(List<ReplicaWrite> applied, PeerResult[] results) => applied is [var only]
        ? ReplicateOneAsync(only, results)
        : ReplicateWithRetriesAsync(applied, results, Deadline.After(timeout, node.TimeProvider));

    /// <summary>Replicates one write that this node has applied as the key's owner.</summary>
    /// <remarks>
    /// The usual case, a small value that every replica stores at the first attempt, allocates little more than the
    /// messages. All other cases continue as a batch of one write.
    /// </remarks>
    /// <returns>The version of the write, which is a new one if a replica had a higher version.</returns>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<ulong> ReplicateAsync(ReplicaWrite write)
    {
        if (!MustWait(write.Key.Slot))
        {
            ForwardToReplicas(write);
            return write.Version;
        }

        // 1. Send the entry to all replicas at once.
        var deadline = Deadline.After(timeout, node.TimeProvider);
        InlineArray4<(string Replica, ValueTask<PeerReply> Reply)> calls = default;
        PeerItem item = default;
        bool needsResend = entries.Patcher?.HasPatches(write) is true || !entries.TryRead(write, out item);
        int callCount = needsResend ? 0 : SendToReplicas(write, [item], calls, out needsResend);

        // 2. Collect the replies. A replica that does not reply gets the write through its stream.
        ulong conflictingVersion = 0;
        for (int i = 0; i < callCount; i++)
        {
            try
            {
                PeerResult result = (await calls[i].Reply).Results[0];
                if (result.Status is PeerStatus.Stored or PeerStatus.TooLarge or PeerStatus.OutOfMemory)
                {
                    Sender.Count(result);
                }
                else if (result.Status is PeerStatus.ConditionFailed)
                {
                    conflictingVersion = Math.Max(conflictingVersion, result.Version);
                }
                else
                {
                    needsResend = true;
                }
            }
            catch (PeerException)
            {
                Skip(calls[i].Replica, write);
            }
        }

        if (!needsResend && conflictingVersion == 0) return write.Version;

        // 3. Send patches or a large value, or resolve a replica's refusal. Sending a state twice is harmless.
        PeerResult[] results = [new(PeerStatus.Stored, Version: write.Version)];
        ReplicaWrite retry = Reissue(write with { ItemIndex = 0 }, conflictingVersion, results);
        if (needsResend || retry.Version != write.Version) await ReplicateWithRetriesAsync([retry], results, deadline);
        return results[0].Version;
    }

    private async ValueTask ReplicateOneAsync(ReplicaWrite write, PeerResult[] results)
    {
        ulong version = await ReplicateAsync(write);
        UpdateVersion(results, write.ItemIndex, write.Version, version);
    }

    // Starts one call to each member that the write waits for, and returns the number of calls.
    [SuppressMessage("Reliability", "CA2012", Justification = "The caller awaits each call exactly once.")]
    private int SendToReplicas(
        in ReplicaWrite write,
        PeerItem[] items,
        Span<(string Replica, ValueTask<PeerReply> Reply)> calls,
        out bool hasMoreReplicas)
    {
        ClusterView view = views.Current;
        int callCount = 0;
        hasMoreReplicas = false;
        foreach (PeerSlots peer in view.States.Recipients)
        {
            if (SelectOrMark(view, peer, write) is not { } replica) continue;
            hasMoreReplicas = callCount == calls.Length;
            if (hasMoreReplicas) break;
            ValueTask<PeerReply> reply = Sender.CallAsync(replica, PeerOperation.Replicate, items, timeout, default);
            calls[callCount++] = (peer.Member.Name, reply);
        }

        return callCount;
    }

    // Returns the link to a member for which the write must wait. Queues the write for any other recipient.
    private MemberLink? SelectOrMark(ClusterView view, PeerSlots peer, in ReplicaWrite write)
    {
        if (!Sender.IsRecipient(peer, write.Key.Slot)) return null;
        if (IsAwaited(peer, write.Key.Slot) && view.FindLink(peer.Member.Name) is { } link) return link;
        Mark(peer, write);
        return null;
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

    private static void UpdateVersion(PeerResult[] results, int index, ulong previousVersion, ulong version)
    {
        if (index < results.Length && results[index].Version == previousVersion)
        {
            results[index] = results[index] with { Version = version };
        }
    }

    // Sends the writes until no replica reports a conflict or refuses them.
    private async ValueTask ReplicateWithRetriesAsync(
        List<ReplicaWrite> writes, PeerResult[] results, Deadline deadline)
    {
        var refusalDeadline = Deadline.After(timeout < RefusalTimeout ? timeout : RefusalTimeout, node.TimeProvider);
        while (writes.Count > 0)
        {
            ClusterView view = views.Current;
            bool mayWait = refusalDeadline.Remaining > TimeSpan.Zero;
            List<Rejection>[] byReplica = await Task.WhenAll(
                view.States.Recipients.Select(peer => SendToReplicaAsync(view, peer, writes, mayWait, deadline)));
            Rejection[] all = [.. byReplica.SelectMany(static rejections => rejections)];

            writes = [];
            foreach (IGrouping<ReplicaWrite, Rejection> rejections in all.GroupBy(static each => each.Write))
            {
                ReplicaWrite retry = Reissue(rejections.Key, rejections.Max(each => each.ConflictingVersion), results);
                if (retry != rejections.Key || rejections.Any(each => each.IsRefusal)) writes.Add(retry);
            }

            if (all.Any(each => each.IsRefusal)) await Task.Delay(RefusalRetryDelay, node.TimeProvider);
        }
    }

    // Sends a member the writes that must wait for it, and returns those that the writer has to send again. The member
    // gets the other writes that it lacks through its stream.
    private async Task<List<Rejection>> SendToReplicaAsync(
        ClusterView view, PeerSlots peer, List<ReplicaWrite> writes, bool mayWait, Deadline deadline)
    {
        string name = peer.Member.Name;
        ReplicaWrite[] awaited = [.. writes.Where(write => SelectOrMark(view, peer, write) is not null)];
        if (awaited.Length == 0) return [];

        PeerResult?[] results = await Sender.ReplicateAsync(view.FindLink(name)!, awaited, deadline);
        bool retriesRefusals = mayWait && Sender.FindStream(name) is { IsEmpty: true };
        List<Rejection> rejections = [];
        foreach ((ReplicaWrite write, PeerResult? result) in awaited.Zip(results))
        {
            bool isRefusal = result?.Status is PeerStatus.Refused && retriesRefusals;
            if (isRefusal) rejections.Add(new Rejection(write, IsRefusal: true));
            else if (result?.Status is PeerStatus.ConditionFailed) rejections.Add(new(write, result.Value.Version));
            else if (ReplicationSender.NeedsRetry(result)) Skip(name, write);
        }

        return rejections;
    }

    // Returns the write with a version above a replica's conflicting version, and records that version in the write's
    // result. Returns the write unchanged if there is no conflict to resolve.
    private ReplicaWrite Reissue(in ReplicaWrite write, ulong conflictingVersion, PeerResult[] results)
    {
        if (conflictingVersion == 0) return write;
        ulong version = entries.Reissue(write, conflictingVersion, out ulong previousVersion);
        if (version == 0) return write;
        UpdateVersion(results, write.ItemIndex, previousVersion, version);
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
                .Select(flight => new ReplicaWrite(flight.Key, flight.Version))];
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

    private static List<ReplicaWrite> GetAppliedWrites(PeerRequest request, PeerResult[] results)
    {
        List<ReplicaWrite> applied = [];
        for (int i = 0; i < results.Length && request.Operation.IsForOwner(); i++)
        {
            if (!request.Operation.IsApplied(results[i].Status)) continue;
            applied.Add(ToReplicaWrite(request.Operation, request.Items[i], results[i].Version) with { ItemIndex = i });
        }

        return applied;
    }

    /// <summary>A write that one replica has not stored.</summary>
    /// <param name="Write">The write.</param>
    /// <param name="ConflictingVersion">The replica's higher version, or 0.</param>
    /// <param name="IsRefusal">Whether the replica was not ready for the write.</param>
    private readonly record struct Rejection(ReplicaWrite Write, ulong ConflictingVersion = 0, bool IsRefusal = false);
}
