using Pinyon.Cluster;
using Pinyon.Observation;
using Pinyon.Routing;

namespace Pinyon.Handoff;

/// <summary>
/// Performs a full resync of replicas: sends all entries of this node's slots to members that have newly become
/// replicas, have restarted, or have missed too many writes.
/// </summary>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="sources">The groups whose entries are sent.</param>
/// <param name="current">The running slot migrations, which take priority over a resync.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class ReplicaRefill(
    ViewPublisher views, IReadOnlyList<ISlotSource> sources, CurrentMoves current, NodeContext node)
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
    // The same mechanism returns fallback writes to their owner when they did not fit in the owner's hint queue.

    private static readonly TimeSpan LongestPause = TimeSpan.FromSeconds(5);

    private readonly WorkLoop _loop = new(views, node.Logger, LongestPause);
    private readonly int _replicas = sources.Max(source => source.Replicas);
    private readonly Lock _lock = new();
    private readonly Dictionary<MemberLink, Replica> _known = [];

    /// <summary>
    /// Records a member's run ID. If the run ID is new, the member is treated as empty and is resynced.
    /// </summary>
    public void Note(MemberLink link, ulong instance)
    {
        if (_replicas == 0) return;
        lock (_lock)
        {
            if (instance == 0 || (_known.TryGetValue(link, out Replica? known) && known.Instance == instance)) return;
            _known[link] = new Replica(instance, SlotSet.Empty, link.Missed.Forgotten);
        }

        Wake();
    }

    /// <summary>Records that a member has all entries of the given slots, and needs no resync for them.</summary>
    public void NoteWhole(MemberLink link, SlotSet slots)
    {
        lock (_lock)
        {
            if (_known.TryGetValue(link, out Replica? known)) _known[link] = known.With(slots);
        }
    }

    /// <summary>Returns true if a reachable replica is missing entries of the slots that this node serves.</summary>
    public bool IsAnyBehind()
    {
        ClusterView view = views.Current;
        lock (_lock)
        {
            return view.Links.Any(link => link.CanTake && (link.Missed.IsRefused
                || !(SlotsOf(view, link) - (_known.GetValueOrDefault(link)?.Whole ?? SlotSet.Empty)).IsEmpty));
        }
    }

    void IViewObserver.Changed(ClusterView before, ClusterView after)
    {
        if (_replicas == 0) return;
        lock (_lock)
        {
            foreach ((MemberLink link, Replica known) in _known.ToArray())
            {
                if (link.IsClosed || after.Find(link.Member.Name) != link) _known.Remove(link);
                else _known[link] = known.Within(SlotsOf(after, link));
            }
        }

        Wake();
    }

    void IViewObserver.Noticed(MemberLink link)
    {
        if (link.CanTake) Wake();
    }

    private void Wake()
    {
        if (_replicas > 0 || NextOwed() is not null) _loop.Wake(RefillAsync);
    }

    private async Task<WorkRound> RefillAsync()
    {
        if ((NextOwed() ?? NextDue()) is not { } move) return WorkRound.Over;
        return current.All is null && await BringAsync(move) ? WorkRound.Again : WorkRound.Later;
    }

    private async Task<bool> BringAsync(SlotMove move)
    {
        var moves = new SlotMoves([move]);
        await Task.WhenAll(
            sources.Where(source => move.IsInstead || source.Replicas > 0).Select(source => source.BringAsync(moves)));
        if (!move.IsWhole) return false;
        if (move.IsInstead)
        {
            move.To.Missed.Settle(move.Forgotten);
            return true;
        }

        lock (_lock)
        {
            if (!_known.TryGetValue(move.To, out Replica? known) || known.Instance != move.Instance) return false;
            _known[move.To] = known.With(move.Slots).Within(SlotsOf(views.Current, move.To));
        }

        (long entries, long bytes) = moves.CountOf(move.Slots);
        if (entries > 0) NodeLog.ReplicaRefilled(node.Logger, move.To.Member.Name, move.Slots.Count, entries, bytes);
        return true;
    }

    private SlotMove? NextOwed() => (
        from link in views.Current.Links
        // Read the generation first, so that a hint that is dropped later does not count as resynced.
        let forgotten = link.Missed.Forgotten
        let owed = link.Missed.Owed
        where link.CanTake && !owed.IsEmpty
        select new SlotMove(link, owed, link.Instance) { Forgotten = forgotten, IsInstead = true }).FirstOrDefault();

    /// <summary>
    /// Returns the next reachable replica that is out of sync, with the slots that it lacks, or null if there is none.
    /// </summary>
    private SlotMove? NextDue()
    {
        ClusterView view = views.Current;
        lock (_lock)
        {
            foreach ((MemberLink link, Replica known) in _known.ToArray())
            {
                if (!link.CanTake) continue;
                Replica now = known.Forgotten == link.Missed.Forgotten
                    ? known
                    : new Replica(known.Instance, SlotSet.Empty, link.Missed.Forgotten);
                _known[link] = now;
                // Slots that are assigned to the member are migrated by SlotGives instead.
                SlotSet missing = SlotsOf(view, link) - now.Whole - view.OwnedBy(link);
                if (!missing.IsEmpty) return new SlotMove(link, missing, now.Instance);
            }

            return null;
        }
    }

    /// <summary>
    /// Returns the slots that this node serves and for which the member behind <paramref name="link"/> is a replica.
    /// </summary>
    private SlotSet SlotsOf(ClusterView view, MemberLink link) => view.Mine & view.KeptBy(link, _replicas);

    /// <summary>The synchronization state of one replica.</summary>
    /// <param name="Instance">The run ID of the replica's process.</param>
    /// <param name="Whole">The slots for which the replica has all of this node's entries.</param>
    /// <param name="Forgotten">
    /// The resync generation of the replica's hint queue when this state was recorded. If the generation changes, the
    /// state is invalid.
    /// </param>
    private sealed record Replica(ulong Instance, SlotSet Whole, long Forgotten)
    {
        public Replica With(SlotSet more) => this with { Whole = Whole | more };

        public Replica Within(SlotSet kept) => this with { Whole = Whole & kept };
    }
}
