using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Peers;
using Pinyon.Routing;

namespace Pinyon.Handoff;

/// <summary>
/// Retains this node's replicas of slots for which another member has become the replica, until that member has
/// received the entries. This preserves redundancy during a membership change.
/// </summary>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="sources">The groups whose entries are retained.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class SpareReplicas(ViewPublisher views, IReadOnlyList<ISlotSource> sources, NodeContext node)
    : IViewObserver
{
    // When member c joins, a slot's preference list "b, a" becomes "b, c, a" or "c, b, a". Until b has sent all entries
    // to c, the only complete second copy is on a. So a retains that copy as a spare replica, and polls b about once
    // per second:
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
    private const long LongestLife = 5 * 60_000;

    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(1);

    private readonly WorkLoop _loop = new(views, node.Logger, AnswerTime);

    /// <summary>
    /// The spare replicas, grouped by previous owner. No slot appears twice. The array is replaced on each view change.
    /// </summary>
    private volatile Spare[] _spares = [];

    void IViewObserver.Changed(ClusterView before, ClusterView after)
    {
        if (_spares.Length == 0 && after.States.Spare.IsEmpty) return;
        SlotSet added = after.States.Spare - before.States.Spare;
        _spares = [.. _spares
            .Select(spare => spare with { Slots = spare.Slots & after.States.Spare })
            .Concat(before.Links.Select(owner => new Spare(owner, added & before.OwnedBy(owner), node.Time.Now)))
            .Where(spare => !spare.Slots.IsEmpty)];
        if (!added.IsEmpty) _loop.Wake(ReleaseAsync);
    }

    void IViewObserver.Noticed(MemberLink link)
    {
        if (_spares.Length > 0) _loop.Wake(ReleaseAsync);
    }

    private async Task<WorkRound> ReleaseAsync()
    {
        await Task.WhenAll(_spares.Select(ReleaseAsync));
        return _spares.Length == 0 ? WorkRound.Over : WorkRound.Later;
    }

    private async Task ReleaseAsync(Spare spare)
    {
        SlotSet done = node.Time.Now - spare.Since >= LongestLife ? spare.Slots : await AskAsync(spare) switch
        {
            OwnerState.Bringing => SlotSet.Empty,
            OwnerState.Lost => await BringAsync(spare.Slots),
            _ => spare.Slots,
        };
        if (!done.IsEmpty) await views.ChangeAsync(view => view.States.WithoutSpare(done));
    }

    private async Task<OwnerState> AskAsync(Spare spare)
    {
        MemberLink owner = spare.Owner;
        if (owner.IsLeaving) return OwnerState.Done;
        ulong ring = views.Current.Ring;
        try
        {
            PeerRequest request = new SlotTake(SlotSet.Empty).ToRequest(ring, node.Clock.Now);
            PeerReply reply = await owner.AskAsync(request, AnswerTime, CancellationToken.None);
            PeerResult answer = reply.Results[0];
            bool hasRestarted = owner.Restarts != spare.Restarts
                || (owner.Member.Instance != 0 && owner.Member.Instance != answer.Version);
            if (hasRestarted) return OwnerState.Lost;
            return reply.Ring != ring || answer.Status is PeerStatus.Busy ? OwnerState.Bringing : OwnerState.Done;
        }
        catch (Exception fault) when (fault is PeerException or ObjectDisposedException)
        {
            bool isThere = owner.State is not LinkState.Down && await owner.AnswersAsync();
            return isThere || owner.IsLeaving ? OwnerState.Bringing : OwnerState.Lost;
        }
    }

    /// <summary>
    /// Sends the spare replicas of a failed owner's slots to the first reachable member in each slot's preference list.
    /// </summary>
    /// <returns>The slots whose entries were delivered completely.</returns>
    private async Task<SlotSet> BringAsync(SlotSet slots)
    {
        ClusterView view = views.Current;
        var due = SlotMoves.ByNextHolder(view, slots & view.States.Spare, isLeaving: false);
        if (due.Count == 0) return SlotSet.Empty;
        var moves = new SlotMoves([.. due.Select(pair => new SlotMove(pair.Key, pair.Value, pair.Key.Instance))]);
        await Task.WhenAll(sources.Where(source => source.Replicas > 0).Select(source => source.BringAsync(moves)));

        view = views.Current;
        return moves.All
            .Where(move => move is { IsWhole: true, IsDeferred: false })
            .Select(move => move.Slots.Where(slot => SlotMoves.NextHolderOf(view, slot, isLeaving: false) == move.To))
            .Aggregate(SlotSet.Empty, static (all, brought) => all | brought);
    }

    private enum OwnerState
    {
        Bringing,
        Done,
        Lost,
    }

    /// <summary>A set of slots that had the same owner when this node became their spare replica.</summary>
    private sealed record Spare(MemberLink Owner, SlotSet Slots, long Since)
    {
        public int Restarts { get; } = Owner.Restarts;
    }
}
