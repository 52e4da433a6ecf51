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

    /// <summary>
    /// Returns true if the request's writes may have to be sent to other members: the group has replicas, the request
    /// is a fallback write, or a migration is running.
    /// </summary>
    public bool NeedsReplication(PeerRequest request) =>
        Sender.Counts.Highest > 0 || request.Header.FallbackRank > 0 || activeMigrations.Plan is not null;

    /// <summary>
    /// Replicates the writes that a request has applied on this node. Completes when every replica has stored them or
    /// timed out.
    /// </summary>
    /// <param name="request">The request that was applied.</param>
    /// <param name="results">
    /// The request's results. If a replica had a higher version, the write is reissued above that version, and its
    /// result is updated.
    /// </param>
    public async ValueTask ReplicateAsync(PeerRequest request, PeerResult[] results)
    {
        if (request.Operation is PeerOperation.SetWithLoadLease)
        {
            ReplicateLoads([.. request.Items.Zip(results)
                .Where(static load => load.Second.Status is PeerStatus.Stored)
                .Select(static load => new Flight(load.First.Key, load.Second.Version) { IsStored = true })]);
        }

        List<ReplicaWrite> pending = GetAppliedWrites(request, results);
        foreach (ReplicaWrite write in pending) SendToMigrationTarget(write);
        if (Sender.Counts.Highest == 0 && request.Header.FallbackRank == 0) return;
        if (!options.WaitForReplicas) pending.RemoveAll(TryReplicateInBackground);
        var deadline = Deadline.After(timeout, node.TimeProvider);
        var viewMismatchDeadline =
            Deadline.After(timeout < ViewMismatchTimeout ? timeout : ViewMismatchTimeout, node.TimeProvider);
        while (pending.Count > 0)
        {
            ReplicationOutcome[] outcomes =
                await ReplicateAsync(pending, request.Items, viewMismatchDeadline.Remaining > TimeSpan.Zero, deadline);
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
                    ref PeerResult result = ref results[pending[i].ItemIndex];
                    result = result.Version == previousVersion ? result with { Version = version } : result;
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
    /// Queues a write for the slot's replicas and migration target, after this node, as the current owner, has received
    /// it from another member.
    /// </summary>
    public void ForwardToReplicas(in ReplicaWrite write)
    {
        SendToMigrationTarget(write);
        foreach (MemberLink replica in Sender.Counts.GetReplicaLinks(views.Current, write.Key.Slot))
        {
            replica.Hints.Add(Sender, [write]);
        }
    }

    /// <summary>Cancels background replication. Calls for which a writer is waiting continue.</summary>
    public void Dispose() => Sender.Dispose();

    // Queues a write for asynchronous replication, or returns false if the writer must wait. Writers wait while a
    // replica's hint queue is backed up, so that no hints are dropped. They also wait during an unthrottled migration,
    // which can finish only when the hint queue is empty.
    private bool TryReplicateInBackground(ReplicaWrite write)
    {
        List<MemberLink> replicas = Sender.Counts.GetReplicaLinks(views.Current, write.Key.Slot);
        bool isMigrating = activeMigrations.Plan is not (null or { Throttle.IsActive: true });
        if (write.IsFallbackWrite || isMigrating || replicas.Exists(each => each.Hints.IsBackedUp)) return false;
        foreach (MemberLink replica in replicas) replica.Hints.Add(Sender, [write]);
        return true;
    }

    // If the slot is migrating, queues the write for the migration target as well (see SlotMigrator).
    private void SendToMigrationTarget(in ReplicaWrite write) =>
        activeMigrations.FindTarget(write.Key.Slot)?.Hints.Add(Sender, [write]);

    private List<ReplicaWrite> GetAppliedWrites(PeerRequest request, PeerResult[] results)
    {
        ClusterView view = views.Current;
        List<ReplicaWrite> applied = [];
        for (int i = 0; i < results.Length && request.Operation.IsForOwner(); i++)
        {
            PeerItem item = request.Items[i];
            if (!request.Operation.IsApplied(results[i].Status)) continue;
            bool isRemoval = request.Operation is PeerOperation.Delete
                || item.Update is { Kind: PeerUpdateKind.GetAndRemove };
            bool isFallbackWrite = request.Header.FallbackRank > 0 && !view.IsServing(item.Key.Slot);
            if (isFallbackWrite) view.GetOwnerLink(item.Key.Slot)?.RecordFallbackWrite(results[i].Version);
            applied.Add(new ReplicaWrite(item.Key, results[i].Version, isRemoval, i)
            {
                IsFallbackWrite = isFallbackWrite,
            });
        }

        return applied;
    }

    private async Task<ReplicationOutcome[]> ReplicateAsync(
        List<ReplicaWrite> writes, PeerItem[] items, bool mayWait, Deadline deadline)
    {
        ClusterView view = views.Current;
        var builder = new BatchBuilder<MemberLink>([.. writes.Select(write => items[write.ItemIndex])]);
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
