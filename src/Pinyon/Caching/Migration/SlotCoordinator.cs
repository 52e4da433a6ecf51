using System.Collections.Concurrent;
using Pinyon.Analysis;
using Pinyon.Diagnostics;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Placement;
using Pinyon.Replication;
using Pinyon.Views;
using Pinyon.Views.Slots;

namespace Pinyon.Migration;

/// <summary>
/// Drives <see cref="SlotStateMachine"/>: turns membership changes, link changes, messages and time into its events,
/// and carries out its decisions. This class is thread-safe.
/// </summary>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="scanners">The scanners of all groups. Each enumeration reflects the groups at that time.</param>
/// <param name="invalidateCopies">Invalidates the copies that other nodes have cached in some slots.</param>
/// <param name="replication">The replication streams and the history of outages.</param>
/// <param name="options">The node's options.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class SlotCoordinator(
    ViewPublisher views,
    IEnumerable<SlotScanner> scanners,
    Func<SlotSet, Task> invalidateCopies,
    ReplicationContext replication,
    PinyonNodeOptions options,
    NodeContext node)
    : ISlotCoordinator, IViewObserver, IDisposable
{
    // Every event takes the same steps:
    //
    // 1. Raise passes the event to the state machine, under the lock.
    // 2. PublishSoonAsync decides when to publish: at once, or in the next tick if MigrationPacer says so.
    // 3. PublishAsync copies the machine's decisions, publishes them in a view, and hands them to the PeerSessions,
    //    which send the statuses and entries. StatusScheduler sends the statuses that are not urgent.

    /// <summary>The maximum number of processes outside the member list whose slots this node tracks.</summary>
    public const int MaxUnlistedPeers = 256;

    /// <summary>
    /// A node that fills up again within this time reports itself as full for at least as long. Otherwise, a node at
    /// its budget would send a new status for almost every write and removal.
    /// </summary>
    private const long MinFullMilliseconds = 1_000;

    /// <summary>The run ID in the status of all members that start a cluster together, without joining.</summary>
    private const ulong FoundingRunId = 0;

    /// <summary>How long a member may be down before it is replaced as a replica, and no leave waits for it.</summary>
    private static readonly TimeSpan AbsenceTimeout = TimeSpan.FromSeconds(10);

    /// <summary>How long after the start of a join <see cref="MayShareSlots"/> waits for other members.</summary>
    private static readonly TimeSpan AgreementTimeout = TimeSpan.FromSeconds(5);

    private readonly OrderedLock _lock = new(LockRank.Slots);
    private readonly SemaphoreSlim _publishLock = new(1);
    private readonly ConcurrentDictionary<string, PeerSession> _sessions = new(StringComparer.Ordinal);
    private readonly StatusScheduler _statuses = new(views);
    private readonly SeparationDetector _separation =
        new(options.MinMembers, node.DescribeOption(nameof(options.MinMembers)));

    private volatile SlotStateMachine? _machine;
    private TaskCompletionSource _published = new();
    private volatile bool _hasChanged;
    private bool _hasDeferredStatuses;
    private ulong _sequence = node.Clock.Now;
    private long _checkedAt;
    private long _wasFullAt = long.MinValue;
    private long _staysFullUntil = long.MinValue;
    private long _agreementDeadline = long.MinValue;

    /// <summary>The end of the latest pause of this process that the state machine knows of.</summary>
    private long _resumedAt;

    /// <summary>Is called when a member reports that this node's previous process has crashed.</summary>
    public Action? OnOwnCrashReported { private get; init; }

    /// <summary>Completes when the next tick has published all earlier events.</summary>
    private TaskCompletionSource _nextTick = new();

    /// <summary>Whether requests may be waiting for the next publication, because slots change their owner.</summary>
    private volatile bool _areRequestsWaiting;

    /// <summary>
    /// Whether this node takes part in the cluster. Until then, it neither sends nor accepts a status.
    /// </summary>
    public bool HasStarted => _machine is not null;

    /// <summary>The slots that are migrating and importing now, and the totals since the node started.</summary>
    public MigrationStatistics Statistics => new()
    {
        SlotsMigrating = views.Current.States.Migrating.Count,
        SlotsImporting = views.Current.States.Importing.Count,
        SlotsMigrated = node.Counters.SlotsMigrated.Value,
        Entries = node.Counters.EntriesMigrated.Value,
        Bytes = node.Counters.BytesMigrated.Value,
        EntriesDropped = node.Counters.EntriesDroppedAfterOutage.Value,
    };

    /// <inheritdoc cref="SeparationDetector.Separation"/>
    /// <remarks>Reports read it on I/O threads, which must not wait for the state machine's lock.</remarks>
    public Separation? Separation { get; private set; }

    /// <summary>The latest scan of each running migration.</summary>
    public IEnumerable<SlotScan> MigrationScans =>
        _sessions.Values.Select(session => session.Synchronizer.MigrationScan).OfType<SlotScan>();

    /// <summary>The restarts of members without a graceful leave.</summary>
    public CrashHistory Crashes { get; } = new();

    /// <summary>Returns the current value of <see cref="SlotCapacity.IsFull"/> for this node.</summary>
    public required Func<bool> IsFull { private get; init; }

    internal MigrationPacer Pacer { get; } = new(views, node);

    /// <summary>Whether requests wait for the round that follows a pause of this process.</summary>
    internal bool IsResuming => _machine is { Unconfirmed.IsEmpty: false };

    private ReservationTimer Reservations => field ??= new(options.UpdateFailoverTimeout, this, views);

    private bool IsViewOutdated => _hasChanged || _publishLock.CurrentCount == 0;

    private int FreeSessionCount => views.Current.Links.Length + MaxUnlistedPeers - _sessions.Count;

    /// <summary>Starts serving the assigned slots at once. Call this before the node handles requests.</summary>
    public void StartAsFounder()
    {
        SlotStateMachine machine = CreateMachine(FoundingRunId);
        machine.OnFounding();
        foreach (MemberLink link in views.Current.Links) link.RecordStatus(machine.FindPeer(link.Member.Name)!.Status!);
        _machine = machine;
        Decisions decisions = TakeDecisionsLocked(machine);
        views.Initialize(this, decisions.States);
        CarryOut(decisions, isFounding: true);
    }

    /// <summary>Starts importing, and completes when every member has answered or is down.</summary>
    public async Task JoinAsync(CancellationToken cancellationToken)
    {
        using (_lock.Enter())
        {
            SlotStateMachine machine = _machine ?? CreateMachine(node.RunId);
            machine.ApplyRecordedEvents();
            _agreementDeadline = node.Time.Now + (long)AgreementTimeout.TotalMilliseconds;

            // The pings before the join can already have revealed a conflict of groups (see GroupRegistry).
            if (views.LocalState.IsLeaving) machine.OnLeaving();
            else machine.OnRoundRequested();
            _machine = machine;
            _hasChanged = true;
        }

        await WaitUntilAsync(static machine => !machine.IsInRound, cancellationToken);

        // Record an immediate agreement. Otherwise a later event would make this node unready, unless somebody had
        // asked for its readiness in between.
        using (_lock.Enter())
        {
            if (IsAwaitingMembersLocked() || !views.Current.States.Importing.IsEmpty) return;
        }

        await WaitUntilAsync(static _ => true, cancellationToken); // Publishes the agreed states.
        using (_lock.Enter()) _agreementDeadline = long.MinValue;
    }

    /// <summary>
    /// Returns whether this node has just joined, and another member may still serve the same slots. That happens if a
    /// running member answers too late, because each of the two then takes over the other's slots.
    /// </summary>
    public bool MayShareSlots()
    {
        using (_lock.Enter())
        {
            if (node.Time.Now >= _agreementDeadline) return false;
            return IsViewOutdated || IsAwaitingMembersLocked();
        }
    }

    private bool IsAwaitingMembersLocked()
    {
        return !_machine!.HasAllWrites || _machine.Peers.Any(IsSilent);

        bool IsSilent(PeerState peer) =>
            !peer.IsUp && views.Current.FindLink(peer.Name) is { HasExited: false, IsStarting: false };
    }

    /// <summary>Handles a <see cref="PeerOperation.ExchangeSlotStatus"/> request.</summary>
    public async ValueTask<PeerResult> HandleAsync(PeerRequest request)
    {
        var message = (SlotStatusMessage)request.Items[0].Detail!;
        ClusterView view = views.Current;
        MemberLink? link = view.FindLink(message.Sender.Name);
        bool isFull = link is null && FreeSessionCount <= 0;
        if (!HasStarted || message.Sender.Name == view.Self.Name || isFull) return new PeerResult(PeerStatus.Busy);

        // Wait for the link to reopen, so that the reply already reflects the member's return.
        if (link is not null) link = await views.FollowRestartAsync(link, message.Sender);
        if (link?.State is LinkState.Down)
        {
            await link.ProbeAsync().CompletesWithinAsync(LinkProber.PingTimeout / 2, node.TimeProvider, default);
        }

        // A status that was delayed by an outage lacks the member's takeovers, and so must not end that outage.
        bool isDelayed = PrecedesOutage(message, request.Header.Clock);
        await OnStatusAsync(message, isDelayed);
        PeerSession? session = _sessions.GetValueOrDefault(message.Sender.Name);
        SlotStatusMessage? reply = session?.CreateReply();
        if (isDelayed) session?.Send();
        bool reportsCrash = !request.IsFromPreviousRelease && IsBackFromRecentCrash(message.Sender.Name);
        if (reportsCrash && reply is not null) reply = reply with { HasReceiverCrashed = true };
        return new PeerResult(PeerStatus.Ok) { Detail = reply };
    }

    /// <summary>Runs the periodic work: publishes, sends a status, and detects pauses and absent members.</summary>
    public void Tick()
    {
        long now = node.Time.Now;

        // A starved node of a large cluster pauses often, and a round after each pause would starve it further.
        TimeSpan grace = views.LocalState.Health.GracePeriod;
        views.Pauses.GracePeriod = views.Current.Slots.IsLargeCluster ? grace : TimeSpan.Zero;
        HandlePause();
        if (_machine is not { } machine) return;
        if (FindConflictingMember() != _separation.ConflictingMember) Apply(static _ => { });
        if (views.Current.States is var states && (states.Awaited != MemberSet.Empty || states.IsCutOff))
        {
            using (_lock.Enter())
            {
                Reservations.Tick(machine, _sessions, _separation, now);
                if (_separation.IsDue(now)) Apply(static _ => { });
            }
        }

        AnnounceFullness();
        _statuses.SendWaiting(_sessions, Pacer);
        if (_areRequestsWaiting || Pacer.MayPublishOnTick)
        {
            node.Tasks.Observe(PublishOnTickAsync());
            using (_lock.Enter()) _statuses.SendOldest(_sessions, machine, now);
        }

        if (now - _checkedAt < StatusScheduler.RepeatInterval.TotalMilliseconds) return;
        _checkedAt = now;
        using (_lock.Enter())
        {
            foreach (PeerState peer in machine.Peers.ToArray())
            {
                if (_sessions.TryGetValue(peer.Name, out PeerSession? session)) CheckPeerLocked(peer, session, now);
            }

            _statuses.Wake(); // A link may have opened.

            // Publishing any event announces the new capacity.
            if (EstimateCapacityLocked(machine) != machine.Capacity) Apply(static _ => { });
        }

        if (replication.Outages.Count == 0) return;
        foreach (string name in _sessions.Keys) replication.Outages.CatchUpIf(name, () => HasAllRemovals(name));
    }

    /// <summary>Tells the members if this node has become full, or has space again.</summary>
    public void AnnounceFullness()
    {
        if (_machine is { } machine && machine.Capacity.IsFull != CountsAsFull()) Apply(static _ => { });
    }

    /// <summary>Handles a change of the groups, or of their replica counts on any member.</summary>
    /// <param name="membersWithMoreReplicas">The members whose replica count for some group has risen.</param>
    public void OnGroupsChanged(string[] membersWithMoreReplicas)
    {
        // Every new connection announces its member's groups, which rarely changes anything.
        if (membersWithMoreReplicas.Length == 0 && _machine?.ReplicaCounts == GetReplicaCounts()) return;
        Apply(machine =>
        {
            machine.EmptyMemberCapacity = EstimateEmptyMemberLocked(machine);
            machine.OnReplicaCountsChanged(GetReplicaCounts());
            Array.ForEach(membersWithMoreReplicas, machine.OnResyncNeeded);
        });
    }

    /// <inheritdoc cref="SlotStateMachine.GetMissingCopies"/>
    public SlotSet GetMissingCopies()
    {
        using (_lock.Enter()) return _machine?.GetMissingCopies() ?? SlotSet.Empty;
    }

    /// <summary>Returns the slots of which a member has all entries, apart from the keys in its stream.</summary>
    public SlotSet GetSyncedSlots(string member)
    {
        using (_lock.Enter()) return _machine?.FindPeer(member) is { IsUp: true } peer ? peer.Synced : SlotSet.Empty;
    }

    /// <inheritdoc/>
    public void Recheck(Member member)
    {
        // The tick that would handle the pause may be the reason for it. The caller can hold a key's lock.
        if (views.Pauses.HasUnhandledPause()) node.Tasks.Run(() => ApplyAsync(RaiseOwnEventsLocked));
        _sessions.GetValueOrDefault(member.Name)?.SendForCallers();
    }

    /// <inheritdoc/>
    public async Task PublishAsync()
    {
        await _publishLock.WaitAsync();
        TaskCompletionSource published;
        try
        {
            Decisions decisions;
            using (_lock.Enter())
            {
                if (!(_hasChanged || _hasDeferredStatuses) || views.IsDisposed) return;
                decisions = TakeDecisionsLocked(_machine!);
            }

            // A flush must not start until the running writes to its slots have ended. Publishing waits for them.
            if (decisions.CutOffReason is not null) SetCutOff(decisions.CutOffReason);
            await views.PublishStatesAsync(decisions.States);
            if (decisions.CutOffReason is null) SetCutOff(reason: null);
            CarryOut(decisions, isFounding: false);
            published = Interlocked.Exchange(ref _published, new TaskCompletionSource());
        }
        finally
        {
            _publishLock.Release();
        }

        published.TrySetResult();
    }

    public void Dispose()
    {
        foreach (PeerSession session in _sessions.Values) session.Dispose();
        _published.TrySetResult();
        _nextTick.TrySetResult();
    }

    void IViewObserver.OnViewChanged(ClusterView before, ClusterView after)
    {
        if (before.Slots == after.Slots) return;
        Apply(machine =>
        {
            // A peer that no publication has seen yet has no session, and the new list may lack its address.
            foreach (PeerState peer in machine.Peers)
            {
                if (machine.FindListedMember(peer.Name) is { } listed) GetSessionLocked(listed);
            }

            machine.OnMembersChanged(after.Slots);
        });
        foreach (MemberLink link in before.Links.Except(after.Links).Concat(after.Links.Except(before.Links)))
        {
            _sessions.GetValueOrDefault(link.Member.Name)?.Send();
        }
    }

    void IViewObserver.OnLinkChanged(MemberLink link)
    {
        if (link.State is LinkState.Down) OnPeerDown(link.Member.Name, link.HasExited, link.IsStarting);
        else if (_sessions.GetValueOrDefault(link.Member.Name) is { DownSince: not null } session) session.Send();
    }

    void IViewObserver.OnMemberExited(MemberLink link) => OnPeerDown(link.Member.Name, hasExited: true);

    // The following members are for PeerSession, PeerSynchronizer and GracefulLeave.

    /// <summary>Handles a member's status, from a request or a reply.</summary>
    internal async Task OnStatusAsync(SlotStatusMessage message, bool isDelayed = false)
    {
        if (message.HasReceiverCrashed) OnOwnCrashReported?.Invoke();
        // An I/O thread must not wait for a step, which is slow on a starved machine.
        while (!_lock.TryEnter(TimeSlice.Milliseconds)) await Volatile.Read(ref _nextTick).Task;
        try
        {
            RaiseOwnEventsLocked(_machine!);
            _hasChanged |= RecordStatusLocked(_machine!, message, isDelayed);
            _hasDeferredStatuses = true;
            if (!_hasChanged) return;
        }
        finally
        {
            _lock.Exit();
        }

        await PublishSoonAsync();
    }

    internal Task OnScanCompletedAsync(string name, SyncRequest scan)
    {
        using (_lock.Enter())
        {
            _machine!.RecordCompletedScan(name, scan);
            _hasChanged = true;
        }

        return PublishSoonAsync();
    }

    internal void OnPeerDown(string name, bool hasExited, bool isRestarting = false) => Apply(machine =>
    {
        if (machine.FindPeer(name) is not { } peer || !_sessions.TryGetValue(name, out PeerSession? session)) return;
        _areRequestsWaiting |= !peer.Owned.IsEmpty;
        session.DownSince ??= node.Time.Now;
        bool hasLeft = false;
        if (peer.Status is { } status)
        {
            Pacer.RecordLoss();
            hasLeft = status.IsLeaving && (hasExited || (status.Owned | status.Draining).IsEmpty);
            replication.Outages.Begin(name, status.RunId, isLost: !hasLeft, session.Member.Address);
        }

        bool hasEnded = hasExited || isRestarting || hasLeft;
        if (hasEnded) _separation.OnEnded(name);
        bool isNews = peer.Presence is not Presence.Absent || (hasEnded && peer.IsAwaited);
        if (isNews) machine.OnPeerDown(name, isAbsent: hasExited, hasEnded);
        if (hasExited && !peer.Synced.IsEmpty) machine.OnResyncNeeded(name);
    });

    /// <summary>Handles the reply of a starting process, unless that process's first status has overtaken it.</summary>
    internal void OnPeerNotJoined(string name, Func<bool> isOvertaken)
    {
        using (_lock.Enter())
        {
            if (isOvertaken() || _machine!.FindPeer(name) is not { } peer) return;
            if (peer.Status is not null) OnPeerDown(name, hasExited: false, isRestarting: true);
            else if (!peer.IsDown) OnPeerSilent(name);
        }
    }

    internal void OnPeerSilent(string name)
    {
        using (_lock.Enter())
        {
            _machine!.RecordSilence(name);
            _hasChanged = true;
        }

        node.Tasks.Run(PublishSoonAsync);
    }

    internal Task<SlotStatus?> DeliverStatusAsync(string name, CancellationToken cancellationToken) =>
        _sessions.GetValueOrDefault(name)?.DeliverAsync(cancellationToken) ?? Task.FromResult<SlotStatus?>(null);

    internal ulong GetOutageStart(string member) => replication.Outages.GetOwnStart(member);

    internal Task InvalidateCopiesAsync(SlotSet slots) => invalidateCopies(slots);

    /// <summary>Passes an event to the state machine, and completes when it is published, within one tick.</summary>
    internal Task ApplyAsync(Action<SlotStateMachine> raise)
    {
        Raise(raise);
        _areRequestsWaiting = true;
        return PublishSoonAsync();
    }

    /// <summary>Passes an event to the state machine, and publishes in the background. Locks may be held.</summary>
    internal void Apply(Action<SlotStateMachine> raise)
    {
        if (Raise(raise)) node.Tasks.Run(PublishSoonAsync);
    }

    private bool Raise(Action<SlotStateMachine> raise)
    {
        using (_lock.Enter())
        {
            if (_machine is not { } machine) return false;
            RaiseOwnEventsLocked(machine);
            machine.ApplyRecordedEvents();
            raise(machine);
            _hasChanged = true;
            return true;
        }
    }

    // A name conflict lasts until the view has the members again, because this node must catch up with them.
    private Member? FindConflictingMember()
    {
        if (views.LocalState.Discovery.ConflictingMember is { } current) return current;
        if (_separation.ConflictingMember is not { } former) return null;
        return views.Snapshot != views.Membership.Current || views.IsChanging ? former : null;
    }

    private void SetCutOff(string? reason)
    {
        StartGate gate = views.LocalState.StartGate;
        bool wasCutOff = gate.IsCutOff;
        gate.SetCutOff(reason);
        if (gate.IsCutOff == wasCutOff) return;
        if (reason is null) NodeLog.CutOffEnded(node.Logger);
        else NodeLog.CutOff(node.Logger, reason);
    }

    private bool PrecedesOutage(SlotStatusMessage message, ulong sentAt)
    {
        if (_sessions.GetValueOrDefault(message.Sender.Name) is not { DownSince: { } downSince }) return false;
        bool isSameProcess = views.Current.States.FindPeer(message.Sender.Name)?.RunId == message.Status.RunId;
        var downtime = TimeSpan.FromMilliseconds(node.Time.Now - downSince);
        return isSameProcess && HybridClock.Between(sentAt, node.Clock.Now) > downtime;
    }

    // After a long absence, the entries that a member has lost no longer explain its misses.
    private bool IsBackFromRecentCrash(string member)
    {
        if (!Crashes.FollowsCrash(member)) return false;
        ulong lostAt = replication.Outages.GetLossTime(member);
        return lostAt == 0 || HybridClock.Between(lostAt, node.Clock.Now).TotalSeconds < KeyHistory.MaxTakeoverSeconds;
    }

    // Returns whether the status must be published without delay.
    private bool RecordStatusLocked(SlotStateMachine machine, SlotStatusMessage message, bool isDelayed)
    {
        PeerSession session = GetSessionLocked(message.Sender);
        if (!session.TryAccept(message, out bool isUrgent)) return false;
        string name = session.Member.Name;
        MemberLink? link = views.Current.FindLink(name);
        bool isReachable = link?.State is not LinkState.Down && !isDelayed;
        session.Member = link?.Member ?? message.Sender;
        link?.RecordStatus(message.Status);
        Crashes.Record(name, message.Status.RunId, message.Status.IsLeaving, node.Time.Now);
        if (message.Status.IsLeaving) Pacer.RecordLoss();
        if (isReachable)
        {
            if (session.DownSince is not null) session.ReturnedAt = node.Time.Now;
            session.DownSince = null;
            replication.Outages.End(name, message.Status.RunId, message.OutageStart);
        }

        Member[] introduced = [.. message.Introductions.Take(FreeSessionCount)];
        bool isAwaited = session.TakeWaitingCallers() || (isUrgent && message.Status.Transfer is not null);
        isAwaited |= !machine.Suspended.IsEmpty;
        _areRequestsWaiting |= isAwaited;
        PeerState? known = machine.FindPeer(name);
        isUrgent |= isAwaited || known is not { IsUp: true };
        if (known is { IsUp: false }) machine.RecordBacklog(name, replication.Streams[name].IsBackedUp);
        ProbeReportedMembers(message.Status, known?.Status);
        RefuseIncompleteTransferLocked(machine, name, message.Status);
        machine.RecordStatus(name, message.Status, isReachable, introduced.Select(member => member.Name));
        foreach (Member member in introduced)
        {
            // An unlisted owner that this node considers down is probably back, and no link would reveal that.
            PeerState? owner = machine.FindPeer(member.Name);
            bool mayBeBack = owner is { IsDown: true } && views.Current.FindLink(member.Name) is null;
            if (mayBeBack) GetSessionLocked(member).Send();
            if (owner is not { Presence: Presence.Unknown }) continue;
            GetSessionLocked(member);
            isUrgent = true;
        }

        return isUrgent;
    }

    // The sender of a transfer assumes that this node has stored every entry that it was sent, and then drops its own.
    private void RefuseIncompleteTransferLocked(SlotStateMachine machine, string name, SlotStatus status)
    {
        if (status.Transfer?.Slots.Overlaps(replication.Displacer.Gaps) is not true) return;
        if (machine.TryRefuseTransfer(name, status)) replication.Displacer.ClearGaps(status.Owned);
    }

    // Pings the members that another member has just lost. Otherwise an idle node could not confirm an outage, and
    // would send its next request to an owner that has missed writes.
    private void ProbeReportedMembers(SlotStatus status, SlotStatus? previous)
    {
        foreach (string name in status.Unreachable.Names.Except(previous?.Unreachable.Names ?? []))
        {
            if (views.Current.FindLink(name) is { State: not LinkState.Down } link) link.StartProbe();
        }
    }

    // Passes on the changes of this node itself, which must precede the next event.
    private void RaiseOwnEventsLocked(SlotStateMachine machine)
    {
        if (views.Pauses.HasUnhandledPause() && views.Pauses.ResumedAt > _resumedAt)
        {
            _resumedAt = views.Pauses.ResumedAt;
            machine.ApplyRecordedEvents();
            machine.OnResumed();
            _hasChanged = true;
            _areRequestsWaiting = true;
        }

        // A node that is refused while it joins is leaving too (see GroupRegistry).
        if (!views.LocalState.IsLeaving || machine.IsLeaving) return;
        machine.ApplyRecordedEvents();
        machine.OnLeaving();
        _hasChanged = true;
    }

    private Task PublishSoonAsync()
    {
        Task nextTick = Volatile.Read(ref _nextTick).Task;
        if (!Pacer.MayPublishNow) return nextTick;
        bool isIoThread = SynchronizationContext.Current is IoThread;
        if (!isIoThread || !views.Current.Slots.IsLargeCluster) return PublishAsync();

        // A step of a large cluster would delay the requests on this thread. The tick steps in for a blocked pool.
        Task publication = PublishOnThreadPoolAsync();
        node.Tasks.Observe(publication);
        return Task.WhenAny(publication, nextTick);
    }

    private async Task PublishOnThreadPoolAsync()
    {
        await IoThread.LeaveAsync();
        await PublishAsync();
    }

    private async Task PublishOnTickAsync()
    {
        TaskCompletionSource tick = Interlocked.Exchange(ref _nextTick, new TaskCompletionSource());
        try
        {
            bool isDue = _hasDeferredStatuses && Pacer.AreDeferredStatusesDue;
            if (isDue || IsViewOutdated) await PublishAsync();
        }
        finally
        {
            tick.TrySetResult();
        }
    }

    private void HandlePause()
    {
        if (!views.Pauses.HasUnhandledPause()) return;
        if (HasStarted) Apply(RaiseOwnEventsLocked);
        else views.Pauses.MarkHandled(views.Pauses.ResumedAt);
    }

    // Applies the timeouts of an unreachable member.
    private void CheckPeerLocked(PeerState peer, PeerSession session, long now)
    {
        var downtime = TimeSpan.FromMilliseconds(now - (session.DownSince ?? now));
        MemberLink? link = views.Current.FindLink(peer.Name);
        if (peer.Presence is Presence.Down && downtime >= AbsenceTimeout)
        {
            Apply(machine => machine.OnPeerDown(peer.Name, isAbsent: true));
        }

        if (link is null && downtime.TotalMilliseconds >= ExpirationPolicy.TombstoneLifetime)
        {
            Apply(machine => machine.OnResyncNeeded(peer.Name));
        }
    }

    // Returns whether a member has received all removals that it missed during an outage. That is certain once the
    // member is reachable, no slot is moving, and neither a scan nor a queued key for the member remains.
    private bool HasAllRemovals(string name)
    {
        using (_lock.Enter())
        {
            bool isSynced = _machine!.FindPeer(name) is { IsUp: true, Scan: null };
            if (!isSynced || !_machine.IsSettled) return false;
        }

        // Read the stream without the lock, because the stream calls OnKeysLost under its own lock.
        return replication.Streams.GetValueOrDefault(name) is { IsEmpty: true };
    }

    private SlotStateMachine CreateMachine(ulong runId) =>
        new(views.Current.Self.Name, runId, views.Current.Slots, GetReplicaCounts(), SlotSet.All)
        {
            Updates = options.UpdateFailoverTimeout > TimeSpan.Zero ? new UpdateArbiter(options.MinMembers) : null,
        };

    private (int Min, int Max) GetReplicaCounts()
    {
        ReplicaCounts[] counts = [.. scanners.Select(scanner => scanner.Counts).DefaultIfEmpty(new ReplicaCounts(0))];
        return (counts.Min(each => each.Lowest), counts.Max(each => each.Highest));
    }

    // Returns the capacity for the replicated group that is closest to its limit on unevictable entries.
    private SlotCapacity EstimateCapacityLocked(SlotStateMachine machine)
    {
        string self = views.Current.Self.Name;
        (double usage, int replicaCount) = scanners
            .Select(scanner => (Usage: scanner.UnevictableUsage, ReplicaCount: scanner.Counts.GetCount(self)))
            .Where(group => group is { Usage: > 0, ReplicaCount: > 0 })
            .DefaultIfEmpty()
            .MaxBy(group => group.Usage);
        SlotCapacity capacity = replicaCount == 0
            ? default
            : SlotCapacity.Estimate(replicaCount, usage, (machine.Stored[replicaCount] & machine.Complete).Count);
        capacity = replication.Displacer.Capacity ?? capacity;
        bool isFull = CountsAsFull();
        long now = node.Time.Now;
        if (machine.Capacity.IsFull) _wasFullAt = now;
        else if (isFull && now < _wasFullAt + MinFullMilliseconds) _staysFullUntil = now + MinFullMilliseconds;
        return capacity with { IsFull = isFull };
    }

    // Assumes that an empty member is like this node, but has the highest replica count of any member. That matters in
    // a rolling restart that raises the count.
    private SlotCapacity EstimateEmptyMemberLocked(SlotStateMachine machine)
    {
        SlotScanner? fullest = scanners
            .Where(scanner => scanner is { UnevictableUsage: > 0, Counts.Highest: > 0 })
            .MaxBy(scanner => scanner.UnevictableUsage);
        if (fullest is not { UnevictableUsage: > 0 and var usage }) return default;
        SlotSet stored = machine.Stored[fullest.Counts.GetCount(views.Current.Self.Name)];
        return SlotCapacity.Estimate(fullest.Counts.Highest, usage, (stored & machine.Complete).Count)
            .ForEmptyMember(stored.Count);
    }

    private bool CountsAsFull() => IsFull() || node.Time.Now < Volatile.Read(ref _staysFullUntil);

    private Decisions TakeDecisionsLocked(SlotStateMachine machine)
    {
        machine.ApplyRecordedEvents();
        _separation.Update(machine, FindConflictingMember(), node.Time.Now);
        machine.IsCutOff = _separation.IsCutOff;
        Separation = _separation.Separation;
        _hasChanged = false;
        _hasDeferredStatuses = false;
        _areRequestsWaiting = false;
        Pacer.RecordPublication();
        _sequence++;
        machine.Capacity = EstimateCapacityLocked(machine);
        machine.EmptyMemberCapacity = EstimateEmptyMemberLocked(machine);
        ClusterView view = views.Current;
        foreach (PeerState peer in machine.Peers)
        {
            Member? listed = view.FindLink(peer.Name)?.Member ?? machine.FindListedMember(peer.Name);
            if (listed is not null) GetSessionLocked(listed).Member = listed;
            if (machine.HasSentWrites(peer)) replication.Outages.MarkSent(peer.Name);
        }

        PeerSession[] forgotten = [.. _sessions.Values.Where(session => machine.FindPeer(session.Member.Name) is null)];
        foreach (string name in forgotten.Select(session => session.Member.Name))
        {
            _sessions.TryRemove(name, out _);
            replication.Streams.TryRemove(name, out _);
        }

        Dictionary<PeerState, SlotStatus> statuses = machine.GetStatuses();
        Member[] owners = [.. machine.GetIntroductions(hasSameMembers: false).Select(GetMember)];
        Member[] unlistedOwners = [.. machine.GetIntroductions(hasSameMembers: true).Select(GetMember)];
        return new Decisions(
            machine.GetStates(GetMember) with { IsCutOff = _separation.IsCutOff },
            [.. machine.Peers.Select(peer => (_sessions[peer.Name], peer.Clone(), CreateStatus(peer)))],
            forgotten,
            _resumedAt,
            _separation.Reason);

        Member GetMember(PeerState peer) => _sessions[peer.Name].Member;

        OutgoingStatus CreateStatus(PeerState peer) => new(statuses[peer], _sequence, owners, unlistedOwners);
    }

    private void CarryOut(Decisions decisions, bool isFounding)
    {
        views.Pauses.MarkHandled(decisions.ResumedAt);
        foreach (PeerSession session in decisions.Forgotten) session.Dispose();
        foreach ((PeerSession session, PeerState peer, OutgoingStatus status) in decisions.Peers)
        {
            session.SetStatus(status, peer, isKnown: isFounding);
            session.Synchronizer.Update(peer, canSend: peer.IsUp && views.Current.FindLink(peer.Name) is not null);
        }

        using (_lock.Enter()) _statuses.Wake();
    }

    private PeerSession GetSessionLocked(Member member)
    {
        string name = member.Name;
        if (_sessions.TryGetValue(name, out PeerSession? known)) return known;
        var stream = new ReplicationStream(name, replication.MemoryPlan, node, onKeysLost: () => OnKeysLost(name));
        replication.Streams[name] = stream;
        return _sessions[name] = new PeerSession(member, this, views, node)
        {
            Synchronizer = new PeerSynchronizer(name, stream, scanners, this, node),
        };
    }

    // The lost keys may include removals, so their loss counts as an outage even if the member is reachable.
    private void OnKeysLost(string name) => Apply(machine =>
    {
        if (machine.FindPeer(name)?.Status is { } status) replication.Outages.Begin(name, status.RunId, isLost: false);
        machine.OnResyncNeeded(name);
    });

    /// <summary>Waits until a condition holds for the state machine and for the published view.</summary>
    internal async Task WaitUntilAsync(Func<SlotStateMachine, bool> condition, CancellationToken cancellationToken)
    {
        while (!node.Tasks.Stopping.IsCancellationRequested)
        {
            bool isMet;
            Task nextChange;
            using (_lock.Enter())
            {
                if (condition(_machine!)) _machine!.ApplyRecordedEvents();
                isMet = condition(_machine!);
                nextChange = Volatile.Read(ref _published).Task;
            }

            await (isMet ? PublishAsync() : PublishSoonAsync()).WaitAsync(cancellationToken);
            if (isMet) break;
            await nextChange.WaitAsync(cancellationToken);
        }

        await IoThread.LeaveAsync(); // Do not run the caller's code on an I/O thread.
    }

    /// <summary>A copy of the state machine's outputs, which is carried out without the lock.</summary>
    /// <remarks><c>ResumedAt</c> is the end of the latest pause of this process that these states reflect.</remarks>
    private sealed record Decisions(
        SlotStates States,
        (PeerSession Session, PeerState State, OutgoingStatus Status)[] Peers,
        PeerSession[] Forgotten,
        long ResumedAt,
        string? CutOffReason);
}
