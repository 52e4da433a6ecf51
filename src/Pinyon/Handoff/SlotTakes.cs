using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Peers;
using Pinyon.Routing;

namespace Pinyon.Handoff;

/// <summary>Finds out who has the slots that this node shall own, and holds them as soon as no other member does (R7).
/// </summary>
/// <param name="views">The cluster.</param>
/// <param name="refill">Learns which members have all of a slot.</param>
/// <param name="absences">Knows who was away for too long.</param>
/// <param name="node">This node.</param>
/// <param name="waitsForJoin">Whether it asks no member before <see cref="JoinAsync"/>. Until then this node's name may
/// turn out to belong to another node, whose slots the members would take for free.</param>
internal sealed class SlotTakes(
    ViewPublisher views, ReplicaRefill refill, Absences absences, NodeContext node, bool waitsForJoin)
    : IViewObserver
{
    // One way for a member that joins, that returns, and that takes over from one that is gone: all others are asked.
    //
    //   one has the slot         it brings all that is in it, and gives it (SlotGives). It is asked again now and then,
    //                            since it may be lost, or give the slot to another member
    //   no member has it         in two rounds, one after the other: in a single one a slot could slip through, on its
    //                            way between two members. This node holds it, with what it has itself. One that starts
    //                            names it in the second round, and replicas and stand-ins bring what they have
    //   one cannot be reached    it counts as one that has nothing. When it is back, it brings its replicas too
    //
    // What this node holds already is asked for too when it meets members anew: after a split both sides have it.

    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(1);

    /// <summary>How long this node waits for the others to learn that it is a member.</summary>
    private static readonly TimeSpan LongestNews = TimeSpan.FromSeconds(1);

    /// <summary>How long a member is asked that answers pings and nothing else.</summary>
    public static readonly TimeSpan LongestAsking = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(50);

    private static readonly TimeSpan LongestPause = TimeSpan.FromSeconds(1);

    /// <summary>Members whose last gift is remembered.</summary>
    private const int MostGivers = 10_000;

    /// <summary>Milliseconds after the start in which replicas are asked; well within a tombstone's life.</summary>
    public const long LongestRecovery = 5 * 60_000;

    private readonly long _startedAt = node.Time.Now;
    private readonly WorkLoop _loop = new(views, node.Logger, LongestPause);
    private readonly Lock _lock = new();
    private readonly HashSet<MemberLink> _met = [];
    private readonly HashSet<Member> _left = [];
    private readonly Dictionary<string, ulong> _taken = [];
    private readonly TaskCompletionSource _known = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Dictionary<string, SlotSet> _holders = [];

    /// <summary>Slots that several members had at once: none of them has all that this node gets.</summary>
    private volatile SlotSet _shared = SlotSet.Empty;

    /// <summary>What no member had when they were asked last.</summary>
    private SlotSet _free = SlotSet.Empty;

    /// <summary>What no member had while this node was starting; null before the first answers.</summary>
    private volatile SlotSet? _unheld;

    private volatile bool _mayAsk = !waitsForJoin;

    /// <inheritdoc cref="NodeContext.Instance"/>
    public ulong Instance { get; } = node.Instance;

    /// <summary>Whether it has begun to ask the members.</summary>
    public bool HasBegun => _mayAsk;

    private bool IsStarting => waitsForJoin && !_known.Task.IsCompleted;

    /// <summary>Asks now: something may have changed.</summary>
    public void Wake()
    {
        if (_mayAsk) _loop.Wake(TakeAsync);
    }

    /// <summary>Completes when it is known of every slot of this node who has it.</summary>
    public async Task JoinAsync(CancellationToken cancellationToken)
    {
        _mayAsk = true;
        Wake();
        if (IsAnyUnknown(views.Current)) await _known.Task.WaitAsync(cancellationToken);
    }

    /// <summary>A member offers slots to this node, or gives them when all that is in them is here.</summary>
    /// <param name="request">A <see cref="SlotGive"/>, with the clock of its first attempt.</param>
    /// <returns>What this node takes, and its instance; "not found" if it is leaving; "late" if the giver has taken the
    /// slots back.</returns>
    public async ValueTask<PeerResult> AnswerAsync(PeerRequest request)
    {
        var give = SlotGive.Of(request);
        if (give.Away == 0) absences.Hear(give.Sender, give.Side);
        ulong clock = request.Header.Clock;
        bool isRepeated = give.Receiver == Instance && HasTaken(give.Sender, clock);
        if (isRepeated) return new PeerResult(PeerStatus.Found, give.Slots.ToBytes(), Version: Instance);
        if (node.Clock.Now > request.Header.NotAfter) return new PeerResult(PeerStatus.Late, Version: clock);
        if (give.IsLeaving && views.Current.Find(give.Sender) is { } link) link.IsLeaving = true;
        if (node.IsLeaving) return new PeerResult(PeerStatus.NotFound);

        // A change that began before it was known to leave may hide what is left here of these slots. What it brings
        // must come after that, and must not be merged with a spare replica, which is out of date.
        ClusterView current = views.Current;
        if (give is { IsOffer: true, IsLeaving: true })
        {
            await views.ChangeAsync(view => view.States.WithoutSpare(give.Slots));
        }

        if (give.Away > 0) await AwaitAgainAsync(give);
        if (give.Receiver == Instance) await HoldAsync(give.Sender, give.Slots, clock);
        SlotSet taken = give.Receiver == Instance || give is { IsOffer: true, IsLeaving: true } ? give.Slots
            : give.IsOffer ? give.Slots.Where(current.IsNext)
            : SlotSet.Empty;
        uint side = absences.SideWithout(give.Sender);
        return new PeerResult(PeerStatus.Found, taken.IsEmpty ? default : taken.ToBytes(), side, Version: Instance);
    }

    // This node's old entries may have been removed (Absences). Without them it lacks what the giver has, so it awaits
    // the slots like a member that joins.
    private async Task AwaitAgainAsync(SlotGive warning)
    {
        SlotSet slots = absences.Heed(warning, warning.Slots & views.Current.Owned);
        if (slots.IsEmpty) return;
        await views.ChangeAsync(view =>
        {
            _shared |= slots;
            SlotSet held = slots & view.Mine & view.Owned;
            return view.States.With(held, SlotState.Awaited, view.Find(warning.Sender)?.Member).WithPartOf(held);
        });
        absences.Drop(warning, slots);
        Wake();
    }

    // The answer may have been lost. A refusal now would leave the slots with both members.
    private bool HasTaken(string giver, ulong clock)
    {
        lock (_lock) return _taken.TryGetValue(giver, out ulong last) && last == clock;
    }

    // Taken twice, slots could come back that went on in between.
    private Task HoldAsync(string giver, SlotSet slots, ulong clock) => views.ChangeAsync(view =>
    {
        lock (_lock)
        {
            if (_taken.GetValueOrDefault(giver) == clock) return view.States;
            if (_taken.Count == MostGivers) _taken.Clear();   // most of them are long gone
            _taken[giver] = clock;
            _holders.Remove(giver);
        }

        SlotSet elsewhere = HeldElsewhere();
        SlotSet parts = slots & view.States.In(SlotState.Awaited) & elsewhere;
        if (view.Find(giver) is { } link)
        {
            refill.NoteWhole(link, slots - elsewhere - view.Mine - _shared);
        }

        return view.States.With(slots - parts, SlotState.Held).WithPartOf(parts);
    });

    void IViewObserver.Changed(ClusterView before, ClusterView after)
    {
        if (before.Members == after.Members) return;

        // One that was taken off the list may run on, with all that it has; one that is dead was down before.
        IEnumerable<Member> left = before.Links
            .Where(link => link.State is not LinkState.Down && after.Find(link.Member.Name) is null)
            .Select(link => link.Member);
        lock (_lock) _left.UnionWith(left);
        Wake();
    }

    void IViewObserver.Noticed(MemberLink link)
    {
        if (!_loop.WhenIdle.IsCompleted || IsUntold(link)) Wake();
    }

    private bool IsUntold(MemberLink link) =>
        link.CanTake && UnheldFor(link) is not null && !views.Current.Owned.IsEmpty && !node.IsLeaving;

    private SlotSet? UnheldFor(MemberLink link) =>
        _unheld is { } unheld && unheld.Count != link.ToldUnheld?.Count && node.Time.Now - _startedAt <= LongestRecovery
            ? unheld
            : null;

    /// <summary>Asks the members once.</summary>
    private async Task<WorkRound> TakeAsync()
    {
        ClusterView view = views.Current;
        bool isAwaiting = !view.States.In(SlotState.Awaited).IsEmpty;
        MemberLink[] asked = [.. view.Links.Where(link => isAwaiting || !_met.Contains(link) || IsUntold(link))];
        SlotSet unheld = await AskAsync(view, asked);
        SlotSet settled = unheld & _free;
        SlotSet awaited = views.Current.States.In(SlotState.Awaited);   // some may have arrived during the round
        if (IsStarting) _unheld = (_unheld ?? SlotSet.Empty) | (unheld & awaited);
        await views.ChangeAsync(now => WithHolders(now, settled));
        if (!IsAnyUnknown(views.Current)) _known.TrySetResult();
        _free = unheld;
        if (!IsOver(view)) return unheld.Count > settled.Count ? WorkRound.Again : WorkRound.Later;
        _free = SlotSet.Empty;
        return WorkRound.Over;
    }

    private bool IsOver(ClusterView view)
    {
        lock (_lock)
        {
            ClusterView now = views.Current;
            if (now.Members != view.Members || !now.States.In(SlotState.Awaited).IsEmpty || _holders.Count > 0
                || now.Links.Any(IsUntold))
            {
                return false;
            }

            _left.Clear();
            _met.Clear();
            _met.UnionWith(view.Links);
            _shared = SlotSet.Empty;
            return true;
        }
    }

    /// <returns>Awaited slots that no member has.</returns>
    private async Task<SlotSet> AskAsync(ClusterView view, MemberLink[] links)
    {
        if (view.Owned.IsEmpty)
        {
            lock (_lock) _holders = [];
            return SlotSet.Empty;
        }

        var take = new SlotTake(view.Owned, view.Self.Name, Instance, IsStarting) { Age = node.Time.Now - _startedAt };
        Member[] strangers;
        lock (_lock) strangers = [.. _left.Where(member => view.Find(member.Name) is null)];
        KeyValuePair<string, SlotSet>[] answers = await Task.WhenAll(
            [.. links.Select(link => AskAsync(link, take)), .. strangers.Select(each => AskAsync(each, take))]);
        (SlotSet held, SlotSet shared) = (SlotSet.Empty, _shared);
        foreach ((_, SlotSet slots) in answers) (held, shared) = (held | slots, shared | (held & slots));
        _shared = shared;
        lock (_lock) _holders = answers.Where(answer => !answer.Value.IsEmpty).ToDictionary();
        return view.States.In(SlotState.Awaited) - held;
    }

    private async Task<KeyValuePair<string, SlotSet>> AskAsync(MemberLink link, SlotTake take)
    {
        take = take with { Side = absences.SideWithout(link.Member.Name), Unheld = UnheldFor(link) };
        long began = node.TimeProvider.GetTimestamp();
        while (link.State is not LinkState.Down && !link.IsClosed && !views.IsEnded && Since(began) < LongestAsking)
        {
            try
            {
                // One that leaves does not say its name: it would be given slots again.
                if (node.IsLeaving) take = take with { Sender = "" };
                PeerReply reply = await link.AskAsync(RequestOf(take), AnswerTime, CancellationToken.None);
                if (take.IsStarting) await NameHolderAsync(link.Member, SlotsOf(reply));
                if (reply.Results[0].Status is PeerStatus.Busy && take.IsStarting && Since(began) < LongestNews)
                {
                    await views.DelayAsync(Step);
                    continue;
                }

                bool isTold = take.Unheld is not null && reply.Results[0].Status is not PeerStatus.Busy;
                if (isTold) link.ToldUnheld = take.Unheld;
                absences.Hear(link.Member.Name, reply.Results[0].Flags);
                refill.Note(link, reply.Results[0].Version);
                return new(link.Member.Name, SlotsOf(reply));
            }
            catch (PeerException)
            {
                if (!await link.AnswersAsync()) break;
                await views.DelayAsync(Step);   // it may be busy
            }
        }

        return new(link.Member.Name, SlotSet.Empty);
    }

    // Callers wait until this node can name a slot's holder, so it does not wait for the other members' answers.
    private Task NameHolderAsync(Member holder, SlotSet slots) => slots.IsEmpty
        ? Task.CompletedTask
        : views.ChangeAsync(view => view.States.With(
            (slots & view.States.In(SlotState.Awaited)).Where(slot => view.States.HolderOf(slot) is null),
            SlotState.Awaited,
            holder));

    private TimeSpan Since(long began) => node.TimeProvider.GetElapsedTime(began);

    /// <summary>Asks one that is no member any more.</summary>
    private async Task<KeyValuePair<string, SlotSet>> AskAsync(Member stranger, SlotTake take)
    {
        try
        {
            using IPeer peer = views.Connect(stranger);
            PeerReply reply = await peer.AskAsync(RequestOf(take), AnswerTime, CancellationToken.None);
            return new(stranger.Name, SlotsOf(reply));
        }
        catch (Exception)
        {
            return new(stranger.Name, SlotSet.Empty);   // whatever it was, it cannot be asked
        }
    }

    private PeerRequest RequestOf(SlotTake take) => take.ToRequest(views.Current.Ring, node.Clock.Now);

    private static SlotSet SlotsOf(PeerReply reply) => SlotSet.FromBytes(reply.Results[0].Value.Span);

    /// <summary>Holds what no member has, and names the holders of the rest.</summary>
    private SlotStates WithHolders(ClusterView view, SlotSet free)
    {
        SlotStates after = view.States.With(free & view.States.In(SlotState.Awaited), SlotState.Held);
        KeyValuePair<string, SlotSet>[] holders;
        Member[] left;
        lock (_lock) (holders, left) = ([.. _holders], [.. _left]);
        foreach ((string name, SlotSet slots) in holders)
        {
            Member? holder = view.Find(name)?.Member ?? Array.Find(left, member => member.Name == name);
            if (holder is null) continue;
            after = after.With(
                (slots & after.In(SlotState.Awaited)).Where(slot => after.HolderOf(slot)?.Name != name),
                SlotState.Awaited,
                holder);
        }

        return after;
    }

    private SlotSet HeldElsewhere()
    {
        lock (_lock) return _holders.Values.Aggregate(SlotSet.Empty, static (all, slots) => all | slots);
    }

    private bool IsAnyUnknown(ClusterView view) => !(view.States.In(SlotState.Awaited) - HeldElsewhere()).IsEmpty;
}
