using Pinyon.Cluster;
using Pinyon.Observation;
using Pinyon.Routing;

namespace Pinyon.Handoff;

/// <summary>Brings the replicas of this node's slots what they lack, after members have changed or started anew (R9).
/// </summary>
/// <param name="views">The cluster.</param>
/// <param name="sources">The groups.</param>
/// <param name="current">Slots on their way to other members, which come first.</param>
/// <param name="node">This node.</param>
internal sealed class ReplicaRefill(
    ViewPublisher views, IReadOnlyList<ISlotSource> sources, CurrentMoves current, NodeContext node)
    : IViewObserver
{
    // A write goes to the members that are its slot's replicas at that time. One that becomes a replica later, or
    // starts anew, has nothing of before, and would be an empty stand-in if this node were lost. So a slot's holder
    // remembers which replicas have all of it, and brings it to the others in one pass over the groups:
    //
    //   has all of a slot       after such a pass; or it was the slot's holder, and has given it to this node
    //   does not any more       it is another instance, is no replica of the slot by the present view, or has missed
    //                           more writes than its backlog can hold
    //
    // The same pass brings an owner what this node wrote in its place, if its backlog could not hold that (R6).

    private static readonly TimeSpan LongestPause = TimeSpan.FromSeconds(5);

    private readonly WorkLoop _loop = new(views, node.Logger, LongestPause);
    private readonly int _replicas = sources.Max(source => source.Replicas);
    private readonly Lock _lock = new();
    private readonly Dictionary<MemberLink, Replica> _known = [];

    /// <summary>A member has told which instance it is.</summary>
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

    /// <summary>A member has all of some slots.</summary>
    public void NoteWhole(MemberLink link, SlotSet slots)
    {
        lock (_lock)
        {
            if (_known.TryGetValue(link, out Replica? known)) _known[link] = known.With(slots);
        }
    }

    /// <summary>Whether a replica that can be reached lacks entries of this node.</summary>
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
        let forgotten = link.Missed.Forgotten   // first: a later write must not count as brought
        let owed = link.Missed.Owed
        where link.CanTake && !owed.IsEmpty
        select new SlotMove(link, owed, link.Instance) { Forgotten = forgotten, IsInstead = true }).FirstOrDefault();

    /// <summary>The slots that one of the replicas lacks; null: none does, or they cannot be reached.</summary>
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
                SlotSet missing = SlotsOf(view, link) - now.Whole - view.OwnedBy(link);   // SlotGives brings those
                if (!missing.IsEmpty) return new SlotMove(link, missing, now.Instance);
            }

            return null;
        }
    }

    /// <summary>The slots that this node has, and another member is to keep too.</summary>
    private SlotSet SlotsOf(ClusterView view, MemberLink link) => view.Mine & view.KeptBy(link, _replicas);

    /// <summary>What is known of a member.</summary>
    /// <param name="Instance">Which instance it is.</param>
    /// <param name="Whole">Slots of which it has all that this node has.</param>
    /// <param name="Forgotten">Writes for which its backlog had no place, when this was found out.</param>
    private sealed record Replica(ulong Instance, SlotSet Whole, long Forgotten)
    {
        public Replica With(SlotSet more) => this with { Whole = Whole | more };

        public Replica Within(SlotSet kept) => this with { Whole = Whole & kept };
    }
}
