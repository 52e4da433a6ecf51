using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Pinyon.Cluster;
using Pinyon.Diagnostics;
using Pinyon.Loading;
using Pinyon.Messages;
using Pinyon.Migration.Transfer;

namespace Pinyon.Replication;

/// <summary>
/// Replicates one group's writes and loads from this node to the slot's replicas, and to the migration target if the
/// slot is migrating.
/// </summary>
/// <param name="options">The group's options.</param>
/// <param name="entries">Reads the group's entries for replication.</param>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="activeMigrations">The running slot migrations.</param>
/// <param name="node">The shared services of this node.</param>
/// <param name="timeout">How long to wait for a replica to accept a write.</param>
internal sealed class GroupReplicator(
    GroupOptions options,
    ReplicaStore entries,
    ViewPublisher views,
    ActiveMigrations activeMigrations,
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
    /// How long a write is retried on a replica that has a different view before it is queued as a hint. Applies only
    /// while that replica's hint queue is empty.
    /// </summary>
    private static readonly TimeSpan ViewMismatchTimeout = TimeSpan.FromMilliseconds(250);

    private static readonly TimeSpan ViewMismatchRetryDelay = TimeSpan.FromMilliseconds(20);

    /// <summary>Sends this group's entries to other members.</summary>
    public ReplicationSender Sender { get; } = new(options, entries, views, activeMigrations, node, timeout);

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

    /// <summary>Whether the group has replicas, or a slot migration is running.</summary>
    public bool HasRecipients => Sender.Counts.Highest > 0 || activeMigrations.Plan is not null;

    /// <summary>Describes an applied set, delete or update for replication.</summary>
    public static ReplicaWrite ToReplicaWrite(PeerOperation operation, in PeerItem item, ulong version) => new(
        item.Key,
        version,
        IsRemoval: operation is PeerOperation.Delete || item.Update?.Has(UpdateTraits.Removes) == true);

    /// <summary>
    /// Returns true if the request's writes may have to be sent to other members: the group has replicas, the request
    /// is a fallback write, or a migration is running.
    /// </summary>
    public bool NeedsReplication(PeerRequest request) => HasRecipients || request.Header.FallbackRank > 0;

    /// <summary>
    /// Returns whether the owner's write to a slot must wait for a replica. Otherwise
    /// <see cref="ForwardToReplicas"/> is enough.
    /// </summary>
    /// <remarks>
    /// Even without <see cref="GroupOptions.WaitForReplicas"/>, writers wait while a replica's hint queue is backed up,
    /// so that no hints are dropped. They also wait during an unthrottled migration, which can finish only when the
    /// hint queue is empty.
    /// </remarks>
    public bool MustWait(int slot)
    {
        ReplicaCounts counts = Sender.Counts;
        for (int position = 0; position < counts.Highest; position++)
        {
            if (counts.FindReplicaLink(views.Current, slot, position) is not { } replica) continue;
            bool isMigrating = activeMigrations.Plan is not (null or { Throttle.IsActive: true });
            if (options.WaitForReplicas || isMigrating || replica.Hints.IsBackedUp) return true;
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

        return ReplicateAsync(request.Header, GetAppliedWrites(request, results), results);
    }

    /// <summary>Replicates applied writes. Completes when every replica has stored them or timed out.</summary>
    /// <param name="header">The header of the request that made the writes.</param>
    /// <param name="applied">The writes.</param>
    /// <param name="results">
    /// The results that <see cref="ReplicaWrite.ItemIndex"/> refers to, or an empty array. The version of a reissued
    /// write is updated here.
    /// </param>
    public ValueTask ReplicateAsync(in PeerHeader header, List<ReplicaWrite> applied, PeerResult[] results)
    {
        if (applied is [var only] && header.FallbackRank == 0) return ReplicateOneAsync(only, results);

        ClusterView view = views.Current;
        List<ReplicaWrite> pending = [];
        foreach (ReplicaWrite write in applied)
        {
            int slot = write.Key.Slot;
            bool isFallbackWrite = header.FallbackRank > 0 && !view.IsServing(slot);
            if (!isFallbackWrite && !MustWait(slot))
            {
                ForwardToReplicas(write);
                continue;
            }

            if (isFallbackWrite) view.GetOwnerLink(slot)?.RecordFallbackWrite(write.Version);
            pending.Add(write with { IsFallbackWrite = isFallbackWrite });
            SendToMigrationTarget(pending[^1]);
        }

        return ReplicateWithRetriesAsync(pending, results, Deadline.After(timeout, node.TimeProvider));
    }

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
        SendToMigrationTarget(write);
        var deadline = Deadline.After(timeout, node.TimeProvider);
        InlineArray3<(MemberLink Replica, ValueTask<PeerReply> Reply)> calls = default;
        bool isSmall = entries.TryRead(write, out PeerItem item);
        int callCount = isSmall ? SendToReplicas(write, [item], calls) : 0;

        // 2. Collect the replies. A replica that does not reply gets a hint.
        bool needsResend = !isSmall;
        ulong conflictingVersion = 0;
        for (int i = 0; i < callCount; i++)
        {
            try
            {
                PeerResult result = (await calls[i].Reply).Results[0];
                switch (result.Status)
                {
                    case PeerStatus.Stored:
                        Sender.Replicated.Add(1);
                        break;
                    case PeerStatus.TooLarge or PeerStatus.OutOfMemory:
                        Sender.Skipped.Add(1);
                        break;
                    case PeerStatus.ConditionFailed:
                        conflictingVersion = Math.Max(conflictingVersion, result.Version);
                        break;
                    default:
                        needsResend = true;
                        break;
                }
            }
            catch (PeerException)
            {
                Sender.QueueHints(calls[i].Replica, [write]);
            }
        }

        if (!needsResend && conflictingVersion == 0) return write.Version;

        // 3. Stream a large value, or resolve a replica's refusal. Sending a state twice is harmless.
        PeerResult[] results = [new(PeerStatus.Stored, Version: write.Version)];
        ReplicationOutcome[]? conflict = conflictingVersion == 0 ? null : [new(conflictingVersion, needsResend)];
        await ReplicateWithRetriesAsync([write with { ItemIndex = 0 }], results, deadline, conflict);
        return results[0].Version;
    }

    private async ValueTask ReplicateOneAsync(ReplicaWrite write, PeerResult[] results)
    {
        ulong version = await ReplicateAsync(write);
        UpdateVersion(results, write.ItemIndex, write.Version, version);
    }

    // Starts one call to each replica that is not down, and returns the number of calls.
    [SuppressMessage("Reliability", "CA2012", Justification = "The caller awaits each call exactly once.")]
    private int SendToReplicas(
        in ReplicaWrite write, PeerItem[] items, Span<(MemberLink Replica, ValueTask<PeerReply> Reply)> calls)
    {
        ClusterView view = views.Current;
        ReplicaCounts counts = Sender.Counts;
        int callCount = 0;
        for (int position = 0; position < counts.Highest; position++)
        {
            if (counts.FindReplicaLink(view, write.Key.Slot, position) is not { } replica) continue;
            if (replica.State is LinkState.Down)
            {
                Sender.QueueHints(replica, [write]);
                continue;
            }

            PeerHeader header = ReplicationCall.CreateHeader(view, node.Clock.Now, counts.GetCount(replica));
            var request = new PeerRequest(PeerOperation.Replicate, options.Name, header, items);
            calls[callCount++] = (replica, replica.SendAsync(request, timeout, CancellationToken.None));
        }

        return callCount;
    }

    private static void UpdateVersion(PeerResult[] results, int index, ulong previousVersion, ulong version)
    {
        if (index < results.Length && results[index].Version == previousVersion)
        {
            results[index] = results[index] with { Version = version };
        }
    }

    // Sends the writes until no replica reports a conflict or a different view. If the caller has already made the
    // first attempt, it passes the outcomes.
    private async ValueTask ReplicateWithRetriesAsync(
        List<ReplicaWrite> pending, PeerResult[] results, Deadline deadline, ReplicationOutcome[]? outcomes = null)
    {
        var viewMismatchDeadline =
            Deadline.After(timeout < ViewMismatchTimeout ? timeout : ViewMismatchTimeout, node.TimeProvider);
        while (pending.Count > 0)
        {
            outcomes ??= await ReplicateAsync(pending, viewMismatchDeadline.Remaining > TimeSpan.Zero, deadline);
            List<ReplicaWrite> retries = [];
            for (int i = 0; i < outcomes.Length; i++)
            {
                ulong conflictingVersion = outcomes[i].ConflictingVersion;
                ulong previousVersion = 0;
                ulong version = conflictingVersion == 0
                    ? 0
                    : entries.Reissue(pending[i], conflictingVersion, out previousVersion);
                if (version != 0)
                {
                    UpdateVersion(results, pending[i].ItemIndex, previousVersion, version);
                    retries.Add(pending[i] with { Version = version });
                }
                else if (outcomes[i].HasViewMismatch)
                {
                    retries.Add(pending[i]);
                }
            }

            bool mustWait = Array.Exists(outcomes, static outcome => outcome.HasViewMismatch);
            if (mustWait) await Task.Delay(ViewMismatchRetryDelay, node.TimeProvider);
            pending = retries;
            outcomes = null;
        }
    }

    /// <summary>Queues the entries of completed loads for replication in the background.</summary>
    public void ReplicateLoads(IReadOnlyList<Flight> completedLoads)
    {
        if (Sender.Counts.Highest == 0 && activeMigrations.Plan is null) return;
        ClusterView view = views.Current;
        Dictionary<MemberLink, List<ReplicaWrite>> writes = [];
        foreach (Flight flight in completedLoads)
        {
            // Entries that this node loaded as a fallback are not replicated, because the owner may have newer writes.
            CacheKey key = flight.Key;
            if (!flight.IsStored) continue;
            SendToMigrationTarget(new ReplicaWrite(key, flight.Version));
            if (!view.IsServing(key.Slot)) continue;

            foreach (MemberLink replica in Sender.Counts.GetReplicaLinks(view, key.Slot))
            {
                writes.TryAdd(replica, []);
                writes[replica].Add(new ReplicaWrite(key, flight.Version));
            }
        }

        foreach ((MemberLink replica, List<ReplicaWrite> loaded) in writes)
        {
            replica.ReplicationQueue.Add(Sender, loaded);
        }
    }

    /// <summary>
    /// Queues a write that this node has applied as the current owner for the slot's replicas and migration target.
    /// </summary>
    public void ForwardToReplicas(in ReplicaWrite write)
    {
        SendToMigrationTarget(write);
        ClusterView view = views.Current;
        ReplicaCounts counts = Sender.Counts;
        for (int position = 0; position < counts.Highest; position++)
        {
            counts.FindReplicaLink(view, write.Key.Slot, position)?.Hints.Add(Sender, [write]);
        }
    }

    /// <summary>Cancels background replication. Calls for which a writer is waiting continue.</summary>
    public void Dispose() => Sender.Dispose();

    // If the slot is migrating, queues the write for the migration target as well (see SlotMigrator).
    private void SendToMigrationTarget(in ReplicaWrite write) =>
        activeMigrations.FindTarget(write.Key.Slot)?.Hints.Add(Sender, [write]);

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

    private async Task<ReplicationOutcome[]> ReplicateAsync(List<ReplicaWrite> writes, bool mayWait, Deadline deadline)
    {
        ClusterView view = views.Current;
        var builder = new BatchBuilder<MemberLink>([.. writes.Select(static write => new PeerItem(write.Key))]);
        for (int i = 0; i < writes.Count; i++)
        {
            MemberLink? downOwner = writes[i].IsFallbackWrite ? view.GetOwnerLink(writes[i].Key.Slot) : null;
            if (downOwner is not null) Sender.QueueHints(downOwner, [writes[i] with { IsForCurrentOwner = true }]);
            foreach (MemberLink replica in Sender.GetRecipients(view, writes[i]))
            {
                if (replica != downOwner) builder.Add(replica, i);
            }
        }

        List<Batch<MemberLink>> batches = builder.Build();
        PeerResult?[][] results = await Task.WhenAll(batches.Select(batch => Sender.ReplicateAsync(
            batch.Target, [.. batch.Indexes.Select(index => writes[index])], deadline)));
        var outcomes = new ReplicationOutcome[writes.Count];
        for (int i = 0; i < batches.Count; i++)
        {
            MemberLink replica = batches[i].Target;
            List<ReplicaWrite> missed = [];
            for (int j = 0; j < batches[i].Indexes.Count; j++)
            {
                int index = batches[i].Indexes[j];
                PeerResult? result = results[i][j];
                ref ReplicationOutcome outcome = ref outcomes[index];
                if (result is { Status: PeerStatus.ConditionFailed, Version: var conflictingVersion })
                {
                    outcome =
                        outcome with { ConflictingVersion = Math.Max(outcome.ConflictingVersion, conflictingVersion) };
                }
                else if (result is { Status: PeerStatus.Moved } && mayWait
                    && replica.Hints.IsEmpty)
                {
                    outcome = outcome with { HasViewMismatch = true };
                }
                else if (ReplicationSender.NeedsRetry(result))
                {
                    missed.Add(writes[index]);
                }
            }

            Sender.QueueHints(replica, missed);
        }

        return outcomes;
    }

    /// <summary>The combined outcome of one write on all of its replicas.</summary>
    /// <param name="ConflictingVersion">
    /// The highest conflicting version that any replica has, or 0 if there is none.
    /// </param>
    /// <param name="HasViewMismatch">
    /// Whether a replica rejected the write because it has a different view, so the write must be retried.
    /// </param>
    private readonly record struct ReplicationOutcome(ulong ConflictingVersion, bool HasViewMismatch);
}
