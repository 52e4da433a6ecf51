using System.Collections.Concurrent;
using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Messages;
using Pinyon.Migration.Transfer;
using Pinyon.Routing;

namespace Pinyon.Migration;

/// <summary>
/// Restores the entries of a member that has restarted. It decides which of the entries that this node stores as a
/// replica or fallback node are sent to that member.
/// </summary>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="sources">The groups whose entries are sent.</param>
/// <param name="migratedSlots">Tracks the slots that this node has migrated away.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class RestartRecovery(
    ViewPublisher views, IEnumerable<IMigrationSource> sources, MigratedSlotTracker migratedSlots, NodeContext node)
{
    // A starting member asks every other member for its slots twice (import requests). The first request finds out
    // which members currently serve those slots, and the second lists the slots that no member serves. If this node has
    // entries for one of the slots, it returns them in one of two ways:
    //
    // * No member serves the slot. This node starts serving the slot, so that callers find the entries here, and then
    //   migrates it to the restarted member (SlotMigrator). Normally only the first member in the preference list that
    //   has entries does this. After a crash every replica does, because the members before it may have crashed too.
    // * Another member serves the slot. This node must not serve it as well, because it may have missed writes. But
    //   that member may be a fallback node with few entries, so this node still sends its replicas to the restarted
    //   member (ReplicaResync).
    //
    // If this node was frozen or partitioned, it receives only the second request, when the member already serves its
    // slots. This node then sends its replicas of the slots that no member served. A node that started later than the
    // member ignores that request, because it has no entries from the member's previous process.

    private readonly long _startedAt = node.Time.Now;
    private readonly RestartHistory _history = new(node.Time);

    /// <summary>
    /// The latest restart of each member. It is keyed by name, because a starting member's link can be replaced at any
    /// time.
    /// </summary>
    private readonly ConcurrentDictionary<string, Restart> _restarts = new();

    /// <inheritdoc cref="RestartHistory.OnLinkChanged"/>
    public void OnLinkChanged(MemberLink link) => _history.OnLinkChanged(link);

    /// <summary>Removes the records of members that are no longer in <paramref name="view"/>.</summary>
    public void Prune(ClusterView view)
    {
        _history.Prune(view);
        foreach (string name in _restarts.Keys.Where(name => view.FindLink(name) is null))
        {
            _restarts.TryRemove(name, out _);
        }
    }

    /// <summary>
    /// Handles a member's import request and, if the member has restarted, starts restoring its entries.
    /// </summary>
    /// <returns>True if this is the first request from the member's new process.</returns>
    public async Task<bool> OnImportRequestAsync(MemberLink link, ImportRequest import)
    {
        Restart? restart = _restarts.GetValueOrDefault(import.Sender);
        if (restart?.RunId != import.RunId) restart = null;
        bool isFollowUpFromYoungerMember =
            import.OwnerlessSlots is not null && import.UptimeMilliseconds < node.Time.Now - _startedAt;
        bool isNew = link.RunId != import.RunId && (import.IsStarting || isFollowUpFromYoungerMember);
        if (isNew && restart is null) _restarts[import.Sender] = restart = RecordRestart(link, import);
        (link.RunId, link.IsLeaving, link.IsJoining) = (import.RunId, false, false);
        if (restart is null || sources.All(source => source.IsEmpty)) return isNew;
        if (isNew) restart.Prepared = PrepareAsync(import, restart);
        if (isNew || import.OwnerlessSlots is not null) await restart.Prepared;
        if (import.OwnerlessSlots is not null) await ServeOrResyncAsync(import, restart, import.OwnerlessSlots);
        return isNew;
    }

    private Restart RecordRestart(MemberLink link, ImportRequest import)
    {
        long downSince = _history.GetDownSince(link);
        bool wasKilled = !link.IsLeaving && !link.IsJoining;
        _history.RecordRestart(link);
        if (wasKilled) link.RestartCount++;

        // After a long outage of the member, this node's replicas may contain removed keys whose tombstones have
        // expired.
        bool isFresh = import.IsStarting && (downSince == 0 || node.Time.Now - downSince < SlotImporter.RecoveryWindow);
        return new Restart(import.RunId, downSince, wasKilled, isFresh);
    }

    // Prepares this node for restoring a restarted member:
    // 1. Invalidate the old entries of slots that were migrated to the member's previous process, unless this node is
    //    their replica.
    // 2. Start serving the slots of other unreachable owners for which the member is now the first fallback node, so
    //    that they migrate to it. Skip this step if this node missed the member's start: this node was then
    //    partitioned, and those owners may be alive.
    private async Task PrepareAsync(ImportRequest import, Restart restart)
    {
        await views.UpdateSlotStatesAsync(view => view.States.With(
            (GetRequestedSlots(view, import) & view.States.GetSlots(SlotState.Migrated)) - migratedSlots.Transferring,
            SlotState.Remote));
        if (!import.IsStarting) return;
        await migratedSlots.ProbeMembersAndReleaseAsync();
        await views.UpdateSlotStatesAsync(view =>
        {
            if (view.FindLink(import.Sender) is not { } link) return view.States;
            SlotSet lost = (view.SlotsWithOwnerDown - view.GetSlotsAssignedTo(link))
                .Where(slot => view.AnyPrecedingLink(slot, link.Equals));
            return StartServing(view, SelectSlotsToRestore(view, lost, link, restart.DownSince));
        });
    }

    private Task ServeOrResyncAsync(ImportRequest import, Restart restart, SlotSet ownerless) =>
        views.UpdateSlotStatesAsync(view =>
        {
            if (view.FindLink(import.Sender) is not { } link) return view.States;
            SlotSet requested = GetRequestedSlots(view, import);
            SlotSet replicas = requested & view.GetStoredSlots(views.MaxReplicaCount);
            SlotSet toRestore = SelectSlotsToRestore(view, requested, link, restart.DownSince);
            if (restart.WasKilled) toRestore |= replicas;
            if (!restart.IsFresh) toRestore &= ownerless;
            SlotSet toServe = import.IsStarting ? toRestore & ownerless : SlotSet.Empty;
            SlotSet toResync =
                (toRestore & replicas) - toServe - view.ServedSlots - migratedSlots.Transferring - restart.ResyncSlots;
            restart.ResyncSlots |= toResync;
            foreach (IMigrationSource source in sources.Where(source => source.ReplicaCount > 0))
            {
                source.ScheduleResync(link, toResync);
            }

            return StartServing(view, toServe);
        });

    // Returns the requested slots that are assigned to the sender, except those that this node has already migrated to
    // it. The sender may repeat its request.
    private SlotSet GetRequestedSlots(ClusterView view, ImportRequest import) =>
        view.FindLink(import.Sender) is { } link
            ? migratedSlots.ExceptMigratedTo(import.RunId, import.Slots & view.GetSlotsAssignedTo(link))
            : SlotSet.Empty;

    private SlotSet SelectSlotsToRestore(ClusterView view, SlotSet slots, MemberLink restarted, long downSince)
    {
        Func<MemberLink, bool> hasEntries =
            view.Links.Where(other => other != restarted && !_history.LacksEntries(other, downSince))
                .ToHashSet().Contains;
        return (slots & view.GetStoredSlots(ClusterView.MaxFallbackNodes))
            .Where(slot => !view.AnyPrecedingLink(slot, hasEntries));
    }

    private static SlotStates StartServing(ClusterView view, SlotSet slots) =>
        view.States.With(slots & view.States.GetSlots(SlotState.Remote), SlotState.Serving);

    /// <summary>The state of a member's latest restart.</summary>
    /// <param name="RunId">The run ID of the new process.</param>
    /// <param name="DownSince">
    /// The time at which the previous process went down, or 0 if this node did not detect that.
    /// </param>
    /// <param name="WasKilled">Whether the previous process exited without leaving gracefully.</param>
    /// <param name="IsFresh">
    /// Whether this node was in contact with the member until recently, so that its replicas are safe to restore.
    /// </param>
    private sealed record Restart(ulong RunId, long DownSince, bool WasKilled, bool IsFresh)
    {
        /// <summary>Completes when this node has determined which other members are down.</summary>
        public Task Prepared { get; set; } = Task.CompletedTask;

        /// <summary>The slots that have already been scheduled for a resync to the restarted member.</summary>
        public SlotSet ResyncSlots { get; set; } = SlotSet.Empty;
    }
}
