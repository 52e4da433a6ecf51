using System.Collections.Concurrent;
using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Routing;

namespace Pinyon.Handoff;

/// <summary>Decides what this node brings to a member that has started anew: what it has kept as a replica, or as a
/// stand-in (R6, R9).</summary>
/// <param name="views">The cluster.</param>
/// <param name="sources">The groups.</param>
/// <param name="given">Slots that this node has given away.</param>
/// <param name="node">This node.</param>
internal sealed class RestartedMembers(
    ViewPublisher views, IReadOnlyList<ISlotSource> sources, GivenSlots given, NodeContext node)
{
    // A member that starts sends two takes. The first one finds the holders of its slots, and the second one names the
    // slots that have none. Then this node acts:
    //
    //   no member holds it        This node holds it, so that callers find its entries, until it has given it to the
    //                             member (SlotGives). Only the first member in the slot's order that has entries does
    //                             so; after a kill each replica, since those before it may have been killed too.
    //   another one holds it      This node must not answer too: it may have missed writes. But the holder may be a
    //                             stand-in that has little, so the same members send their replicas (ReplicaRefill).
    //
    // If this node was frozen or cut off, it gets only the second take, when the member answers for its slots already.
    // It sends its replicas of the slots that no member held. A node that is younger than the member ignores that
    // take: it has nothing of the member's last instance.

    private readonly long _startedAt = node.Time.Now;
    private readonly LostInstances _lost = new(node.Time);

    /// <summary>By name: the member may get another link at any time while it starts.</summary>
    private readonly ConcurrentDictionary<string, Start> _starts = new();

    /// <inheritdoc cref="LostInstances.Note"/>
    public void Note(MemberLink link) => _lost.Note(link);

    /// <summary>Forgets members that are gone.</summary>
    public void Keep(ClusterView view)
    {
        _lost.Keep(view);
        foreach (string name in _starts.Keys.Where(name => view.Find(name) is null)) _starts.TryRemove(name, out _);
    }

    /// <summary>Handles a member's take.</summary>
    /// <returns>Whether it is the first one since the member has started anew.</returns>
    public async Task<bool> HearAsync(MemberLink link, SlotTake take)
    {
        Start? start = _starts.GetValueOrDefault(take.Sender);
        if (start?.Instance != take.Instance) start = null;
        bool isSecondOfYounger = take.Unheld is not null && take.Age < node.Time.Now - _startedAt;
        bool isNew = link.Instance != take.Instance && (take.IsStarting || isSecondOfYounger);
        if (isNew && start is null) _starts[take.Sender] = start = Begin(link, take);
        (link.Instance, link.IsLeaving, link.IsJoining) = (take.Instance, false, false);
        if (start is null || sources.All(source => source.IsEmpty)) return isNew;
        if (isNew) start.Prepared = PrepareAsync(take, start);
        if (isNew || take.Unheld is not null) await start.Prepared;
        if (take.Unheld is not null) await HoldOrOweAsync(take, start, take.Unheld);
        return isNew;
    }

    private Start Begin(MemberLink link, SlotTake take)
    {
        long lostAt = _lost.LostAt(link);
        bool wasKilled = !link.IsLeaving && !link.IsJoining;
        _lost.NoteStart(link);
        if (wasKilled) link.Restarts++;

        // Replicas that have missed much may have keys whose tombstones are gone.
        bool isFresh = take.IsStarting && (lostAt == 0 || node.Time.Now - lostAt < SlotTakes.LongestRecovery);
        return new Start(take.Instance, lostAt, wasKilled, isFresh);
    }

    // 1. Hide the old entries of slots that were given to the last instance, unless this node replicates them.
    // 2. Hold the slots of other lost owners for which the member is now the first stand-in, so that it gets them.
    //    Skip this if this node has missed the start: it was cut off, so those owners may be alive.
    private async Task PrepareAsync(SlotTake take, Start start)
    {
        await views.ChangeAsync(view => view.States.With(
            (Wanted(view, take) & view.States.In(SlotState.Given)) - given.Closing, SlotState.Others));
        if (!take.IsStarting) return;
        await given.NoticeLostAsync();
        await views.ChangeAsync(view =>
        {
            if (view.Find(take.Sender) is not { } link) return view.States;
            SlotSet lost = (view.Lost - view.OwnedBy(link)).Where(slot => view.Follows(slot, link.Equals));
            return Holding(view, FirstWithEntries(view, lost, link, start.LostAt));
        });
    }

    private Task HoldOrOweAsync(SlotTake take, Start start, SlotSet unheld) => views.ChangeAsync(view =>
    {
        if (view.Find(take.Sender) is not { } link) return view.States;
        SlotSet wanted = Wanted(view, take);
        SlotSet replicas = wanted & view.Kept(sources.Max(source => source.Replicas));
        SlotSet toBring = FirstWithEntries(view, wanted, link, start.LostAt);
        if (start.WasKilled) toBring |= replicas;
        if (!start.IsFresh) toBring &= unheld;
        SlotSet held = take.IsStarting ? toBring & unheld : SlotSet.Empty;
        SlotSet owed = (toBring & replicas) - held - view.Mine - given.Closing - start.Owed;
        start.Owed |= owed;
        foreach (ISlotSource source in sources.Where(source => source.Replicas > 0)) source.Owe(link, owed);
        return Holding(view, held);
    });

    // The member may ask again, and have some of its slots from this node already.
    private SlotSet Wanted(ClusterView view, SlotTake take) => view.Find(take.Sender) is { } link
        ? given.NotGivenTo(take.Instance, take.Slots & view.OwnedBy(link))
        : SlotSet.Empty;

    private SlotSet FirstWithEntries(ClusterView view, SlotSet slots, MemberLink restarted, long lostAt)
    {
        Func<MemberLink, bool> hasEntries =
            view.Links.Where(other => other != restarted && !_lost.IsEmpty(other, lostAt)).ToHashSet().Contains;
        return (slots & view.Kept(ClusterView.MostStandIns)).Where(slot => !view.Follows(slot, hasEntries));
    }

    private static SlotStates Holding(ClusterView view, SlotSet slots) =>
        view.States.With(slots & view.States.In(SlotState.Others), SlotState.Held);

    /// <summary>The last start of a member.</summary>
    /// <param name="Instance">The instance that has started.</param>
    /// <param name="LostAt">When the last one was lost; 0 if this node did not notice.</param>
    /// <param name="WasKilled">Whether the last one ended without a leave.</param>
    /// <param name="IsFresh">Whether this node was in touch with the member until lately.</param>
    private sealed record Start(ulong Instance, long LostAt, bool WasKilled, bool IsFresh)
    {
        /// <summary>Completes when this node knows which other members are lost.</summary>
        public Task Prepared { get; set; } = Task.CompletedTask;

        /// <summary>The slots whose replicas were put into the backlog.</summary>
        public SlotSet Owed { get; set; } = SlotSet.Empty;
    }
}
