using System.Collections.Concurrent;
using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Routing;

namespace Pinyon.Handoff;

/// <summary>
/// Restores the entries of a member that has restarted. It decides which of the entries that this node stores as a
/// replica or fallback node are sent to that member.
/// </summary>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="sources">The groups whose entries are sent.</param>
/// <param name="given">Tracks the slots that this node has migrated away.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class RestartedMembers(
    ViewPublisher views, IReadOnlyList<ISlotSource> sources, GivenSlots given, NodeContext node)
{
    // A starting member sends two import requests. The first finds the current owners of its slots, and the second
    // lists the slots that have no current owner. This node then handles each slot in one of two ways:
    //
    // * The slot has no current owner. This node starts serving the slot, so that callers find the entries here, and
    //   then migrates it to the restarted member (SlotGives). Normally only the first member in the preference list
    //   that has entries does this. After a crash every replica does, because the members before it may have crashed
    //   too.
    // * Another member serves the slot. This node must not serve it as well, because it may have missed writes. But the
    //   current owner may be a fallback node with few entries, so the same members send their replicas to the restarted
    //   member (ReplicaRefill).
    //
    // If this node was frozen or partitioned, it receives only the second request, when the member already serves its
    // slots. It then sends its replicas of the slots that had no owner. A node that started later than the member
    // ignores that request, because it has no entries from the member's previous process.

    private readonly long _startedAt = node.Time.Now;
    private readonly LostInstances _lost = new(node.Time);

    /// <summary>
    /// The latest restart of each member. It is keyed by name, because a starting member's link can be replaced at any
    /// time.
    /// </summary>
    private readonly ConcurrentDictionary<string, Start> _starts = new();

    /// <inheritdoc cref="LostInstances.Note"/>
    public void Note(MemberLink link) => _lost.Note(link);

    /// <summary>Removes the records of members that are no longer in <paramref name="view"/>.</summary>
    public void Keep(ClusterView view)
    {
        _lost.Keep(view);
        foreach (string name in _starts.Keys.Where(name => view.Find(name) is null)) _starts.TryRemove(name, out _);
    }

    /// <summary>
    /// Handles a member's import request and, if the member has restarted, starts restoring its entries.
    /// </summary>
    /// <returns>True if this is the first request from the member's new process.</returns>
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

        // After a long outage of the member, this node's replicas may contain removed keys whose tombstones have
        // expired.
        bool isFresh = take.IsStarting && (lostAt == 0 || node.Time.Now - lostAt < SlotTakes.LongestRecovery);
        return new Start(take.Instance, lostAt, wasKilled, isFresh);
    }

    // Prepares this node for restoring a restarted member:
    // 1. Invalidate the old entries of slots that were migrated to the member's previous process, unless this node is
    //    their replica.
    // 2. Start serving the slots of other unreachable owners for which the member is now the first fallback node, so
    //    that they migrate to it. Skip this step if this node missed the member's start: this node was then
    //    partitioned, and those owners may be alive.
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

    // Returns the requested slots that are assigned to the sender, except those that this node has already migrated to
    // it. The sender may repeat its request.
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

    /// <summary>The state of a member's latest restart.</summary>
    /// <param name="Instance">The run ID of the new process.</param>
    /// <param name="LostAt">
    /// The time at which the previous process went down, or 0 if this node did not detect that.
    /// </param>
    /// <param name="WasKilled">Whether the previous process exited without leaving gracefully.</param>
    /// <param name="IsFresh">
    /// Whether this node was in contact with the member until recently, so that its replicas are safe to restore.
    /// </param>
    private sealed record Start(ulong Instance, long LostAt, bool WasKilled, bool IsFresh)
    {
        /// <summary>Completes when this node has determined which other members are down.</summary>
        public Task Prepared { get; set; } = Task.CompletedTask;

        /// <summary>The slots that have already been scheduled for a resync to the restarted member.</summary>
        public SlotSet Owed { get; set; } = SlotSet.Empty;
    }
}
