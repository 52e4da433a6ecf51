using Pinyon.Cluster;
using Pinyon.Diagnostics;
using Pinyon.Migration.Transfer;
using Pinyon.Routing;

namespace Pinyon.Replication;

/// <summary>
/// Performs a full resync of replicas: sends all entries of this node's slots to members that have newly become
/// replicas, have restarted, or have missed too many writes.
/// </summary>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="sources">The groups whose entries are sent.</param>
/// <param name="activeMigrations">The running slot migrations, which take priority over a resync.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class ReplicaResync(
    ViewPublisher views, IEnumerable<IMigrationSource> sources, ActiveMigrations activeMigrations, NodeContext node)
    : IViewObserver
{
    // A write is replicated to the members that are its slot's replicas at that moment. A member that becomes a replica
    // later, or restarts, lacks the earlier entries, and would be an empty fallback node if this node failed. The
    // slot's current owner therefore tracks which replicas are in sync, and streams the slot to the others in one scan
    // of each group.
    //
    // * A replica is in sync for a slot after such a resync, or if it was the previous owner and migrated the slot to
    //   this node.
    // * A replica is no longer in sync if it has a new run ID, if the current view no longer makes it a replica of the
    //   slot, or if it has missed more writes than its hint queue can hold.
    //
    // A fallback node also uses a resync to return the writes that it accepted for an unreachable owner, if there were
    // too many to queue individually (see HintQueue).

    private static readonly TimeSpan MaxRetryDelay = TimeSpan.FromSeconds(5);

    private readonly BackgroundWorkLoop _loop = new(views, node.Logger, MaxRetryDelay);
    private readonly Lock _lock = new();
    private readonly Dictionary<MemberLink, ReplicaState> _replicaStates = [];

    /// <summary>
    /// Records a member's run ID. If the run ID is new, the member is treated as empty and is resynced.
    /// </summary>
    public void RecordRunId(MemberLink link, ulong runId)
    {
        lock (_lock)
        {
            if (runId == 0 || (_replicaStates.TryGetValue(link, out ReplicaState? known) && known.RunId == runId))
            {
                return;
            }

            _replicaStates[link] = new ReplicaState(runId, SlotSet.Empty, link.Hints.ResyncGeneration);
        }

        Wake();
    }

    /// <summary>Records that a member has all entries of the given slots, and needs no resync for them.</summary>
    public void MarkInSync(MemberLink link, SlotSet slots)
    {
        lock (_lock)
        {
            if (_replicaStates.TryGetValue(link, out ReplicaState? known)) _replicaStates[link] = known.With(slots);
        }
    }

    /// <summary>Returns true if a reachable replica is missing entries of the slots that this node serves.</summary>
    public bool IsAnyBehind()
    {
        ClusterView view = views.Current;
        lock (_lock)
        {
            return view.Links.Any(link => link.CanAcceptSlots && (link.Hints.LastBatchFailed
                || !(GetReplicatedSlots(view, link)
                    - (_replicaStates.GetValueOrDefault(link)?.SyncedSlots ?? SlotSet.Empty)).IsEmpty));
        }
    }

    void IViewObserver.OnViewChanged(ClusterView before, ClusterView after)
    {
        lock (_lock)
        {
            foreach ((MemberLink link, ReplicaState known) in _replicaStates.ToArray())
            {
                if (link.IsClosed || after.FindLink(link.Member.Name) != link) _replicaStates.Remove(link);
                else _replicaStates[link] = known.RestrictTo(GetReplicatedSlots(after, link));
            }
        }

        Wake();
    }

    void IViewObserver.OnLinkChanged(MemberLink link)
    {
        if (link.CanAcceptSlots) Wake();
    }

    private void Wake()
    {
        bool hasReplicas = views.Current.Links.Any(link => GetMaxReplicaCount(link) > 0);
        if (hasReplicas || FindScheduledResync() is not null) _loop.Wake(ResyncNextAsync);
    }

    private async Task<WorkRoundResult> ResyncNextAsync()
    {
        if ((FindScheduledResync() ?? FindOutOfSyncReplica()) is not { } resync) return WorkRoundResult.Done;
        return activeMigrations.Plan is null && await ResyncAsync(resync)
            ? WorkRoundResult.Continue
            : WorkRoundResult.RetryLater;
    }

    private async Task<bool> ResyncAsync(SlotMigration resync)
    {
        var plan = new MigrationPlan([resync]);
        await Task.WhenAll(
            sources.Where(source => resync.IsReturnToOwner || source.GetReplicaCount(resync.Target) > 0)
                .Select(source => source.SendSlotsAsync(plan)));
        if (!resync.IsIntact) return false;
        if (resync.IsReturnToOwner)
        {
            resync.Target.Hints.CompleteResync(resync.ResyncGeneration);
            return true;
        }

        lock (_lock)
        {
            if (!_replicaStates.TryGetValue(resync.Target, out ReplicaState? known)
                || known.RunId != resync.TargetRunId)
            {
                return false;
            }

            _replicaStates[resync.Target] = known.With(resync.Slots)
                .RestrictTo(GetReplicatedSlots(views.Current, resync.Target));
        }

        (long entries, long bytes) = plan.GetSentTotals(resync.Slots);
        if (entries > 0)
        {
            NodeLog.ReplicaResynced(node.Logger, resync.Target.Member.Name, resync.Slots.Count, entries, bytes);
        }

        return true;
    }

    private SlotMigration? FindScheduledResync() => (
        from link in views.Current.Links
        // Read the generation first, so that a hint that is dropped later does not count as resynced.
        let generation = link.Hints.ResyncGeneration
        let scheduled = link.Hints.ResyncSlots
        where link.CanAcceptSlots && !scheduled.IsEmpty
        select new SlotMigration(link, scheduled, link.RunId) { ResyncGeneration = generation, IsReturnToOwner = true })
            .FirstOrDefault();

    /// <summary>
    /// Returns the next reachable replica that is out of sync, with the slots that it lacks, or null if there is none.
    /// </summary>
    private SlotMigration? FindOutOfSyncReplica()
    {
        ClusterView view = views.Current;
        lock (_lock)
        {
            foreach ((MemberLink link, ReplicaState known) in _replicaStates.ToArray())
            {
                if (!link.CanAcceptSlots) continue;
                ReplicaState now = known.ResyncGeneration == link.Hints.ResyncGeneration
                    ? known
                    : new ReplicaState(known.RunId, SlotSet.Empty, link.Hints.ResyncGeneration);
                _replicaStates[link] = now;
                // Slots that are assigned to the member are migrated by SlotMigrator instead.
                SlotSet missing = GetReplicatedSlots(view, link) - now.SyncedSlots - view.GetSlotsAssignedTo(link);
                if (!missing.IsEmpty) return new SlotMigration(link, missing, now.RunId);
            }

            return null;
        }
    }

    /// <summary>
    /// Returns the slots that this node serves and for which the member behind <paramref name="link"/> is a replica.
    /// </summary>
    private SlotSet GetReplicatedSlots(ClusterView view, MemberLink link) =>
        view.ServedSlots & view.GetSlotsReplicatedTo(link, GetMaxReplicaCount(link));

    private int GetMaxReplicaCount(MemberLink link) =>
        sources.Select(source => source.GetReplicaCount(link)).DefaultIfEmpty().Max();

    /// <summary>The synchronization state of one replica.</summary>
    /// <param name="RunId">The run ID of the replica's process.</param>
    /// <param name="SyncedSlots">The slots for which the replica has all of this node's entries.</param>
    /// <param name="ResyncGeneration">
    /// The resync generation of the replica's hint queue when this state was recorded. If the generation changes, the
    /// state is invalid.
    /// </param>
    private sealed record ReplicaState(ulong RunId, SlotSet SyncedSlots, long ResyncGeneration)
    {
        public ReplicaState With(SlotSet more) => this with { SyncedSlots = SyncedSlots | more };

        public ReplicaState RestrictTo(SlotSet slots) => this with { SyncedSlots = SyncedSlots & slots };
    }
}
