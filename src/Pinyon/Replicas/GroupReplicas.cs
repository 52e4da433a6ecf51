using Pinyon.Cluster;
using Pinyon.Handoff;
using Pinyon.Loading;
using Pinyon.Observation;
using Pinyon.Peers;
using Pinyon.Peers.Batches;
using Pinyon.Peers.Details;

namespace Pinyon.Replicas;

/// <summary>Gives a group's further members what their owner has (R9).</summary>
/// <param name="options">The group.</param>
/// <param name="entries">What it has here.</param>
/// <param name="views">The cluster.</param>
/// <param name="moves">Slots on their way to other members.</param>
/// <param name="node">This node.</param>
/// <param name="patience">How long replicas have to take what they are sent.</param>
internal sealed class GroupReplicas(
    GroupOptions options,
    ReplicaEntries entries,
    ViewPublisher views,
    CurrentMoves moves,
    NodeContext node,
    TimeSpan patience)
    : IDisposable
{
    // A write is acknowledged when all replicas have it that answer in time. Nothing else waits for them:
    //
    //   caller        owner                              replica
    //   set ────────► applied, version 7 ──────────────► 7 is kept
    //                 a reader now gets it
    //       ◄──────── acknowledged ◄──────────────────── stored
    //
    //   get ────────► loaded, version 8
    //       ◄──────── the value
    //                 8, and what else was loaded ─────► kept, if nothing above it is here
    //
    // Callers that wait for a load are answered first: a load is no caller's write, and while the owner can be reached
    // replicas are not read, so no reader can find what a load has replaced. For the same reason a load never goes
    // above what a replica has: the loader may have read its origin before that was written.

    /// <summary>How long a write waits for a replica that sees another view, if nothing waits for it yet.</summary>
    private static readonly TimeSpan AgreementTime = TimeSpan.FromMilliseconds(250);

    private static readonly TimeSpan AgreementStep = TimeSpan.FromMilliseconds(20);

    /// <summary>The calls that bring entries to other members.</summary>
    public ReplicaCalls Calls { get; } = new(options, entries, views, moves, node, patience);

    /// <summary>How many members keep an entry besides its owner, if there are so many.</summary>
    public int Count => options.ReplicaCount;

    /// <summary>Whether a stand-in loads what it lacks.</summary>
    public bool HasLoader => options.HasLoader;

    /// <summary>Keys read at further members because their owner could not be reached.</summary>
    public Counter StandInReads { get; } = new();

    public ReplicaStatistics Statistics => new()
    {
        Kept = Calls.Kept.Value,
        Skipped = Calls.Skipped.Value,
        StandInReads = StandInReads.Value,
    };

    /// <summary>Whether other members are to have what a request has written.</summary>
    public bool Follow(PeerRequest request) =>
        Count > 0 || request.Header.StandIn > 0 || moves.All is not null;

    /// <summary>Sends on what was applied here; ends when all replicas have it that answer in time.</summary>
    /// <param name="request">What was done.</param>
    /// <param name="results">
    /// What came of it. Where a replica had a higher version, it becomes the new version above that one.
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

    /// <summary>Begins to send on what loads have brought together. Nothing waits for it.</summary>
    public void Begin(IReadOnlyList<Flight> landed)
    {
        if (Count == 0 && moves.All is null) return;
        ClusterView view = views.Current;
        Dictionary<MemberLink, List<ReplicaWrite>> writes = [];
        foreach (Flight flight in landed)
        {
            // What a stand-in loads is its own: the owner may have what was written since.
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

    /// <summary>Begins to send on what this node has taken as a slot's holder from another member that wrote it.
    /// </summary>
    public void PassOn(in ReplicaWrite write)
    {
        BringAlong(write);
        foreach (MemberLink replica in views.Current.OthersOf(write.Key.Slot, Count))
        {
            replica.Missed.Add(Calls, [write]);
        }
    }

    /// <summary>Ends what is being sent, unless a caller waits for it.</summary>
    public void Dispose() => Calls.Dispose();

    // Writers still wait while a replica is far behind, so that it misses nothing, and while slots move, which ends
    // only when nothing is on its way. They do not wait during the slow part of a join.
    private bool TrySendLater(ReplicaWrite write)
    {
        List<MemberLink> replicas = views.Current.OthersOf(write.Key.Slot, Count);
        bool isMoving = moves.All is not (null or { Pace.Applies: true });
        if (write.IsInstead || isMoving || replicas.Exists(each => each.Missed.IsLong)) return false;
        foreach (MemberLink replica in replicas) replica.Missed.Add(Calls, [write]);
        return true;
    }

    // What is written while a slot moves goes to its next holder too (SlotGives).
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

    /// <summary>What became of a write at its replicas.</summary>
    /// <param name="Above">The highest version that one has instead; 0 = none.</param>
    /// <param name="IsRefused">One sees another view, and is to be asked again.</param>
    private readonly record struct Reception(ulong Above, bool IsRefused);
}
