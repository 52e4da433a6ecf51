using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Peers;
using Pinyon.Routing;

namespace Pinyon.Handoff;

/// <summary>Keeps a replica whose place another member has taken, until that one has the entries (R9).</summary>
/// <param name="views">The cluster.</param>
/// <param name="sources">The groups.</param>
/// <param name="node">This node.</param>
internal sealed class SpareReplicas(ViewPublisher views, IReadOnlyList<ISlotSource> sources, NodeContext node)
    : IViewObserver
{
    // When c joins, a slot's order "b, a" becomes "b, c, a" or "c, b, a". Until b has brought c everything, the only
    // second copy is at a. So a keeps it as a spare, and asks b about once a second:
    //
    //   b is still bringing entries     a keeps them
    //   b has finished, or leaves       a drops them
    //   b is lost, or starts anew       a brings them to the first member that is left, and then drops them
    //
    // A spare gets no more writes, so it never holds the slot. Writes go to c, where their versions and tombstones win
    // over what a may bring.

    /// <summary>Milliseconds; well within the life of those tombstones.</summary>
    private const long LongestLife = 5 * 60_000;

    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(1);

    private readonly WorkLoop _loop = new(views, node.Logger, AnswerTime);

    /// <summary>Replaced with each change of the view. No slot is in two of them.</summary>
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

    /// <returns>The slots whose entries are at the members that come first now.</returns>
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

    /// <summary>Slots that one member owned when they became spare.</summary>
    private sealed record Spare(MemberLink Owner, SlotSet Slots, long Since)
    {
        public int Restarts { get; } = Owner.Restarts;
    }
}
