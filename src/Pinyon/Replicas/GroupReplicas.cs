using Pinyon.Cluster;
using Pinyon.Handoff;
using Pinyon.Loading;
using Pinyon.Observation;
using Pinyon.Peers;
using Pinyon.Peers.Batches;
using Pinyon.Peers.Details;

namespace Pinyon.Replicas;

/// <summary>
/// Replicates one group's writes and loads from this node to the slot's replicas, and to the migration target if the
/// slot is migrating.
/// </summary>
/// <param name="options">The group's options.</param>
/// <param name="entries">Reads the group's entries for replication.</param>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="moves">The running slot migrations.</param>
/// <param name="node">The shared services of this node.</param>
/// <param name="patience">How long to wait for a replica to accept a write.</param>
internal sealed class GroupReplicas(
    GroupOptions options,
    ReplicaEntries entries,
    ViewPublisher views,
    CurrentMoves moves,
    NodeContext node,
    TimeSpan patience)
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
    // It is safe to answer the callers of a load first. A load is not a caller's write, and replicas are not read while
    // the owner is reachable, so no reader can see the value that the load replaced. Unlike a write, a load is never
    // reissued above a replica's higher version, because the loader may have read the origin before that version was
    // written.

    /// <summary>
    /// How long a write is retried on a replica that has a different view before it is queued as a hint. Applies only
    /// while that replica's hint queue is empty.
    /// </summary>
    private static readonly TimeSpan AgreementTime = TimeSpan.FromMilliseconds(250);

    private static readonly TimeSpan AgreementStep = TimeSpan.FromMilliseconds(20);

    /// <summary>Sends this group's entries to other members.</summary>
    public ReplicaCalls Calls { get; } = new(options, entries, views, moves, node, patience);

    /// <summary>
    /// The configured number of replicas for each entry, not counting the owner. A small cluster may have fewer.
    /// </summary>
    public int Count => options.ReplicaCount;

    /// <summary>Whether the group has a loader, in which case a fallback node loads missing keys.</summary>
    public bool HasLoader => options.HasLoader;

    /// <summary>The number of keys read from a fallback node because their owner was unreachable.</summary>
    public Counter StandInReads { get; } = new();

    public ReplicaStatistics Statistics => new()
    {
        Kept = Calls.Kept.Value,
        Skipped = Calls.Skipped.Value,
        StandInReads = StandInReads.Value,
    };

    /// <summary>
    /// Returns true if the request's writes may have to be sent to other members: the group has replicas, the request
    /// is a fallback write, or a migration is running.
    /// </summary>
    public bool Follow(PeerRequest request) =>
        Count > 0 || request.Header.StandIn > 0 || moves.All is not null;

    /// <summary>
    /// Replicates the writes that a request has applied on this node. Completes when every replica has stored them or
    /// timed out.
    /// </summary>
    /// <param name="request">The request that was applied.</param>
    /// <param name="results">
    /// The request's results. If a replica had a higher version, the write is reissued above that version, and its
    /// result is updated.
    /// </param>
    public async ValueTask SendAsync(PeerRequest request, PeerResult[] results)
    {
        if (request.Operation is PeerOperation.Deliver && results[0] is { Status: PeerStatus.Stored } delivered)
        {
            Begin([new Flight(request.Items[0].Key, delivered.Version) { IsKept = true }]);
        }

        List<ReplicaWrite> open = Applied(request, results);
        foreach (ReplicaWrite write in open) BringAlong(write);
        if (Count == 0 && request.Header.StandIn == 0) return;
        if (!options.WaitForReplicas) open.RemoveAll(TrySendLater);
        var until = Deadline.After(patience, node.TimeProvider);
        var agreement = Deadline.After(patience < AgreementTime ? patience : AgreementTime, node.TimeProvider);
        while (open.Count > 0)
        {
            Reception[] receptions = await SendAsync(open, request.Items, agreement.Remaining > TimeSpan.Zero, until);
            List<ReplicaWrite> again = [];
            for (int i = 0; i < receptions.Length; i++)
            {
                ulong above = receptions[i].Above;
                ulong was = 0;
                ulong version = above == 0 ? 0 : entries.Reissue(open[i], above, out was);
                if (version != 0)
                {
                    ref PeerResult result = ref results[open[i].Place];
                    result = result.Version == was ? result with { Version = version } : result;
                    again.Add(open[i] with { Version = version });
                }
                else if (receptions[i].IsRefused)
                {
                    again.Add(open[i]);
                }
            }

            bool mustWait = Array.Exists(receptions, static reception => reception.IsRefused);
            if (mustWait) await Task.Delay(AgreementStep, node.TimeProvider);
            open = again;
        }
    }

    /// <summary>Queues the entries of completed loads for replication in the background.</summary>
    public void Begin(IReadOnlyList<Flight> landed)
    {
        if (Count == 0 && moves.All is null) return;
        ClusterView view = views.Current;
        Dictionary<MemberLink, List<ReplicaWrite>> writes = [];
        foreach (Flight flight in landed)
        {
            // Entries that this node loaded as a fallback are not replicated, because the owner may have newer writes.
            CacheKey key = flight.Key;
            if (!flight.IsKept) continue;
            BringAlong(new ReplicaWrite(key, flight.Version));
            if (!view.IsMine(key.Slot)) continue;

            foreach (MemberLink replica in view.OthersOf(key.Slot, Count))
            {
                writes.TryAdd(replica, []);
                writes[replica].Add(new ReplicaWrite(key, flight.Version));
            }
        }

        foreach ((MemberLink replica, List<ReplicaWrite> loaded) in writes) replica.Replicas.Add(Calls, loaded);
    }

    /// <summary>
    /// Queues a write for the slot's replicas and migration target, after this node, as the current owner, has received
    /// it from another member.
    /// </summary>
    public void PassOn(in ReplicaWrite write)
    {
        BringAlong(write);
        foreach (MemberLink replica in views.Current.OthersOf(write.Key.Slot, Count))
        {
            replica.Missed.Add(Calls, [write]);
        }
    }

    /// <summary>Cancels background replication. Calls for which a writer is waiting continue.</summary>
    public void Dispose() => Calls.Dispose();

    // Queues a write for asynchronous replication, or returns false if the writer must wait. Writers wait while a
    // replica's hint queue is backed up, so that no hints are dropped. They also wait during an unthrottled migration,
    // which can finish only when the hint queue is empty.
    private bool TrySendLater(ReplicaWrite write)
    {
        List<MemberLink> replicas = views.Current.OthersOf(write.Key.Slot, Count);
        bool isMoving = moves.All is not (null or { Pace.Applies: true });
        if (write.IsInstead || isMoving || replicas.Exists(each => each.Missed.IsLong)) return false;
        foreach (MemberLink replica in replicas) replica.Missed.Add(Calls, [write]);
        return true;
    }

    // If the slot is migrating, queues the write for the migration target as well (see SlotGives).
    private void BringAlong(in ReplicaWrite write) =>
        moves.NextHolderOf(write.Key.Slot)?.Missed.Add(Calls, [write]);

    private List<ReplicaWrite> Applied(PeerRequest request, PeerResult[] results)
    {
        ClusterView view = views.Current;
        List<ReplicaWrite> applied = [];
        for (int i = 0; i < results.Length && request.Operation.IsForOwner(); i++)
        {
            PeerItem item = request.Items[i];
            if (!request.Operation.IsApplied(results[i].Status)) continue;
            bool isRemoval = request.Operation is PeerOperation.Delete
                || item.Update is { Kind: PeerUpdateKind.GetAndRemove };
            bool isInstead = request.Header.StandIn > 0 && !view.IsMine(item.Key.Slot);
            if (isInstead) view.LinkToOwner(item.Key.Slot)?.NoteInstead(results[i].Version);
            applied.Add(new ReplicaWrite(item.Key, results[i].Version, isRemoval, i)
            {
                IsInstead = isInstead,
            });
        }

        return applied;
    }

    private async Task<Reception[]> SendAsync(
        List<ReplicaWrite> writes, PeerItem[] items, bool mayWait, Deadline until)
    {
        ClusterView view = views.Current;
        var builder = new BatchBuilder<MemberLink>([.. writes.Select(write => items[write.Place])]);
        for (int i = 0; i < writes.Count; i++)
        {
            MemberLink? lost = writes[i].IsInstead ? view.LinkToOwner(writes[i].Key.Slot) : null;
            if (lost is not null) Calls.Miss(lost, [writes[i] with { IsForHolder = true }]);
            foreach (MemberLink replica in Calls.KeepersOf(view, writes[i]))
            {
                if (replica != lost) builder.Add(replica, i);
            }
        }

        List<Batch<MemberLink>> batches = builder.Build();
        PeerResult?[][] results = await Task.WhenAll(batches.Select(batch => Calls.AskAsync(
            batch.Target, [.. batch.Places.Select(place => writes[place])], until)));
        var receptions = new Reception[writes.Count];
        for (int i = 0; i < batches.Count; i++)
        {
            MemberLink replica = batches[i].Target;
            List<ReplicaWrite> missed = [];
            for (int j = 0; j < batches[i].Places.Count; j++)
            {
                int place = batches[i].Places[j];
                PeerResult? result = results[i][j];
                ref Reception reception = ref receptions[place];
                if (result is { Status: PeerStatus.ConditionFailed, Version: var above })
                {
                    reception = reception with { Above = Math.Max(reception.Above, above) };
                }
                else if (result is { Status: PeerStatus.Moved } && mayWait
                    && replica.Missed.IsEmpty)
                {
                    reception = reception with { IsRefused = true };
                }
                else if (ReplicaCalls.IsMissed(result))
                {
                    missed.Add(writes[place]);
                }
            }

            Calls.Miss(replica, missed);
        }

        return receptions;
    }

    /// <summary>The combined outcome of one write on all of its replicas.</summary>
    /// <param name="Above">The highest conflicting version that any replica has, or 0 if there is none.</param>
    /// <param name="IsRefused">
    /// Whether a replica rejected the write because it has a different view, so the write must be retried.
    /// </param>
    private readonly record struct Reception(ulong Above, bool IsRefused);
}
