using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Messages;
using Pinyon.Migration.Transfer;
using Pinyon.Replication;
using Pinyon.Routing;

namespace Pinyon.Migration;

/// <summary>
/// Runs the target side of slot migration: finds the current owners of the slots that are assigned to this node, and
/// starts serving each slot once it has been transferred or no other member serves it.
/// </summary>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="resync">Resyncs replicas, and is notified of members that already have all entries of a slot.</param>
/// <param name="resurrectionGuard">Detects members that return after a long outage.</param>
/// <param name="node">The shared services of this node.</param>
/// <param name="waitForJoin">
/// Whether to send no import requests before <see cref="JoinAsync"/> is called. Until then a name conflict is possible,
/// and members would wrongly conclude that the other node with this name has lost its slots.
/// </param>
internal sealed class SlotImporter(
    ViewPublisher views, ReplicaResync resync, ResurrectionGuard resurrectionGuard, NodeContext node, bool waitForJoin)
    : IViewObserver
{
    // This node acquires newly assigned slots in the same way whether it joins, returns, or takes over from a failed
    // member. It asks every other member which of those slots it serves (an import request), and handles each slot
    // according to the replies:
    //
    // * A member serves the slot. That member sends the entries and transfers the slot (SlotMigrator). The request is
    //   repeated periodically, because the member may fail or migrate the slot elsewhere.
    // * No member serves the slot in two consecutive rounds of requests. This node then serves the slot with the
    //   entries that it has. One round is not enough, because it could miss a slot that is moving between two members.
    //   A starting node lists such slots in its second request, so that replicas and fallback nodes send their entries.
    // * A member is unreachable. It is treated as having no slots. When it returns, it sends its replicas too.
    //
    // When a member appears or reappears, this node also asks it about the slots that this node already serves, because
    // after a network partition both sides serve them.

    private static readonly TimeSpan ReplyTimeout = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long a starting node keeps retrying a member that does not have this node in its view yet.
    /// </summary>
    private static readonly TimeSpan ConvergenceTimeout = TimeSpan.FromSeconds(1);

    /// <summary>How long a request is retried when the member replies to pings but not to the request.</summary>
    public static readonly TimeSpan RetryTimeout = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(50);

    private static readonly TimeSpan MaxRoundDelay = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The maximum number of source members whose latest ownership transfer is remembered in order to detect retries.
    /// </summary>
    private const int MaxTrackedSources = 10_000;

    /// <summary>
    /// How long after its start this node still asks replicas to restore its entries, in milliseconds. It is well below
    /// the tombstone lifetime.
    /// </summary>
    public const long RecoveryWindow = 5 * 60_000;

    private readonly long _startedAt = node.Time.Now;
    private readonly BackgroundWorkLoop _loop = new(views, node.Logger, MaxRoundDelay);
    private readonly Lock _lock = new();
    private readonly HashSet<MemberLink> _queriedLinks = [];
    private readonly HashSet<Member> _removedMembers = [];
    private readonly Dictionary<string, ulong> _lastTransferClocks = [];
    private readonly TaskCompletionSource _ownersKnown = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Dictionary<string, SlotSet> _slotsByCurrentOwner = [];

    /// <summary>
    /// The slots that several members were serving at once. No single one of those members has all entries that this
    /// node imports.
    /// </summary>
    private volatile SlotSet _multiOwnerSlots = SlotSet.Empty;

    /// <summary>The importing slots that no member was serving in the previous round of import requests.</summary>
    private SlotSet _ownerlessLastRound = SlotSet.Empty;

    /// <summary>
    /// The slots that no member was serving while this node was starting, or null until the first round has completed.
    /// </summary>
    private volatile SlotSet? _ownerlessAtStart;

    private volatile bool _isStarted = !waitForJoin;

    /// <inheritdoc cref="NodeContext.RunId"/>
    public ulong RunId { get; } = node.RunId;

    /// <summary>Whether this node has started to send import requests.</summary>
    public bool HasStarted => _isStarted;

    private bool IsStarting => waitForJoin && !_ownersKnown.Task.IsCompleted;

    /// <summary>Triggers a round of import requests, unless this node is still waiting to join.</summary>
    public void Wake()
    {
        if (_isStarted) _loop.Wake(ImportAsync);
    }

    /// <summary>
    /// Starts sending import requests, and completes when every slot assigned to this node is either served here or has
    /// a known current owner.
    /// </summary>
    public async Task JoinAsync(CancellationToken cancellationToken)
    {
        _isStarted = true;
        Wake();
        if (HasSlotWithUnknownOwner(views.Current)) await _ownersKnown.Task.WaitAsync(cancellationToken);
    }

    /// <summary>
    /// Handles a migration request, in which a member offers slots to this node or transfers their ownership.
    /// </summary>
    /// <param name="request">
    /// The encoded <see cref="MigrationRequest"/>. Its clock is that of the sender's first attempt.
    /// </param>
    /// <returns>
    /// The slots that this node accepts, and this node's run ID. The status is <c>NotFound</c> if this node is leaving,
    /// and <c>DeadlineExceeded</c> if the request's deadline has passed, so that the source may have resumed serving
    /// the slots.
    /// </returns>
    public async ValueTask<PeerResult> HandleMigrationRequestAsync(PeerRequest request)
    {
        var migration = MigrationRequest.FromRequest(request);
        if (migration.OutageMilliseconds == 0)
        {
            resurrectionGuard.OnOutageReport(migration.Sender, migration.PartitionRank);
        }

        ulong clock = request.Header.Clock;
        bool isRepeated = migration.TargetRunId == RunId && HasAcceptedTransfer(migration.Sender, clock);
        if (isRepeated) return new PeerResult(PeerStatus.Found, migration.Slots.ToBytes(), Version: RunId);
        if (node.Clock.Now > request.Header.NotAfter)
        {
            return new PeerResult(PeerStatus.DeadlineExceeded, Version: clock);
        }

        if (migration.IsLeaving && views.Current.FindLink(migration.Sender) is { } link) link.IsLeaving = true;
        if (node.IsLeaving) return new PeerResult(PeerStatus.NotFound);

        // A view change that started before the sender was known to be leaving may still invalidate this node's old
        // entries in these slots, so wait for that change before accepting new entries. Also drop any spare replica,
        // which is out of date and must not be merged with the new entries.
        ClusterView current = views.Current;
        if (migration is { IsOffer: true, IsLeaving: true })
        {
            await views.UpdateSlotStatesAsync(view => view.States.WithoutSpare(migration.Slots));
        }

        if (migration.OutageMilliseconds > 0) await ReimportAsync(migration);
        if (migration.TargetRunId == RunId) await AcceptTransferAsync(migration.Sender, migration.Slots, clock);
        SlotSet accepted = migration.TargetRunId == RunId || migration is { IsOffer: true, IsLeaving: true }
            ? migration.Slots
            : migration.IsOffer ? migration.Slots.Where(current.IsFirstReachable)
            : SlotSet.Empty;
        uint partitionRank = resurrectionGuard.GetOutageReport(migration.Sender);
        return new PeerResult(PeerStatus.Found, accepted.IsEmpty
            ? default : accepted.ToBytes(), partitionRank, Version: RunId);
    }

    // Handles a warning that this node's old entries may have been removed during its outage (ResurrectionGuard). This
    // node drops those entries, and imports the slots again like a joining member.
    private async Task ReimportAsync(MigrationRequest warning)
    {
        SlotSet slots = resurrectionGuard.AcceptWarning(warning, warning.Slots & views.Current.AssignedSlots);
        if (slots.IsEmpty) return;
        await views.UpdateSlotStatesAsync(view =>
        {
            _multiOwnerSlots |= slots;
            SlotSet served = slots & view.ServedSlots & view.AssignedSlots;
            return view.States.With(served, SlotState.Importing, view.FindLink(warning.Sender)?.Member)
                .WithPartlyImported(served);
        });
        resurrectionGuard.DropOutdatedEntries(warning, slots);
        Wake();
    }

    // Returns true if this node has already accepted this transfer. The source retries when the reply is lost, and
    // rejecting the retry would leave both nodes serving the slots.
    private bool HasAcceptedTransfer(string source, ulong clock)
    {
        lock (_lock) return _lastTransferClocks.TryGetValue(source, out ulong last) && last == clock;
    }

    // Starts serving the transferred slots. A repeated transfer is ignored, because it could restore slots that this
    // node has since migrated onward.
    private Task AcceptTransferAsync(string source, SlotSet slots, ulong clock) => views.UpdateSlotStatesAsync(view =>
    {
        lock (_lock)
        {
            if (_lastTransferClocks.GetValueOrDefault(source) == clock) return view.States;

            // Most of these members left long ago.
            if (_lastTransferClocks.Count == MaxTrackedSources) _lastTransferClocks.Clear();
            _lastTransferClocks[source] = clock;
            _slotsByCurrentOwner.Remove(source);
        }

        SlotSet elsewhere = GetSlotsServedElsewhere();
        SlotSet partlyImported = slots & view.States.GetSlots(SlotState.Importing) & elsewhere;
        if (view.FindLink(source) is { } link)
        {
            resync.MarkInSync(link, slots - elsewhere - view.ServedSlots - _multiOwnerSlots);
        }

        return view.States.With(slots - partlyImported, SlotState.Serving).WithPartlyImported(partlyImported);
    });

    void IViewObserver.OnViewChanged(ClusterView before, ClusterView after)
    {
        if (before.Members == after.Members) return;

        // Remember removed members that were still reachable, because they may keep running and serving slots. A member
        // that has failed was already marked as down.
        IEnumerable<Member> removed = before.Links
            .Where(link => link.State is not LinkState.Down && after.FindLink(link.Member.Name) is null)
            .Select(link => link.Member);
        lock (_lock) _removedMembers.UnionWith(removed);
        Wake();
    }

    void IViewObserver.OnLinkChanged(MemberLink link)
    {
        if (!_loop.WhenIdle.IsCompleted || NeedsOwnerlessReport(link)) Wake();
    }

    private bool NeedsOwnerlessReport(MemberLink link) =>
        link.CanAcceptSlots
        && GetOwnerlessReport(link) is not null
        && !views.Current.AssignedSlots.IsEmpty
        && !node.IsLeaving;

    private SlotSet? GetOwnerlessReport(MemberLink link) =>
        _ownerlessAtStart is { } ownerless
        && ownerless.Count != link.ReportedOwnerlessSlots?.Count
        && node.Time.Now - _startedAt <= RecoveryWindow
            ? ownerless
            : null;

    /// <summary>Runs one round of import requests, and updates the slot states from the replies.</summary>
    private async Task<WorkRoundResult> ImportAsync()
    {
        ClusterView view = views.Current;
        bool isImporting = !view.States.GetSlots(SlotState.Importing).IsEmpty;
        MemberLink[] toQuery =
            [.. view.Links.Where(link => isImporting || !_queriedLinks.Contains(link) || NeedsOwnerlessReport(link))];
        SlotSet ownerless = await QueryAsync(view, toQuery);
        SlotSet confirmedOwnerless = ownerless & _ownerlessLastRound;
        // Read the states again, because some slots may have been transferred during the round.
        SlotSet importing = views.Current.States.GetSlots(SlotState.Importing);
        if (IsStarting) _ownerlessAtStart = (_ownerlessAtStart ?? SlotSet.Empty) | (ownerless & importing);
        await views.UpdateSlotStatesAsync(now => WithCurrentOwners(now, confirmedOwnerless));
        if (!HasSlotWithUnknownOwner(views.Current)) _ownersKnown.TrySetResult();
        _ownerlessLastRound = ownerless;
        if (!TryFinishImport(view))
        {
            return ownerless.Count > confirmedOwnerless.Count ? WorkRoundResult.Continue : WorkRoundResult.RetryLater;
        }

        _ownerlessLastRound = SlotSet.Empty;
        return WorkRoundResult.Done;
    }

    private bool TryFinishImport(ClusterView view)
    {
        lock (_lock)
        {
            ClusterView now = views.Current;
            if (now.Members != view.Members
                || !now.States.GetSlots(SlotState.Importing).IsEmpty
                || _slotsByCurrentOwner.Count > 0
                || now.Links.Any(NeedsOwnerlessReport))
            {
                return false;
            }

            _removedMembers.Clear();
            _queriedLinks.Clear();
            _queriedLinks.UnionWith(view.Links);
            _multiOwnerSlots = SlotSet.Empty;
            return true;
        }
    }

    /// <summary>
    /// Sends an import request to the given members and to recently removed members, and records which slots each of
    /// them serves.
    /// </summary>
    /// <returns>The importing slots that no member serves.</returns>
    private async Task<SlotSet> QueryAsync(ClusterView view, MemberLink[] links)
    {
        if (view.AssignedSlots.IsEmpty)
        {
            lock (_lock) _slotsByCurrentOwner = [];
            return SlotSet.Empty;
        }

        var import = new ImportRequest(view.AssignedSlots, view.Self.Name, RunId, IsStarting)
        {
            UptimeMilliseconds = node.Time.Now - _startedAt,
        };
        Member[] removedMembers;
        lock (_lock) removedMembers = [.. _removedMembers.Where(member => view.FindLink(member.Name) is null)];
        KeyValuePair<string, SlotSet>[] replies = await Task.WhenAll(
            [
                .. links.Select(link => QueryAsync(link, import)),
                .. removedMembers.Select(each => QueryAsync(each, import)),
            ]);
        (SlotSet served, SlotSet shared) = (SlotSet.Empty, _multiOwnerSlots);
        foreach ((_, SlotSet slots) in replies) (served, shared) = (served | slots, shared | (served & slots));
        _multiOwnerSlots = shared;
        lock (_lock) _slotsByCurrentOwner = replies.Where(memberSlots => !memberSlots.Value.IsEmpty).ToDictionary();
        return view.States.GetSlots(SlotState.Importing) - served;
    }

    private async Task<KeyValuePair<string, SlotSet>> QueryAsync(MemberLink link, ImportRequest import)
    {
        import = import with
        {
            PartitionRank = resurrectionGuard.GetOutageReport(link.Member.Name),
            OwnerlessSlots = GetOwnerlessReport(link),
        };
        long startedAt = node.TimeProvider.GetTimestamp();
        while (link.State is not LinkState.Down
            && !link.IsClosed
            && !views.IsDisposed
            && GetElapsedTime(startedAt) < RetryTimeout)
        {
            try
            {
                // A leaving node omits its name, so that members do not migrate slots to it.
                if (node.IsLeaving) import = import with { Sender = "" };
                PeerReply reply = await link.SendAsync(CreateRequest(import), ReplyTimeout, CancellationToken.None);
                if (import.IsStarting) await RecordCurrentOwnerAsync(link.Member, ReadSlots(reply));
                if (reply.Results[0].Status is PeerStatus.Busy
                    && import.IsStarting
                    && GetElapsedTime(startedAt) < ConvergenceTimeout)
                {
                    await views.DelayAsync(RetryDelay);
                    continue;
                }

                bool isReported = import.OwnerlessSlots is not null && reply.Results[0].Status is not PeerStatus.Busy;
                if (isReported) link.ReportedOwnerlessSlots = import.OwnerlessSlots;
                resurrectionGuard.OnOutageReport(link.Member.Name, reply.Results[0].Flags);
                resync.RecordRunId(link, reply.Results[0].Version);
                return new(link.Member.Name, ReadSlots(reply));
            }
            catch (PeerException)
            {
                if (!await link.ProbeAsync()) break;
                await views.DelayAsync(RetryDelay); // The member replies to pings, so it may only be busy.
            }
        }

        return new(link.Member.Name, SlotSet.Empty);
    }

    // Records the current owner of importing slots as soon as it replies, without waiting for the other members.
    // Callers are delayed until this node can redirect them.
    private Task RecordCurrentOwnerAsync(Member currentOwner, SlotSet slots) => slots.IsEmpty
        ? Task.CompletedTask
        : views.UpdateSlotStatesAsync(view => view.States.With(
            (slots & view.States.GetSlots(SlotState.Importing))
                .Where(slot => view.States.FindCurrentOwner(slot) is null),
            SlotState.Importing,
            currentOwner));

    private TimeSpan GetElapsedTime(long startedAt) => node.TimeProvider.GetElapsedTime(startedAt);

    /// <summary>
    /// Sends an import request, over a temporary connection, to a node that has been removed from the member list.
    /// </summary>
    private async Task<KeyValuePair<string, SlotSet>> QueryAsync(Member removedMember, ImportRequest import)
    {
        try
        {
            using IPeer peer = views.Connect(removedMember);
            PeerReply reply = await peer.SendAsync(CreateRequest(import), ReplyTimeout, CancellationToken.None);
            return new(removedMember.Name, ReadSlots(reply));
        }
        catch (Exception)
        {
            return new(removedMember.Name, SlotSet.Empty); // After any failure, treat the node as serving no slots.
        }
    }

    private PeerRequest CreateRequest(ImportRequest import) =>
        import.ToRequest(views.Current.RingChecksum, node.Clock.Now);

    private static SlotSet ReadSlots(PeerReply reply) => SlotSet.FromBytes(reply.Results[0].Value.Span);

    /// <summary>
    /// Returns slot states in which this node serves the <paramref name="free"/> slots, and the other importing slots
    /// have their current owners recorded.
    /// </summary>
    private SlotStates WithCurrentOwners(ClusterView view, SlotSet free)
    {
        SlotStates after = view.States.With(free & view.States.GetSlots(SlotState.Importing), SlotState.Serving);
        KeyValuePair<string, SlotSet>[] currentOwners;
        Member[] removed;
        lock (_lock) (currentOwners, removed) = ([.. _slotsByCurrentOwner], [.. _removedMembers]);
        foreach ((string name, SlotSet slots) in currentOwners)
        {
            Member? currentOwner = view.FindLink(name)?.Member ?? Array.Find(removed, member => member.Name == name);
            if (currentOwner is null) continue;
            after = after.With(
                (slots & after.GetSlots(SlotState.Importing)).Where(slot => after.FindCurrentOwner(slot)?.Name != name),
                SlotState.Importing,
                currentOwner);
        }

        return after;
    }

    private SlotSet GetSlotsServedElsewhere()
    {
        lock (_lock) return _slotsByCurrentOwner.Values.Aggregate(SlotSet.Empty, static (all, slots) => all | slots);
    }

    private bool HasSlotWithUnknownOwner(ClusterView view) =>
        !(view.States.GetSlots(SlotState.Importing) - GetSlotsServedElsewhere()).IsEmpty;
}
