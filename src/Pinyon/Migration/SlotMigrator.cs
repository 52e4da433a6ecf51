using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Diagnostics;
using Pinyon.Messages;
using Pinyon.Migration.Transfer;
using Pinyon.Replication;
using Pinyon.Routing;
using Pinyon.Timing;

namespace Pinyon.Migration;

/// <summary>
/// Migrates slots away from this node: sends a slot's entries to the member to which the slot is now assigned, and then
/// transfers the ownership of the slot to that member.
/// </summary>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="sources">The groups whose entries are migrated.</param>
/// <param name="activeMigrations">
/// Exposes the running migrations to the write path, which also sends new writes to the targets.
/// </param>
/// <param name="resync">Resyncs replicas, and is notified of members that have restarted.</param>
/// <param name="resurrectionGuard">Detects members that return after a long outage.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class SlotMigrator(
    ViewPublisher views,
    IEnumerable<IMigrationSource> sources,
    ActiveMigrations activeMigrations,
    ReplicaResync resync,
    ResurrectionGuard resurrectionGuard,
    NodeContext node)
    : IViewObserver
{
    // The entries are sent first, and the ownership is transferred only when the target has all of them. So at most one
    // member serves a slot at any time, and that member has all of its entries:
    //
    //   source (this node, the current owner)             target (the pending owner, see SlotImporter)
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

    private static readonly TimeSpan MaxRetryDelay = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan DrainPollInterval = TimeSpan.FromMilliseconds(1);

    /// <summary>How long to wait for the target's reply to an offer or ownership transfer before retrying.</summary>
    private static readonly TimeSpan ReplyTimeout = TimeSpan.FromSeconds(1);

    /// <summary>How long a leaving node waits for unresponsive members to return and accept its data.</summary>
    private static readonly TimeSpan UnresponsiveMemberTimeout = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    private readonly BackgroundWorkLoop _loop = new(views, node.Logger, MaxRetryDelay);
    private readonly Lock _lock = new();

    /// <summary>
    /// The slots of unreachable owners that this leaving node has started to serve in order to migrate their entries.
    /// Each slot is rescued only once.
    /// </summary>
    private SlotSet _rescuedSlots = SlotSet.Empty;

    /// <summary>The number of running calls of <see cref="LeaveAsync"/>.</summary>
    private int _activeLeaveCount;

    private MigrationStatistics _totals;

    public required MigratedSlotTracker MigratedSlots { get; init; }

    public required RestartRecovery RestartRecovery { get; init; }

    public required MigrationThrottle Throttle { get; init; }

    /// <summary>
    /// The numbers of slots that are migrating and importing now, and the totals migrated since the node started.
    /// </summary>
    public MigrationStatistics Statistics
    {
        get
        {
            lock (_lock)
            {
                return GetTotalsIncluding(activeMigrations.Plan) with
                {
                    SlotsMigrating = GetSlotsToMigrate().Count,
                    SlotsImporting = views.Current.States.GetSlots(SlotState.Importing).Count,
                };
            }
        }
    }

    /// <summary>
    /// Triggers a check for slots to migrate, for example after a membership change or an import request.
    /// </summary>
    public void Wake() => _loop.Wake(MigrateAsync);

    /// <summary>
    /// Migrates all of this node's slots to the next reachable members in their preference lists, for a graceful leave.
    /// </summary>
    /// <param name="cancellationToken">A token that stops waiting for the migration.</param>
    public async Task LeaveAsync(CancellationToken cancellationToken)
    {
        bool isFirst = !node.IsLeaving;
        node.IsLeaving = true;
        Interlocked.Increment(ref _activeLeaveCount);
        try
        {
            await MigratedSlots.ProbeMembersAndReleaseAsync().WaitAsync(cancellationToken);
            Wake();
            await _loop.WhenIdle.WaitAsync(cancellationToken);

            // Wait for unresponsive members, because unmigrated slots and undelivered hints exist only on this node. Do
            // not wait for a member whose process has exited, because it may never return.
            for (TimeSpan waited = default;
                waited < UnresponsiveMemberTimeout && HasUndeliveredData(waited);
                waited += PollInterval)
            {
                cancellationToken.ThrowIfCancellationRequested();
                await views.DelayAsync(PollInterval);
                // If a member has returned, wait for the migration to it.
                await _loop.WhenIdle.WaitAsync(cancellationToken);
            }
        }
        catch (OperationCanceledException) when (isFirst)
        {
            LogUnmigratedSlots();
            throw;
        }
        finally
        {
            Interlocked.Decrement(ref _activeLeaveCount);
        }
    }

    private void LogUnmigratedSlots()
    {
        SlotSet slots = GetSlotsToMigrate();
        long entries = sources.Sum(source => source.CountEntries(slots));
        long missing = entries - (activeMigrations.Plan?.GetSentTotals(slots).Entries ?? 0);
        if (missing <= 0) return;
        NodeLog.MigrationTimedOut(node.Logger, slots.Count, missing, entries, node.DescribeOption("MigrationTimeout"));
    }

    /// <summary>
    /// Returns the slots that this node still has to migrate to other members. Slots that it serves until their stopped
    /// owner returns do not count, unless this node is leaving.
    /// </summary>
    private SlotSet GetSlotsToMigrate()
    {
        ClusterView view = views.Current;
        SlotSet others = view.ServedSlots - view.AssignedSlots;
        SlotSet due = node.IsLeaving ? others | view.ServedSlots.Where(HasTarget) : others.Where(HasTarget);
        return MigratedSlots.Transferring | due;

        bool HasTarget(int slot) => MigrationPlan.FindTarget(view, slot, node.IsLeaving) is not null;
    }

    void IViewObserver.OnViewChanged(ClusterView before, ClusterView after)
    {
        if (before.Members != after.Members)
        {
            RestartRecovery.Prune(after);
            _ = MigratedSlots.ReleaseLaterAsync(after.States.GetSlots(SlotState.Migrated));
        }
        else if ((after.ServedSlots - after.AssignedSlots - before.ServedSlots).IsEmpty
            && (!node.IsLeaving || (after.ServedSlots & before.States.GetSlots(SlotState.Importing)).IsEmpty))
        {
            return; // This node has gained no slot that it must migrate onward.
        }

        Wake();
    }

    void IViewObserver.OnLinkChanged(MemberLink link)
    {
        RestartRecovery.OnLinkChanged(link);
        if (link.State is LinkState.Down) _ = MigratedSlots.ReleaseSlotsOfDownOwnersAsync();
        if (link.CanAcceptSlots || node.IsLeaving) Wake();
    }

    /// <summary>Handles an import request, in which a member asks for the slots that are assigned to it.</summary>
    /// <param name="request">The encoded <see cref="ImportRequest"/>.</param>
    /// <returns>
    /// The requested slots that this node serves; they are migrated as soon as the member is in this node's view. The
    /// status is <c>Busy</c> if the member is starting and is not in the view yet, so the list may be incomplete. For a
    /// request without slots, <c>Busy</c> means that entries are still being transferred (see
    /// <see cref="SpareReplicaRetainer"/>).
    /// </returns>
    public async ValueTask<PeerResult> HandleImportRequestAsync(PeerRequest request)
    {
        var import = ImportRequest.FromRequest(request);
        resurrectionGuard.OnOutageReport(import.Sender, import.PartitionRank);
        MemberLink? link = views.Current.FindLink(import.Sender);
        if (link is not null)
        {
            Task probe = link.State is LinkState.Down ? link.ProbeAsync() : Task.CompletedTask;
            bool isNew = await RestartRecovery.OnImportRequestAsync(link, import);
            resync.RecordRunId(link, import.RunId);
            Wake();

            // Wait for the link to reopen. Otherwise this node would still accept fallback writes after the member
            // starts serving.
            if (isNew) await probe.CompletesWithinAsync(ReplyTimeout / 2, node.TimeProvider, CancellationToken.None);
        }

        SlotSet awaited = link is not null && request.Header.RingChecksum != views.Current.RingChecksum
            ? await FindSlotsAwaitingViewChangeAsync(link, import.Slots)
            : SlotSet.Empty;
        SlotSet served = import.Slots & (views.Current.ServedSlots | MigratedSlots.Transferring | awaited);
        bool isBusy = import.Slots.IsEmpty
            ? IsTransferringEntries()
            : link is null && (import.IsStarting || import.OwnerlessSlots is not null);
        PeerStatus status = isBusy ? PeerStatus.Busy : PeerStatus.Found;
        return new PeerResult(status, served.ToBytes(), Flags: resurrectionGuard.GetOutageReport(import.Sender));
    }

    // Returns the requested slots that this node serves in place of a failed owner, and will migrate to the requester
    // once it has the requester's view. With zones, a failed owner's successor is often not its replica. A successor
    // that learns of the removal first must wait for the replica's entries instead of serving the slots empty.
    private async Task<SlotSet> FindSlotsAwaitingViewChangeAsync(MemberLink requester, SlotSet requested)
    {
        ClusterView view = views.Current;
        if (!view.Slots.UsesZones) return SlotSet.Empty;
        SlotSet reassigned = requested - view.GetSlotsAssignedTo(requester);
        await Task.WhenAll(view.Links
            .Where(owner => owner.State is not LinkState.Down && !(reassigned & view.GetSlotsAssignedTo(owner)).IsEmpty)
            .Select(owner => owner.ProbeAsync()));
        return reassigned & views.Current.GetSlotsServedAsFallback();
    }

    private bool IsTransferringEntries() =>
        views.IsChanging
        || activeMigrations.Plan is not null
        || resync.IsAnyBehind()
        || !views.Current.States.GetSlots(SlotState.Importing).IsEmpty
        || MigrationPlan.GetPendingMigrations(views.Current, node.IsLeaving).Count > 0;

    // While this node is leaving, starts serving the slots for which it is the first fallback of an unreachable owner,
    // so that they are migrated too. Their fallback writes and replicas may exist nowhere else. This must not run after
    // the leave has completed, because the node would accept writes again and may exit at any moment.
    private Task RescueSlotsOfDownOwnersAsync() => views.UpdateSlotStatesAsync(view =>
    {
        SlotSet lost = view.Links
            .Where(link => link is { State: LinkState.Down, IsLeaving: false })
            .Aggregate(SlotSet.Empty, (slots, link) => slots | view.GetSlotsAssignedTo(link));
        SlotSet slots = ((lost & view.States.GetSlots(SlotState.Remote)) - _rescuedSlots).Where(view.IsFirstReachable);
        _rescuedSlots |= slots;
        return view.States.With(slots, SlotState.Serving);
    });

    /// <summary>
    /// Runs one migration round: offers the slots that are due, sends their entries, and transfers their ownership.
    /// </summary>
    private async Task<WorkRoundResult> MigrateAsync()
    {
        if (Volatile.Read(ref _activeLeaveCount) > 0) await RescueSlotsOfDownOwnersAsync();
        ClusterView view = views.Current;
        Dictionary<MemberLink, SlotSet> due = MigrationPlan.GetPendingMigrations(view, node.IsLeaving);
        if (due.Count == 0) return WorkRoundResult.Done;
        SlotMigration?[] offers = await Task.WhenAll(due.Select(pair => OfferAsync(pair.Key, pair.Value)));
        var plan = new MigrationPlan([.. offers.OfType<SlotMigration>()]) { Throttle = Throttle };
        if (plan.Migrations.Count == 0) return WorkRoundResult.RetryLater;
        Throttle.Begin(plan, view);
        activeMigrations.Plan = plan;
        using ITimer progress = plan.LogProgress(node);
        try
        {
            foreach (SlotMigration migration in plan.Migrations)
            {
                NodeLog.MigrationStarted(node.Logger, migration.Slots.Count, migration.Target.Member.Name);
            }

            await Task.WhenAll(sources.Select(source => source.SendSlotsAsync(plan)));
            Throttle.Lift();
            bool[] transferred =
                await Task.WhenAll(plan.Migrations.Select(migration => TransferOwnershipAsync(migration, plan)));
            return transferred.Contains(true) ? WorkRoundResult.Continue : WorkRoundResult.RetryLater;
        }
        finally
        {
            FinishRound(plan);
        }
    }

    private void FinishRound(MigrationPlan plan)
    {
        lock (_lock)
        {
            activeMigrations.Plan = null;
            _totals = GetTotalsIncluding(plan);
        }
    }

    private MigrationStatistics GetTotalsIncluding(MigrationPlan? plan)
    {
        (long entries, long bytes) = plan?.GetSentTotals(SlotSet.All) ?? default;
        return _totals with { Entries = _totals.Entries + entries, Bytes = _totals.Bytes + bytes };
    }

    // Returns true if this leaving node should keep waiting, because it has slots or hints that a member may still
    // accept. Importing slots whose current owner is down count too, because this node will soon serve them. An empty
    // node also waits, because it accepts writes for the slots that it serves, but for only one second if the member
    // has never replied.
    private bool HasUndeliveredData(TimeSpan waited)
    {
        ClusterView view = views.Current;
        bool isEmpty = sources.All(source => source.IsEmpty);
        bool hasSlots = !view.ServedSlots.IsEmpty
            || (!isEmpty && !view.States.GetSlots(SlotState.Importing).Where(HasNoReachableOwner).IsEmpty);
        return !views.IsDisposed && view.Links.Any(link => !link.HasExited && !link.IsLeaving
            && (!link.Hints.IsCaughtUp || (hasSlots && MayAccept(link))));

        bool MayAccept(MemberLink link) =>
            !view.LiteMemberLinks.Contains(link) && (!isEmpty || link.HasReplied || waited < ReplyTimeout);

        bool HasNoReachableOwner(int slot) =>
            view.States.FindCurrentOwner(slot) is not { } currentOwner
            || view.FindLink(currentOwner.Name) is null or { State: LinkState.Down };
    }

    /// <summary>
    /// Offers slots to a member, and returns a migration of those that it accepts, or null if it accepts none. The
    /// member may decline because it has a different view or is leaving too.
    /// </summary>
    private async Task<SlotMigration?> OfferAsync(MemberLink link, SlotSet slots)
    {
        foreach (MigrationRequest warning in resurrectionGuard.GetWarnings(link.Member.Name, slots))
        {
            Throttle.Exempt(link);
            if (await SendMigrationRequestAsync(link, warning) is not { Status: PeerStatus.Found }) return null;
        }

        if (await SendMigrationRequestAsync(link, new MigrationRequest(slots)) is not { } result) return null;
        var replied = SlotSet.FromBytes(result.Value.Span);
        SlotSet accepted = slots & replied;
        return accepted.IsEmpty ? null : new SlotMigration(link, accepted, result.Version);
    }

    private async Task<bool> TransferOwnershipAsync(SlotMigration migration, MigrationPlan plan)
    {
        // Let the target catch up as far as possible while this node still accepts writes.
        await WaitForCatchUpAsync(migration);
        if (!migration.IsIntact || migration.Target.Hints.LastBatchFailed) return false;
        SlotSet slots = SlotSet.Empty;
        await views.UpdateSlotStatesAsync(view =>
        {
            slots = (migration.Slots & view.ServedSlots)
                .Where(slot => MigrationPlan.FindTarget(view, slot, node.IsLeaving) == migration.Target);
            MigratedSlots.BeginTransfer(slots);
            return view.States.With(slots, SlotState.Migrated, migration.Target.Member);
        });
        if (slots.IsEmpty) return false;

        bool isTransferred = await WaitForCatchUpAsync(migration)
            && await SendMigrationRequestAsync(
                migration.Target, new MigrationRequest(slots, TargetRunId: migration.TargetRunId))
                is { Value.IsEmpty: false };
        if (!isTransferred)
        {
            await views.UpdateSlotStatesAsync(view => view.States.With(
                slots & view.States.GetSlots(SlotState.Migrated), SlotState.Serving));
        }

        MigratedSlots.EndTransfer(slots, isTransferred ? migration.TargetRunId : 0);
        if (!isTransferred) return false;
        lock (_lock) _totals = _totals with { SlotsMigrated = _totals.SlotsMigrated + slots.Count };
        (long entries, long bytes) = plan.GetSentTotals(slots);
        NodeLog.MigrationCompleted(node.Logger, slots.Count, migration.Target.Member.Name, entries, bytes);
        // A leaving node keeps redirecting to the new owner until it exits.
        if (!node.IsLeaving) _ = MigratedSlots.ReleaseLaterAsync(slots);
        return true;
    }

    /// <summary>
    /// Waits briefly for the target's hint queue to drain, and returns true if the target then has all entries.
    /// </summary>
    private async Task<bool> WaitForCatchUpAsync(SlotMigration migration)
    {
        var deadline = Deadline.After(ReplyTimeout, node.TimeProvider);
        while (!migration.Target.Hints.IsEmpty && deadline.Remaining > TimeSpan.Zero)
        {
            if (!migration.IsIntact || views.IsDisposed) return false;
            await views.DelayAsync(DrainPollInterval);
        }

        return migration.IsIntact && migration.Target.Hints.IsEmpty;
    }

    /// <summary>Sends an offer or ownership transfer to a member, and retries until the member replies.</summary>
    /// <returns>The member's result, or null if the member is unreachable or did not reply in time.</returns>
    private async Task<PeerResult?> SendMigrationRequestAsync(MemberLink link, MigrationRequest message)
    {
        ClusterView view = views.Current;
        string name = link.Member.Name;
        message = message with { Sender = view.Self.Name, IsLeaving = node.IsLeaving };
        if (message.OutageMilliseconds == 0)
        {
            message = message with { PartitionRank = resurrectionGuard.GetOutageReport(name) };
        }

        (ulong clock, ulong notAfter) = (node.Clock.Now, 0);
        long startedAt = node.TimeProvider.GetTimestamp();
        while (link.State is not LinkState.Down && !link.IsClosed && !views.IsDisposed
            && node.TimeProvider.GetElapsedTime(startedAt) < SlotImporter.RetryTimeout)
        {
            notAfter = HybridClock.Add(node.Clock.Now, ReplyTimeout);
            PeerRequest request = message.ToRequest(view.RingChecksum, clock, notAfter);
            try
            {
                PeerResult result = (await link.SendAsync(request, ReplyTimeout, CancellationToken.None)).Results[0];
                link.IsLeaving = result.Status is PeerStatus.NotFound;
                resurrectionGuard.OnOutageReport(name, result.Flags);
                return result;
            }
            catch (PeerException)
            {
                // The member replies to pings, so it may only be busy.
                if (await link.ProbeAsync()) await views.DelayAsync(PollInterval);
            }
        }

        // The request may still arrive. Wait until its deadline has passed, and the target would reject it, before
        // serving the slots again.
        if (!link.HasExited) await views.DelayAsync(HybridClock.Between(node.Clock.Now, notAfter));
        return null;
    }
}
