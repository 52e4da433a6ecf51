using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Peers;
using Pinyon.Routing;

namespace Pinyon.Handoff;

/// <summary>
/// Runs the target side of slot migration: finds the current owners of the slots that are assigned to this node, and
/// starts serving each slot once it has been transferred or no other member serves it.
/// </summary>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="refill">Resyncs replicas, and is notified of members that already have all entries of a slot.</param>
/// <param name="absences">Detects members that return after a long outage.</param>
/// <param name="node">The shared services of this node.</param>
/// <param name="waitsForJoin">
/// Whether to send no import requests before <see cref="JoinAsync"/> is called. Until then a name conflict is possible,
/// and members would wrongly conclude that the other node with this name has lost its slots.
/// </param>
internal sealed class SlotTakes(
    ViewPublisher views, ReplicaRefill refill, Absences absences, NodeContext node, bool waitsForJoin)
    : IViewObserver
{
    // The procedure is the same whether this node joins, returns, or takes over from a failed member. It sends an
    // import request to every other member, and handles each slot according to the replies:
    //
    // * A member serves the slot. That member sends the entries and transfers the slot (SlotGives). The request is
    //   repeated periodically, because the member may fail or migrate the slot elsewhere.
    // * No member serves the slot in two consecutive rounds. One round is not enough, because it could miss a slot that
    //   is moving between two members. This node then serves the slot with the entries that it has. A starting node
    //   lists such slots in its second request, so that replicas and fallback nodes send their entries.
    // * A member is unreachable. It is treated as having no slots. When it returns, it sends its replicas too.
    //
    // When a member appears or reappears, this node also asks it about the slots that this node already serves, because
    // after a network partition both sides serve them.

    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long a starting node keeps retrying a member that does not have this node in its view yet.
    /// </summary>
    private static readonly TimeSpan LongestNews = TimeSpan.FromSeconds(1);

    /// <summary>How long a request is retried when the member replies to pings but not to the request.</summary>
    public static readonly TimeSpan LongestAsking = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(50);

    private static readonly TimeSpan LongestPause = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The maximum number of source members whose latest ownership transfer is remembered in order to detect retries.
    /// </summary>
    private const int MostGivers = 10_000;

    /// <summary>
    /// How long after its start this node still asks replicas to restore its entries, in milliseconds. It is well below
    /// the tombstone lifetime.
    /// </summary>
    public const long LongestRecovery = 5 * 60_000;

    private readonly long _startedAt = node.Time.Now;
    private readonly WorkLoop _loop = new(views, node.Logger, LongestPause);
    private readonly Lock _lock = new();
    private readonly HashSet<MemberLink> _met = [];
    private readonly HashSet<Member> _left = [];
    private readonly Dictionary<string, ulong> _taken = [];
    private readonly TaskCompletionSource _known = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Dictionary<string, SlotSet> _holders = [];

    /// <summary>
    /// The slots that several members were serving at once. No single one of those members has all entries that this
    /// node imports.
    /// </summary>
    private volatile SlotSet _shared = SlotSet.Empty;

    /// <summary>The importing slots that no member was serving in the previous round of import requests.</summary>
    private SlotSet _free = SlotSet.Empty;

    /// <summary>
    /// The slots that no member was serving while this node was starting, or null until the first round has completed.
    /// </summary>
    private volatile SlotSet? _unheld;

    private volatile bool _mayAsk = !waitsForJoin;

    /// <inheritdoc cref="NodeContext.Instance"/>
    public ulong Instance { get; } = node.Instance;

    /// <summary>Whether this node has started to send import requests.</summary>
    public bool HasBegun => _mayAsk;

    private bool IsStarting => waitsForJoin && !_known.Task.IsCompleted;

    /// <summary>Triggers a round of import requests, unless this node is still waiting to join.</summary>
    public void Wake()
    {
        if (_mayAsk) _loop.Wake(TakeAsync);
    }

    /// <summary>
    /// Starts sending import requests, and completes when every slot assigned to this node is either served here or has
    /// a known current owner.
    /// </summary>
    public async Task JoinAsync(CancellationToken cancellationToken)
    {
        _mayAsk = true;
        Wake();
        if (IsAnyUnknown(views.Current)) await _known.Task.WaitAsync(cancellationToken);
    }

    /// <summary>
    /// Handles a migration request, in which a member offers slots to this node or transfers their ownership.
    /// </summary>
    /// <param name="request">
    /// The encoded <see cref="SlotGive"/>. Its clock is that of the sender's first attempt.
    /// </param>
    /// <returns>
    /// The slots that this node accepts, and this node's run ID. The status is <c>NotFound</c> if this node is leaving,
    /// and <c>Late</c> if the request's deadline has passed, so that the source may have resumed serving the slots.
    /// </returns>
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

        // A view change that started before the sender was known to be leaving may still invalidate this node's old
        // entries in these slots, so wait for that change before accepting new entries. Also drop any spare replica,
        // which is out of date and must not be merged with the new entries.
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

    // Handles a warning that this node's old entries may have been removed during its outage (Absences). This node
    // drops those entries, and imports the slots again like a joining member.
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

    // Returns true if this node has already accepted this transfer. The source retries when the reply is lost, and
    // rejecting the retry would leave both nodes serving the slots.
    private bool HasTaken(string giver, ulong clock)
    {
        lock (_lock) return _taken.TryGetValue(giver, out ulong last) && last == clock;
    }

    // Starts serving the transferred slots. A repeated transfer is ignored, because it could bring back slots that this
    // node has since migrated onward.
    private Task HoldAsync(string giver, SlotSet slots, ulong clock) => views.ChangeAsync(view =>
    {
        lock (_lock)
        {
            if (_taken.GetValueOrDefault(giver) == clock) return view.States;
            if (_taken.Count == MostGivers) _taken.Clear(); // Most of these members left long ago.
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

        // Remember removed members that were still reachable, because they may keep running and serving slots. A member
        // that has failed was already marked as down.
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

    /// <summary>Runs one round of import requests, and updates the slot states from the replies.</summary>
    private async Task<WorkRound> TakeAsync()
    {
        ClusterView view = views.Current;
        bool isAwaiting = !view.States.In(SlotState.Awaited).IsEmpty;
        MemberLink[] asked = [.. view.Links.Where(link => isAwaiting || !_met.Contains(link) || IsUntold(link))];
        SlotSet unheld = await AskAsync(view, asked);
        SlotSet settled = unheld & _free;
        // Read the states again, because some slots may have been transferred during the round.
        SlotSet awaited = views.Current.States.In(SlotState.Awaited);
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

    /// <summary>
    /// Sends an import request to the given members and to recently removed members, and records which slots each of
    /// them serves.
    /// </summary>
    /// <returns>The importing slots that no member serves.</returns>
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
                // A leaving node omits its name, so that members do not migrate slots to it.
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
                await views.DelayAsync(Step); // The member replies to pings, so it may only be busy.
            }
        }

        return new(link.Member.Name, SlotSet.Empty);
    }

    // Records the current owner of importing slots as soon as it replies, without waiting for the other members.
    // Callers are delayed until this node can redirect them.
    private Task NameHolderAsync(Member holder, SlotSet slots) => slots.IsEmpty
        ? Task.CompletedTask
        : views.ChangeAsync(view => view.States.With(
            (slots & view.States.In(SlotState.Awaited)).Where(slot => view.States.HolderOf(slot) is null),
            SlotState.Awaited,
            holder));

    private TimeSpan Since(long began) => node.TimeProvider.GetElapsedTime(began);

    /// <summary>
    /// Sends an import request, over a temporary connection, to a node that has been removed from the member list.
    /// </summary>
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
            return new(stranger.Name, SlotSet.Empty); // After any failure, treat the node as serving no slots.
        }
    }

    private PeerRequest RequestOf(SlotTake take) => take.ToRequest(views.Current.Ring, node.Clock.Now);

    private static SlotSet SlotsOf(PeerReply reply) => SlotSet.FromBytes(reply.Results[0].Value.Span);

    /// <summary>
    /// Returns slot states in which this node serves the <paramref name="free"/> slots, and the other importing slots
    /// have their current owners recorded.
    /// </summary>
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
