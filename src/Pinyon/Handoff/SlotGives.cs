using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Membership;
using Pinyon.Observation;
using Pinyon.Peers;
using Pinyon.Routing;
using Pinyon.Versions;

namespace Pinyon.Handoff;

/// <summary>
/// Runs the source side of slot migration: sends a slot's entries to its pending owner, and then transfers the
/// ownership of the slot.
/// </summary>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="sources">The groups whose entries are migrated.</param>
/// <param name="current">
/// Exposes the running migrations to the write path, which also sends new writes to the targets.
/// </param>
/// <param name="refill">Resyncs replicas, and is notified of members that have restarted.</param>
/// <param name="absences">Detects members that return after a long outage.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class SlotGives(
    ViewPublisher views,
    IReadOnlyList<ISlotSource> sources,
    CurrentMoves current,
    ReplicaRefill refill,
    Absences absences,
    NodeContext node)
    : IViewObserver
{
    // The entries are sent first, and the ownership is transferred only when the target has all of them. So at most one
    // member serves a slot at any time, and that member has all of its entries:
    //
    //   source (this node, the current owner)             target (the pending owner, see SlotTakes)
    //   0 offers the slot and keeps serving it ─────────► accepts, and redirects requests for now
    //   1 also sends every new write ───────────────────► stores it, unless it has a newer version
    //   2 scans each group and sends all entries ───────►
    //   3 stops serving; waits for in-flight writes
    //   4 waits until the last writes have arrived ─────►
    //   5 transfers the ownership ──────────────────────► starts serving the slot
    //   6 drops the entries when no earlier read can still be running
    //
    // Between steps 3 and 5, which take a few milliseconds, neither node serves the slot, and callers are redirected
    // back and forth. If the target fails during that time, this node resumes serving the slot.

    private static readonly TimeSpan LongestPause = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan DrainStep = TimeSpan.FromMilliseconds(1);

    /// <summary>How long to wait for the target's reply to an offer or ownership transfer before retrying.</summary>
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(1);

    /// <summary>How long a leaving node waits for unresponsive members to return and accept its data.</summary>
    private static readonly TimeSpan LongestSilence = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(50);

    private readonly WorkLoop _loop = new(views, node.Logger, LongestPause);
    private readonly Lock _lock = new();

    /// <summary>
    /// The slots of unreachable owners that this leaving node has started to serve in order to migrate their entries.
    /// Each slot is rescued only once.
    /// </summary>
    private SlotSet _saved = SlotSet.Empty;

    /// <summary>The number of running calls of <see cref="LeaveAsync"/>.</summary>
    private int _leaves;

    private HandoffStatistics _past;

    public required GivenSlots Given { get; init; }

    public required RestartedMembers Restarted { get; init; }

    public required BackgroundPace Pace { get; init; }

    /// <summary>
    /// The numbers of slots that are migrating and importing now, and the totals migrated since the node started.
    /// </summary>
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

    // True in a name conflict. This node must not migrate slots then, because members would conclude that the other
    // node with this name is leaving.
    private bool IsReplaced => views.Membership is IJoinedMembership { NameTaken.IsCancellationRequested: true };

    /// <summary>
    /// Triggers a check for slots to migrate, for example after a membership change or an import request.
    /// </summary>
    public void Wake() => _loop.Wake(MoveAsync);

    /// <summary>
    /// Migrates all of this node's slots to the next reachable members in their preference lists, for a graceful leave.
    /// </summary>
    /// <param name="cancellationToken">A token that stops waiting for the migration.</param>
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

            // Wait for unresponsive members, because unmigrated slots and undelivered hints exist only on this node. Do
            // not wait for a member whose process has exited, because it may never return.
            for (TimeSpan waited = default; waited < LongestSilence && IsOwing(waited); waited += Step)
            {
                cancellationToken.ThrowIfCancellationRequested();
                await views.DelayAsync(Step);
                // If a member has returned, wait for the migration to it.
                await _loop.WhenIdle.WaitAsync(cancellationToken);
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

    /// <summary>Returns the slots that this node still has to migrate to other members.</summary>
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
            return; // This node has gained no slot that it must migrate onward.
        }

        Wake();
    }

    void IViewObserver.Noticed(MemberLink link)
    {
        Restarted.Note(link);
        if (link.State is LinkState.Down) _ = Given.ForgetLostAsync();
        if (link.CanTake || node.IsLeaving) Wake();
    }

    /// <summary>Handles an import request, in which a member asks for the slots that are assigned to it.</summary>
    /// <param name="request">The encoded <see cref="SlotTake"/>.</param>
    /// <returns>
    /// The requested slots that this node serves; they are migrated as soon as the member is in this node's view. The
    /// status is <c>Busy</c> if the member is starting and is not in the view yet, so the list may be incomplete. For a
    /// request without slots, <c>Busy</c> means that entries are still being transferred (see
    /// <see cref="SpareReplicas"/>).
    /// </returns>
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

            // Wait for the link to reopen. Otherwise this node would still accept fallback writes after the member
            // starts serving.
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

    // While this node is leaving, starts serving the slots for which it is the first fallback of an unreachable owner,
    // so that they are migrated too. Their fallback writes and replicas may exist nowhere else. This must not run after
    // the leave has completed, because the node would accept writes again and may exit at any moment.
    private Task HoldLostAsync() => views.ChangeAsync(view =>
    {
        SlotSet lost = view.Links
            .Where(link => link is { State: LinkState.Down, IsLeaving: false })
            .Aggregate(SlotSet.Empty, (slots, link) => slots | view.OwnedBy(link));
        SlotSet slots = ((lost & view.States.In(SlotState.Others)) - _saved).Where(view.IsNext);
        _saved |= slots;
        return view.States.With(slots, SlotState.Held);
    });

    /// <summary>
    /// Runs one migration round: offers the slots that are due, sends their entries, and transfers their ownership.
    /// </summary>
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

    // Returns true if this leaving node should keep waiting, because it has slots or hints that a member may still
    // accept. Importing slots whose current owner is down count too, because this node will soon serve them. An empty
    // node also waits, because it accepts writes for the slots that it serves, but for only one second if the member
    // has never replied.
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

    /// <summary>
    /// Offers slots to a member, and returns a migration of those that it accepts, or null if it accepts none. The
    /// member may decline because it has a different view or is leaving too.
    /// </summary>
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
        await HasAllAsync(move); // Let the target catch up as far as possible while this node still accepts writes.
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
        // A leaving node keeps redirecting to the new owner until it exits.
        if (!node.IsLeaving) _ = Given.ForgetAsync(slots);
        return true;
    }

    /// <summary>
    /// Waits briefly for the target's hint queue to drain, and returns true if the target then has all entries.
    /// </summary>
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

    /// <summary>Sends an offer or ownership transfer to a member, and retries until the member replies.</summary>
    /// <returns>The member's result, or null if the member is unreachable or did not reply in time.</returns>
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
                // The member replies to pings, so it may only be busy.
                if (await link.AnswersAsync()) await views.DelayAsync(Step);
            }
        }

        // The request may still arrive. Wait until its deadline has passed, and the target would reject it, before
        // serving the slots again.
        if (!link.IsGone) await views.DelayAsync(HybridClock.Between(node.Clock.Now, notAfter));
        return null;
    }
}
