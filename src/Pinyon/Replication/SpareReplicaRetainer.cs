using Pinyon.Cluster;
using Pinyon.Messages;
using Pinyon.Migration.Transfer;
using Pinyon.Routing;

namespace Pinyon.Replication;

/// <summary>
/// When a membership change makes another member a slot's replica in place of this node, keeps this node's copy until
/// that member has received the entries. The slot therefore has a second copy throughout the change.
/// </summary>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="sources">The groups whose entries are retained.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class SpareReplicaRetainer(
    ViewPublisher views, IEnumerable<IMigrationSource> sources, NodeContext node)
    : IViewObserver
{
    // Suppose that member b owns a slot and member a is its replica. When member c joins, the slot's preference list
    // "b, a" becomes "b, c, a" or "c, b, a". Until b has sent all entries to c, the only complete second copy is on a.
    // So a retains that copy as a spare replica, and polls b about once per second:
    //
    //   b is still sending entries      a retains the spare replica
    //   b has finished or is leaving    a drops it
    //   b is down or has restarted      a sends it to the first reachable member, and then drops it
    //
    // A spare replica receives no new writes, so its node never serves the slot. New writes go to c, where their higher
    // versions and their tombstones win over any entries that a sends later.

    /// <summary>
    /// The maximum time that a spare replica is retained, in milliseconds. It is well below the lifetime of the
    /// tombstones that protect against its stale entries.
    /// </summary>
    private const long MaxRetention = 5 * 60_000;

    private static readonly TimeSpan ReplyTimeout = TimeSpan.FromSeconds(1);

    private readonly BackgroundWorkLoop _loop = new(views, node.Logger, ReplyTimeout);

    /// <summary>
    /// The spare replicas, grouped by previous owner. No slot appears twice. The array is replaced on each view change.
    /// </summary>
    private volatile SpareSlots[] _spares = [];

    void IViewObserver.OnViewChanged(ClusterView before, ClusterView after)
    {
        if (_spares.Length == 0 && after.States.SpareSlots.IsEmpty) return;
        SlotSet added = after.States.SpareSlots - before.States.SpareSlots;
        _spares = [.. _spares
            .Select(spare => spare with { Slots = spare.Slots & after.States.SpareSlots })
            .Concat(before.Links.Select(
                owner => new SpareSlots(owner, added & before.GetSlotsAssignedTo(owner), node.Time.Now)))
            .Where(spare => !spare.Slots.IsEmpty)];
        if (!added.IsEmpty) _loop.Wake(ReleaseAsync);
    }

    void IViewObserver.OnLinkChanged(MemberLink link)
    {
        if (_spares.Length > 0) _loop.Wake(ReleaseAsync);
    }

    private async Task<WorkRoundResult> ReleaseAsync()
    {
        await Task.WhenAll(_spares.Select(ReleaseAsync));
        return _spares.Length == 0 ? WorkRoundResult.Done : WorkRoundResult.RetryLater;
    }

    private async Task ReleaseAsync(SpareSlots spare)
    {
        SlotSet done = node.Time.Now - spare.CreatedAt >= MaxRetention
            ? spare.Slots
            : await QueryOwnerAsync(spare) switch
            {
                OwnerState.Sending => SlotSet.Empty,
                OwnerState.Failed => await SendSparesAsync(spare.Slots),
                _ => spare.Slots,
            };
        if (!done.IsEmpty) await views.UpdateSlotStatesAsync(view => view.States.WithoutSpare(done));
    }

    private async Task<OwnerState> QueryOwnerAsync(SpareSlots spare)
    {
        MemberLink owner = spare.Owner;
        if (owner.IsLeaving) return OwnerState.Done;
        ulong ringChecksum = views.Current.RingChecksum;
        try
        {
            PeerRequest request = new ImportRequest(SlotSet.Empty).ToRequest(ringChecksum, node.Clock.Now);
            PeerReply reply = await owner.SendAsync(request, ReplyTimeout, CancellationToken.None);
            PeerResult result = reply.Results[0];
            bool hasRestarted = owner.RestartCount != spare.OwnerRestartCount
                || (owner.Member.RunId != 0 && owner.Member.RunId != result.Version);
            if (hasRestarted) return OwnerState.Failed;
            return reply.RingChecksum != ringChecksum || result.Status is PeerStatus.Busy
                ? OwnerState.Sending
                : OwnerState.Done;
        }
        catch (Exception exception) when (exception is PeerException or ObjectDisposedException)
        {
            bool isReachable = owner.State is not LinkState.Down && await owner.ProbeAsync();
            return isReachable || owner.IsLeaving ? OwnerState.Sending : OwnerState.Failed;
        }
    }

    /// <summary>
    /// Sends the spare replicas of a failed owner's slots to the first reachable member in each slot's preference list.
    /// </summary>
    /// <returns>The slots whose entries were delivered completely.</returns>
    private async Task<SlotSet> SendSparesAsync(SlotSet slots)
    {
        ClusterView view = views.Current;
        var due = MigrationPlan.GroupByTarget(view, slots & view.States.SpareSlots, isLeaving: false);
        if (due.Count == 0) return SlotSet.Empty;
        var plan = new MigrationPlan([.. due.Select(pair => new SlotMigration(pair.Key, pair.Value, pair.Key.RunId))]);
        await Task.WhenAll(
            sources.Where(source => source.ReplicaCount > 0).Select(source => source.SendSlotsAsync(plan)));

        view = views.Current;
        return plan.Migrations
            .Where(migration => migration is { IsIntact: true, HasQueuedHints: false })
            .Select(migration => migration.Slots.Where(
                slot => MigrationPlan.FindTarget(view, slot, isLeaving: false) == migration.Target))
            .Aggregate(SlotSet.Empty, static (all, delivered) => all | delivered);
    }

    private enum OwnerState
    {
        Sending,
        Done,
        Failed,
    }

    /// <summary>A set of slots that had the same owner when this node became their spare replica.</summary>
    private sealed record SpareSlots(MemberLink Owner, SlotSet Slots, long CreatedAt)
    {
        public int OwnerRestartCount { get; } = Owner.RestartCount;
    }
}
