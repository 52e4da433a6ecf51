using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Membership;
using Pinyon.Observation;
using Pinyon.Peers;
using Pinyon.Routing;
using Pinyon.Versions;

namespace Pinyon.Handoff;

/// <summary>Brings slots to the members that shall own them, with all that is in them, and then gives them away (R7).
/// </summary>
/// <param name="views">The cluster.</param>
/// <param name="sources">The groups.</param>
/// <param name="current">The moves under way, to which writes go too.</param>
/// <param name="refill">Learns of members that start anew.</param>
/// <param name="absences">Knows who was away for too long.</param>
/// <param name="node">This node.</param>
internal sealed class SlotGives(
    ViewPublisher views,
    IReadOnlyList<ISlotSource> sources,
    CurrentMoves current,
    ReplicaRefill refill,
    Absences absences,
    NodeContext node)
    : IViewObserver
{
    // The entries move first, and the slot when nothing is missing. So there is one member at every moment that answers
    // for a slot, and it has all of it:
    //
    //   this node, which holds the slot              the member that shall own it
    //   answers for it; offers it          ────────► shall own it too; answers `moved` until it has it (SlotTakes)
    //   1 each write goes there too ───────────────► keeps it, unless what it has is newer
    //   2 one pass over the groups brings the rest ►
    //   3 stops answering; the writes under way end
    //   4 the last of them are there ──────────────►
    //   5 give ────────────────────────────────────► holds the slot
    //   6 forgets its entries when no read of before can be under way
    //
    // From 3 to 5 neither of the two answers, and callers ask them in turn: a few milliseconds. If the other one is
    // lost in this time, this node goes on as if nothing had been.

    private static readonly TimeSpan LongestPause = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan DrainStep = TimeSpan.FromMilliseconds(1);

    /// <summary>How long a member has to say that it has a slot, before it is asked again.</summary>
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(1);

    /// <summary>How long a node that leaves waits for members that do not answer.</summary>
    private static readonly TimeSpan LongestSilence = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(50);

    private readonly WorkLoop _loop = new(views, node.Logger, LongestPause);
    private readonly Lock _lock = new();

    /// <summary>Slots of lost owners that this node has taken along while it leaves; each only once.</summary>
    private SlotSet _saved = SlotSet.Empty;

    /// <summary>Calls of <see cref="LeaveAsync"/> that are under way.</summary>
    private int _leaves;

    private HandoffStatistics _past;

    public required GivenSlots Given { get; init; }

    public required RestartedMembers Restarted { get; init; }

    public required BackgroundPace Pace { get; init; }

    /// <summary>What is on its way, and what was.</summary>
    public HandoffStatistics Statistics
    {
        get
        {
            lock (_lock)
            {
                return With(current.All) with
                {
                    SlotsLeaving = Leaving().Count,
                    SlotsAwaited = views.Current.States.In(SlotState.Awaited).Count,
                };
            }
        }
    }

    // Another node has its name. If this one gave slots away, the others would think that the other one is leaving.
    private bool IsReplaced => views.Membership is IJoinedMembership { NameTaken.IsCancellationRequested: true };

    /// <summary>Looks whether there is something to give: members have changed, or one has asked for its slots.
    /// </summary>
    public void Wake() => _loop.Wake(MoveAsync);

    /// <summary>Gives all slots to the members that come next, as far as they can be reached.</summary>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task LeaveAsync(CancellationToken cancellationToken)
    {
        bool isFirst = !node.IsLeaving;
        node.IsLeaving = true;
        if (IsReplaced) return;
        Interlocked.Increment(ref _leaves);
        try
        {
            await Given.NoticeLostAsync().WaitAsync(cancellationToken);
            Wake();
            await _loop.WhenIdle.WaitAsync(cancellationToken);

            // What no member could take, and what was written in place of a silent one, is nowhere else. If the process
            // of that member is gone, it may never come back.
            for (TimeSpan waited = default; waited < LongestSilence && IsOwing(waited); waited += Step)
            {
                cancellationToken.ThrowIfCancellationRequested();
                await views.DelayAsync(Step);
                await _loop.WhenIdle.WaitAsync(cancellationToken);   // one is back, and takes it
            }
        }
        catch (OperationCanceledException) when (isFirst)
        {
            TellWhatStays();
            throw;
        }
        finally
        {
            Interlocked.Decrement(ref _leaves);
        }
    }

    private void TellWhatStays()
    {
        SlotSet slots = Leaving();
        long entries = sources.Sum(source => source.CountOf(slots));
        long missing = entries - (current.All?.CountOf(slots).Entries ?? 0);
        if (missing > 0) NodeLog.HandoffCutShort(node.Logger, slots.Count, missing, entries);
    }

    /// <summary>The slots that this node has, and others are to have.</summary>
    private SlotSet Leaving()
    {
        ClusterView view = views.Current;
        SlotSet own = view.Mine & view.Owned;
        SlotSet leaving = Given.Closing | (view.Mine - own);
        return node.IsLeaving
            ? leaving | own.Where(slot => SlotMoves.NextHolderOf(view, slot, isLeaving: true) is not null)
            : leaving;
    }

    void IViewObserver.Changed(ClusterView before, ClusterView after)
    {
        if (before.Members != after.Members)
        {
            Restarted.Keep(after);
            _ = Given.ForgetAsync(after.States.In(SlotState.Given));
        }
        else if ((after.Mine - after.Owned - before.Mine).IsEmpty
            && (!node.IsLeaving || (after.Mine & before.States.In(SlotState.Awaited)).IsEmpty))
        {
            return;   // it has received no slot that it must pass on
        }

        Wake();
    }

    void IViewObserver.Noticed(MemberLink link)
    {
        Restarted.Note(link);
        if (link.State is LinkState.Down) _ = Given.ForgetLostAsync();
        if (link.CanTake || node.IsLeaving) Wake();
    }

    /// <summary>A member has asked for the slots that it shall own.</summary>
    /// <param name="request">A <see cref="SlotTake"/>.</param>
    /// <returns>Those that this node has now: it brings them as soon as it knows the member too. Busy: the member is
    /// starting, and not known yet; there may be more when it is. Or it has asked for no slots, and entries are still
    /// on their way (<see cref="SpareReplicas"/>).</returns>
    public async ValueTask<PeerResult> AnswerAsync(PeerRequest request)
    {
        var take = SlotTake.Of(request);
        if (take.IsStarting) (views.Membership as IPolledMembership)?.LookSoon();
        absences.Hear(take.Sender, take.Side);
        MemberLink? link = views.Current.Find(take.Sender);
        if (link is not null)
        {
            Task back = link.State is LinkState.Down ? link.AnswersAsync() : Task.CompletedTask;
            bool isNew = await Restarted.HearAsync(link, take);
            refill.Note(link, take.Instance);
            Wake();

            // Otherwise this node would still write in its place when it begins to answer.
            if (isNew) await back.EndsWithinAsync(AnswerTime / 2, node.TimeProvider, CancellationToken.None);
        }

        SlotSet held = take.Slots & (views.Current.Mine | Given.Closing);
        bool isBusy = take.Slots.IsEmpty ? IsMoving() : link is null && (take.IsStarting || take.Unheld is not null);
        PeerStatus status = isBusy ? PeerStatus.Busy : PeerStatus.Found;
        return new PeerResult(status, held.ToBytes(), Flags: absences.SideWithout(take.Sender));
    }

    private bool IsMoving() => views.IsChanging || current.All is not null || refill.IsAnyBehind()
        || !views.Current.States.In(SlotState.Awaited).IsEmpty
        || SlotMoves.Due(views.Current, node.IsLeaving).Count > 0;

    // This node leaves, and comes first in place of a lost owner: what it has written there, or kept as a replica, may
    // be nowhere else. Not after the leave: it would accept writes again, and may end at any moment.
    private Task HoldLostAsync() => views.ChangeAsync(view =>
    {
        SlotSet lost = view.Links
            .Where(link => link is { State: LinkState.Down, IsLeaving: false })
            .Aggregate(SlotSet.Empty, (slots, link) => slots | view.OwnedBy(link));
        SlotSet slots = ((lost & view.States.In(SlotState.Others)) - _saved).Where(view.IsNext);
        _saved |= slots;
        return view.States.With(slots, SlotState.Held);
    });

    /// <summary>Brings and gives what there is now.</summary>
    private async Task<WorkRound> MoveAsync()
    {
        if (IsReplaced) return WorkRound.Over;
        if (Volatile.Read(ref _leaves) > 0) await HoldLostAsync();
        ClusterView view = views.Current;
        Dictionary<MemberLink, SlotSet> due = SlotMoves.Due(view, node.IsLeaving);
        if (due.Count == 0) return WorkRound.Over;
        SlotMove?[] offers = await Task.WhenAll(due.Select(pair => OfferAsync(pair.Key, pair.Value)));
        var moves = new SlotMoves([.. offers.OfType<SlotMove>()]) { Pace = Pace };
        if (moves.All.Count == 0) return WorkRound.Later;
        Pace.Begin(moves, view);
        current.All = moves;
        using ITimer progress = moves.LogProgress(node);
        try
        {
            foreach (SlotMove move in moves.All)
            {
                NodeLog.SlotsLeaving(node.Logger, move.Slots.Count, move.To.Member.Name);
            }

            await Task.WhenAll(sources.Select(source => source.BringAsync(moves)));
            Pace.End();
            bool[] areGiven = await Task.WhenAll(moves.All.Select(move => GiveAsync(move, moves)));
            return areGiven.Contains(true) ? WorkRound.Again : WorkRound.Later;
        }
        finally
        {
            End(moves);
        }
    }

    private void End(SlotMoves moves)
    {
        lock (_lock)
        {
            current.All = null;
            _past = With(moves);
        }
    }

    private HandoffStatistics With(SlotMoves? moves)
    {
        (long entries, long bytes) = moves?.CountOf(SlotSet.All) ?? default;
        return _past with { Entries = _past.Entries + entries, Bytes = _past.Bytes + bytes };
    }

    // Awaited slots whose holder is lost count too: this node will soon hold them. An empty node waits as well, because
    // it accepts writes for the slots that it holds; but only a second for a member that has never answered.
    private bool IsOwing(TimeSpan waited)
    {
        ClusterView view = views.Current;
        bool isEmpty = sources.All(source => source.IsEmpty);
        bool hasSlots = !view.Mine.IsEmpty
            || (!isEmpty && !view.States.In(SlotState.Awaited).Where(HasNoHolder).IsEmpty);
        return !views.IsEnded && view.Links.Any(link => !link.IsGone && !link.IsLeaving
            && (!link.Missed.IsSettled || (hasSlots && MayTake(link))));

        bool MayTake(MemberLink link) =>
            !view.Guests.Contains(link) && (!isEmpty || link.HasAnswered || waited < AnswerTime);

        bool HasNoHolder(int slot) =>
            view.States.HolderOf(slot) is not { } holder || view.Find(holder.Name) is null or { State: LinkState.Down };
    }

    /// <summary>Asks a member which slots it takes: it may see other members, or be leaving too.</summary>
    private async Task<SlotMove?> OfferAsync(MemberLink link, SlotSet slots)
    {
        foreach (SlotGive warning in absences.WarningsOf(link.Member.Name, slots))
        {
            Pace.NoteReturn(link);
            if (await AskAsync(link, warning) is not { Status: PeerStatus.Found }) return null;
        }

        if (await AskAsync(link, new SlotGive(slots)) is not { } answer) return null;
        var answered = SlotSet.FromBytes(answer.Value.Span);
        SlotSet taken = slots & answered;
        return taken.IsEmpty ? null : new SlotMove(link, taken, answer.Version);
    }

    private async Task<bool> GiveAsync(SlotMove move, SlotMoves moves)
    {
        await HasAllAsync(move);   // or most of it, while it is written on
        if (!move.IsWhole || move.To.Missed.IsRefused) return false;
        SlotSet slots = SlotSet.Empty;
        await views.ChangeAsync(view =>
        {
            slots = (move.Slots & view.Mine)
                .Where(slot => SlotMoves.NextHolderOf(view, slot, node.IsLeaving) == move.To);
            Given.BeginClosing(slots);
            return view.States.With(slots, SlotState.Given, move.To.Member);
        });
        if (slots.IsEmpty) return false;

        bool isGiven = await HasAllAsync(move)
            && await AskAsync(move.To, new SlotGive(slots, Receiver: move.Instance)) is { Value.IsEmpty: false };
        if (!isGiven)
        {
            await views.ChangeAsync(view => view.States.With(
                slots & view.States.In(SlotState.Given), SlotState.Held));
        }

        Given.EndClosing(slots, isGiven ? move.Instance : 0);
        if (!isGiven) return false;
        lock (_lock) _past = _past with { SlotsGiven = _past.SlotsGiven + slots.Count };
        (long entries, long bytes) = moves.CountOf(slots);
        NodeLog.SlotsGiven(node.Logger, slots.Count, move.To.Member.Name, entries, bytes);
        if (!node.IsLeaving) _ = Given.ForgetAsync(slots);   // else it names their holder until it ends
        return true;
    }

    /// <summary>Waits a little until a member has what it missed.</summary>
    private async Task<bool> HasAllAsync(SlotMove move)
    {
        var until = Deadline.After(AnswerTime, node.TimeProvider);
        while (!move.To.Missed.IsEmpty && until.Remaining > TimeSpan.Zero)
        {
            if (!move.IsWhole || views.IsEnded) return false;
            await views.DelayAsync(DrainStep);
        }

        return move.IsWhole && move.To.Missed.IsEmpty;
    }

    /// <summary>Offers slots, or gives them, until the member has answered.</summary>
    /// <returns>Null: it is lost.</returns>
    private async Task<PeerResult?> AskAsync(MemberLink link, SlotGive give)
    {
        ClusterView view = views.Current;
        string name = link.Member.Name;
        give = give with { Sender = view.Self.Name, IsLeaving = node.IsLeaving };
        if (give.Away == 0) give = give with { Side = absences.SideWithout(name) };
        (ulong clock, ulong notAfter) = (node.Clock.Now, 0);
        long began = node.TimeProvider.GetTimestamp();
        while (link.State is not LinkState.Down && !link.IsClosed && !views.IsEnded
            && node.TimeProvider.GetElapsedTime(began) < SlotTakes.LongestAsking)
        {
            notAfter = HybridClock.Add(node.Clock.Now, AnswerTime);
            PeerRequest request = give.ToRequest(view.Ring, clock, notAfter);
            try
            {
                PeerResult answer = (await link.AskAsync(request, AnswerTime, CancellationToken.None)).Results[0];
                link.IsLeaving = answer.Status is PeerStatus.NotFound;
                absences.Hear(name, answer.Flags);
                return answer;
            }
            catch (PeerException)
            {
                if (await link.AnswersAsync()) await views.DelayAsync(Step);   // it may be busy
            }
        }

        // What was sent may still arrive: this node takes the slots back when it would be refused.
        if (!link.IsGone) await views.DelayAsync(HybridClock.Between(node.Clock.Now, notAfter));
        return null;
    }
}
