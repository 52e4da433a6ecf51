using System.Collections.Immutable;
using Pinyon.Diagnostics;
using Pinyon.Messages;
using Pinyon.Placement;
using Pinyon.ReadLeases;
using Pinyon.Views.Slots;

namespace Pinyon.Views;

/// <summary>
/// Watches the membership provider, and publishes a new <see cref="ClusterView"/> whenever the members or this node's
/// slot states change.
/// </summary>
/// <remarks>
/// A request keeps using the view with which it started, and <see cref="WriteBarrier"/> makes a view change wait for
/// the writes in progress. If the member list omits this node, the node is assigned no slots and sends all requests to
/// other members. If the list has no member that can own slots, the previous view stays in effect.
/// </remarks>
internal sealed class ViewPublisher : ILinkObserver, IAsyncDisposable
{
    // A membership change is applied in these steps. Requests see the old view until step 3, and the new view
    // afterwards.
    //
    // 1. Create links, not yet connected, for new members. Members that stay keep their links.
    // 2. Notify the observers that the view is changing. In each slot that this node stores again, groups drop the
    //    entries that are left over from an earlier role.
    // 3. Publish the view, and end this node's cached copies in the slots that have another owner. A failure before
    //    this step undoes the change, which is retried. After it, the remaining steps run even if an observer fails.
    // 4. Wait at the write barrier for in-flight writes to the slots that this node has lost. Each one either completes
    //    or is answered with `moved`.
    // 5. Notify the observers that the view has changed. Groups detach the in-flight loads of those slots, and
    //    invalidate the copies that other nodes have cached in them.
    // 6. Retire the links of departed members. They are closed once no request that uses the old view can still be
    //    running.
    //
    // A change of slot states, as in a migration, runs steps 2 to 6 with the same slot table. Changes run one at a
    // time.

    private static readonly TimeSpan MergeDelayPerMember = TimeSpan.FromMilliseconds(30);

    private static readonly TimeSpan MaxMergeDelay = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The maximum time for which the connections to a departed member stay open for requests in progress. The request
    /// timeout can be days, and waiting that long would let such connections accumulate.
    /// </summary>
    private static readonly TimeSpan MaxOldViewTimeout = TimeSpan.FromMinutes(1);

    /// <summary>How long shutdown waits for a membership provider that ignores cancellation.</summary>
    private static readonly TimeSpan ShutdownTimeout = TimeSpan.FromSeconds(5);

    private const ConfigureAwaitOptions SuppressExceptions =
        ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext;

    private readonly IMembershipProvider _membership;
    private readonly IPeerTransport _transport;
    private readonly NodeContext _node;
    private readonly ILinkObserver _linkObserver;
    private readonly ReadLeaseCounters _leaseCounters = new();
    private readonly CancellationTokenSource _disposed = new();
    private readonly List<(MemberLink Link, long RetiredAt)> _retiredLinks = [];
    private readonly OrderedLock _retiredLinksLock = new();
    private readonly SemaphoreSlim _changeLock = new(1);
    private readonly RestartTracker _restarts = new();
    private IReadOnlyList<IViewObserver> _observers = [];
    private ClusterView _current;
    private Task _watchTask = Task.CompletedTask;
    private volatile bool _isChanging;

    /// <summary>Creates the publisher and its first view, from the membership provider's current snapshot.</summary>
    /// <param name="options">The node's options, including its name, membership provider and transport.</param>
    /// <param name="node">The shared services of this node.</param>
    /// <param name="localState">The state of this node in its cluster.</param>
    /// <param name="linkObserver">Notified when a member becomes reachable or unreachable.</param>
    /// <exception cref="ArgumentException">
    /// The membership provider has no snapshot, or the snapshot does not include this node.
    /// </exception>
    public ViewPublisher(
        PinyonNodeOptions options, NodeContext node, LocalNodeState localState, ILinkObserver linkObserver)
    {
        _membership = options.Membership;
        _transport = options.Transport;
        _node = node;
        LocalState = localState;
        _linkObserver = linkObserver;
        OldViewTimeout = options.RequestTimeout < MaxOldViewTimeout ? options.RequestTimeout : MaxOldViewTimeout;
        ReadLeases = new ReadLeaseGrantor(node.Clock, node.Time);
        Pauses = new PauseDetector(node.Time, isSystemClock: node.TimeProvider == TimeProvider.System)
        {
            UpdateFailoverTimeout = options.UpdateFailoverTimeout,
        };
        Clients = new ClientNodeRegistry(this, node);
        MembershipSnapshot snapshot = _membership.Current ?? throw new ArgumentException(
            $"{nameof(options.Membership)} has no members: its {nameof(IMembershipProvider.Current)} is null.",
            nameof(options));
        int self = snapshot.IndexOf(options.Name);
        if (self < 0)
        {
            throw new ArgumentException(
                $"The node name '{options.Name}' is not among the members. Add this node to the member list.",
                nameof(options));
        }

        Snapshot = snapshot;
        node.Self = snapshot.Members[self];
        _current = PrepareView(snapshot, node.Self, before: null);
    }

    /// <summary>The latest published cluster view, which new requests use.</summary>
    public ClusterView Current => Volatile.Read(ref _current);

    /// <summary>The state of this node itself.</summary>
    public LocalNodeState LocalState { get; }

    /// <summary>Records when this node has seen a slot get another owner, or the slot's owner go down.</summary>
    public SlotChangeTable OwnerChanges { get; } = new();

    /// <summary>The membership provider that this publisher watches.</summary>
    public IMembershipProvider Membership => _membership;

    /// <summary>The latest snapshot read from the membership provider, including members that own no slots.</summary>
    public MembershipSnapshot Snapshot { get; private set; }

    /// <summary>The latest exception thrown by the membership provider, or null if it has never failed.</summary>
    public Exception? LastMembershipError { get; private set; }

    /// <summary>
    /// The write barrier that every write enters, so that a view change can wait for in-flight writes.
    /// </summary>
    public SlotWriteBarrier WriteBarrier { get; } = new();

    /// <summary>The read leases that this node has granted to other members and to clients.</summary>
    public ReadLeaseGrantor ReadLeases { get; }

    public PauseDetector Pauses { get; }

    /// <summary>The clients that are connected to this node.</summary>
    public ClientNodeRegistry Clients { get; }

    /// <summary>
    /// The number of read leases held by this node that expired unexpectedly while their near-cache entries were in
    /// use.
    /// </summary>
    public long LeasesLost => _leaseCounters.Lost.Value;

    /// <summary>
    /// Whether a view change is in progress. If so, writes that started under the previous view may still be running.
    /// </summary>
    public bool IsChanging => _isChanging;

    /// <summary>The number of links to departed members that have not been closed yet.</summary>
    public int RetiredLinkCount
    {
        get
        {
            using (_retiredLinksLock.Enter()) return _retiredLinks.Count;
        }
    }

    /// <summary>
    /// The links to all current members, plus the links to departed members that are not down and may still be serving
    /// slots.
    /// </summary>
    public IReadOnlyList<MemberLink> CurrentAndDepartingLinks
    {
        get
        {
            using (_retiredLinksLock.Enter())
            {
                return [.. Current.Links, .. RetiredLinks.Where(link => link.State is not LinkState.Down)];
            }
        }
    }

    /// <summary>
    /// How long a request that started under an old view is assumed to keep running: the request timeout, but at most
    /// one minute.
    /// </summary>
    public TimeSpan OldViewTimeout { get; }

    /// <summary>Whether this node is a client that has failed to reach each of its servers.</summary>
    public bool IsDisconnectedClient => _node.IsClient && (LocalState.StartGate.IsOpen
        ? Current.Links.All(static link => link.State is LinkState.Down)
        : LocalState.StartGate.Obstacle is not null);

    /// <summary>Whether the publisher has been disposed, which means that the node is shutting down.</summary>
    public bool IsDisposed => _disposed.IsCancellationRequested;

    private IEnumerable<MemberLink> RetiredLinks => _retiredLinks.Select(static retired => retired.Link);

    /// <summary>
    /// Sets the coordinator and the slot states of the first view. Call it before <see cref="Start"/>.
    /// </summary>
    public void Initialize(ISlotCoordinator coordinator, SlotStates states) =>
        _current = _current.With(states, coordinator);

    /// <summary>Starts watching the membership provider for changes.</summary>
    /// <param name="observers">The observers to notify of every view change, in this order.</param>
    public void Start(IReadOnlyList<IViewObserver> observers)
    {
        _observers = observers;
        _watchTask = WatchAsync();
    }

    void ILinkObserver.OnLinkOpened(MemberLink link, PeerHello hello)
    {
        _linkObserver.OnLinkOpened(link, hello);
        NotifyLinkChanged(link);
    }

    void ILinkObserver.OnLinkDown(MemberLink link, PeerException reason)
    {
        ClusterView view = Current;
        OwnerChanges.Record(view.GetSlotsOwnedBy(link) | view.GetSlotsAssignedTo(link));
        _linkObserver.OnLinkDown(link, reason);
        if (_node.IsClient)
        {
            // Find out whether the client has lost all servers, before its requests have to.
            foreach (MemberLink other in Current.Links.Where(each => each.State is LinkState.Open)) other.StartProbe();
        }

        NotifyLinkChanged(link);
    }

    void ILinkObserver.OnMemberExited(MemberLink link)
    {
        foreach (IViewObserver observer in _observers) observer.OnMemberExited(link);
    }

    private void NotifyLinkChanged(MemberLink link)
    {
        foreach (IViewObserver observer in _observers) observer.OnLinkChanged(link);
    }

    /// <summary>
    /// Opens a temporary connection to a member that is not in the current view. The caller must dispose it.
    /// </summary>
    public IPeer Connect(Member unknownMember) => _transport.Connect(
        LocalState.Connector?.ApplyForward(unknownMember) ?? unknownMember, new TemporaryPeerObserver(LocalState));

    /// <summary>
    /// Waits until a request may be sent to all members. A client that reaches none first looks for new members.
    /// </summary>
    /// <exception cref="CacheException">This node cannot use its cluster.</exception>
    public async ValueTask WaitForMembersAsync(TimeSpan outageTimeout, CancellationToken cancellationToken)
    {
        if (LocalState is { Connector: { IsConnected: false } connector, StartGate.IsOpen: true })
        {
            await connector.RefreshAsync().WaitAsync(cancellationToken);
        }

        if (LocalState.StartGate.IsOpen) return;
        CallKind call = outageTimeout == TimeSpan.Zero ? CallKind.Optional : CallKind.Write;
        await LocalState.StartGate.WaitAsync(call, outageTimeout, cancellationToken);
    }

    public ValueTask DisposeAsync()
    {
        _disposed.Cancel();
        return CloseAsync();
    }

    private async ValueTask CloseAsync()
    {
        await _watchTask.WaitAsync(ShutdownTimeout, _node.TimeProvider).ConfigureAwait(SuppressExceptions);
        if (!_watchTask.IsCompleted) NodeLog.MembershipStopTimedOut(_node.Logger, ShutdownTimeout);
        MemberLink[] links;
        using (_retiredLinksLock.Enter()) links = [.. Current.Links, .. RetiredLinks];
        Array.ForEach(links, link => link.Retire());
        Array.ForEach(links, link => link.Close());
    }

    private async Task WatchAsync()
    {
        while (!_disposed.IsCancellationRequested)
        {
            try
            {
                // Throw if the membership provider returns a null sequence or a null snapshot, so that this is handled
                // like any other failure of the provider.
                await foreach (MembershipSnapshot? snapshot in _membership.WatchAsync(_disposed.Token)
                    ?? throw CreateNullResultException())
                {
                    // Check for disposal here, because the membership provider may ignore the cancellation token.
                    if (_disposed.IsCancellationRequested) return;
                    if (snapshot is null) throw CreateNullResultException();
                    ClusterView before = Current;
                    await RefreshAsync();
                    if (Current.Slots != before.Slots) await DelayAsync(GetMergeDelay(Current));
                }

                return; // The sequence has completed, so the membership will not change again.
            }
            catch (OperationCanceledException) when (_disposed.IsCancellationRequested)
            {
                return;
            }
            catch (Exception exception)
            {
                // The membership provider failed. Keep the current view, and watch the provider again after a delay.
                _node.Counters.MembershipErrors.Add(1);
                LastMembershipError = exception;
                NodeLog.MembershipFailed(_node.Logger, exception);
                await DelayAsync(RetryDelay);
            }
        }
    }

    // Returns how long further changes of the member list are collected, so that a burst of them moves each slot only a
    // few times. In a small cluster, a change is too cheap to be worth a delay.
    private TimeSpan GetMergeDelay(ClusterView view)
    {
        if (!view.Slots.IsLargeCluster) return TimeSpan.Zero;
        TimeSpan delay = (view.Members.Length * MergeDelayPerMember) + LocalState.Health.GracePeriod;
        return delay < MaxMergeDelay ? delay : MaxMergeDelay;
    }

    private static InvalidOperationException CreateNullResultException() =>
        new($"The membership provider returned null from {nameof(IMembershipProvider.WatchAsync)}.");

    /// <summary>
    /// Reads the membership provider's current snapshot, and publishes a new view if the members have changed.
    /// </summary>
    public async Task RefreshAsync()
    {
        using ChangeScope change = await BeginChangeAsync();
        await RefreshLockedAsync();
    }

    /// <summary>
    /// Replaces a link if its member has restarted at the same address, even if the membership provider still lists
    /// the previous process. The new process refuses the connections of that link.
    /// </summary>
    /// <param name="link">The current link to a member.</param>
    /// <param name="sender">The process with that member's name from which a message has arrived.</param>
    /// <returns>The current link to the member, or null if the member is no longer listed.</returns>
    public async ValueTask<MemberLink?> FollowRestartAsync(MemberLink link, Member sender)
    {
        // A delayed message can also come from a process that has ended, so ask whether the sender is still running.
        if (!RestartTracker.IsOtherProcess(link.Member, sender) || !await AnswersPingAsync(sender)) return link;

        using ChangeScope change = await BeginChangeAsync();
        if (!IsDisposed && Current.FindLink(sender.Name) == link)
        {
            _restarts.Add(Snapshot, sender);
            await RefreshLockedAsync();
        }

        return Current.FindLink(sender.Name);
    }

    private async Task<bool> AnswersPingAsync(Member member)
    {
        using IPeer peer = Connect(member);
        try
        {
            TimeSpan timeout = LinkProber.PingTimeout + LocalState.Health.GracePeriod;
            await peer.SendAsync(PeerRequest.CreatePing(_node.Clock.Now), timeout, CancellationToken.None);
            return true;
        }
        catch (PeerException)
        {
            return false;
        }
    }

    private async Task RefreshLockedAsync()
    {
        ClusterView before = Current;

        // Read the snapshot only after acquiring the change lock. A snapshot read earlier could be older than the one
        // that the previous change applied.
        MembershipSnapshot previous = Snapshot;
        Snapshot = _membership.Current ?? Snapshot;
        MembershipSnapshot snapshot = _restarts.Apply(Snapshot);
        PingSuspects(Snapshot.Members.Where(member => member.State is MemberState.Suspect).Except(previous.Members));
        if (snapshot.SlotOwners is not { } owners) return;
        if (owners.Members.SequenceEqual(before.Members)) return;

        int self = snapshot.IndexOf(before.Self.Name);
        Member localMember = self < 0 ? before.Self : snapshot.Members[self];
        await PublishAsync(before, PrepareView(snapshot, localMember, before));
    }

    // Pings the members that the membership provider has begun to suspect, so that this node marks them as down
    // even if it sends them no requests.
    private void PingSuspects(IEnumerable<Member> suspects)
    {
        foreach (Member suspect in suspects)
        {
            if (Current.FindLink(suspect.Name) is { State: not LinkState.Down } link) link.StartProbe();
        }
    }

    /// <summary>Publishes a view with new slot states and the same members, unless the states are unchanged.</summary>
    public async Task PublishStatesAsync(SlotStates states)
    {
        using ChangeScope change = await BeginChangeAsync();
        ClusterView before = Current;
        if (states == before.States || IsDisposed) return;
        ClusterView after = before.With(states, before.Coordinator);
        foreach (IViewObserver observer in _observers) observer.OnViewChanging(before, after);
        await PublishAsync(before, after);
    }

    private async Task<ChangeScope> BeginChangeAsync()
    {
        await _changeLock.WaitAsync();
        _isChanging = true;
        return new ChangeScope(this);
    }

    /// <summary>
    /// Builds the next view from a membership snapshot, and notifies the observers that the view is about to change.
    /// </summary>
    private ClusterView PrepareView(MembershipSnapshot snapshot, Member self, ClusterView? before)
    {
        // If the member list has no member that can own slots, make this node the only owner.
        MembershipSnapshot owners = snapshot.SlotOwners
            ?? new MembershipSnapshot([new Member(self.Name, $"{self.Address}") { RunId = self.RunId }]);
        List<MemberLink> createdLinks = [];
        try
        {
            var slots = SlotTable.Of(owners);
            ImmutableArray<MemberLink?> links = [.. owners.Members.Select(
                member => member.Name == self.Name ? null : GetOrCreateLink(member, before, createdLinks))];
            int selfIndex = owners.IndexOf(self.Name);
            SlotStates states = before?.States
                ?? new SlotStates(Served: SlotSet.Empty, Importing: slots.SlotsAtRank(selfIndex, rank: 0))
                {
                    IsJoining = true,
                };
            var after = new ClusterView(self, slots, links, states)
            {
                Coordinator = before?.Coordinator,
                Pauses = links.Any(link => link is not null) ? Pauses : null,
            };
            foreach (IViewObserver observer in _observers) observer.OnViewChanging(before!, after);
            return after;
        }
        catch
        {
            // Close the links that were created for this view, because the view will not be published. The next attempt
            // creates new links.
            createdLinks.ForEach(link => link.Close());
            throw;
        }
    }

    private MemberLink GetOrCreateLink(Member member, ClusterView? before, List<MemberLink> createdLinks)
    {
        MemberLink? known = before?.FindLink(member.Name);
        if (known?.Matches(member) == true) return known;
        GrantedReadLease granted = ReadLeases.Add(member.Name);
        var link = new MemberLink(member, _transport, granted, _leaseCounters, _node, LocalState, this);
        createdLinks.Add(link);
        if (known is not null) link.InheritState(known);
        return link;
    }

    private async ValueTask PublishAsync(ClusterView before, ClusterView after)
    {
        MemberLink[] departed = before.Slots == after.Slots ? [] : [.. before.Links.Except(after.Links)];
        SlotSet movedSlots = after.GetSlotsMovedSince(before);
        // Add the departed members to the retired links before publishing the view that omits them. Clears and tag
        // removals go to both sets of links, so they never miss a departed member that still serves slots.
        using (_retiredLinksLock.Enter()) _retiredLinks.AddRange(departed.Select(link => (link, _node.Time.Now)));

        // SlotWriteBarrier requires a full fence between publishing the view and counting the writes in progress.
        Interlocked.Exchange(ref _current, after);
        OwnerChanges.Record(movedSlots);
        SlotSet lostSlots = before.ServedSlots - after.ServedSlots;
        foreach (IViewObserver observer in lostSlots.IsEmpty ? [] : _observers) observer.DrainWrites();
        await WriteBarrier.DrainAsync(lostSlots);
        foreach (IViewObserver observer in _observers)
        {
            try
            {
                observer.OnViewChanged(before, after);
            }
            catch (Exception exception)
            {
                NodeLog.ViewChangeFailed(_node.Logger, exception);
            }
        }

        foreach (MemberLink link in departed) link.Retire();
    }

    /// <summary>
    /// Closes the links to departed members. A link stays open for the request timeout, because earlier requests may
    /// still use it. It also stays open while its member serves slots, so that clears and tag removals reach the
    /// member.
    /// </summary>
    public void Tick()
    {
        (MemberLink Link, long RetiredAt)[] due;
        using (_retiredLinksLock.Enter())
        {
            if (_retiredLinks.Count == 0) return;
            long retiredBefore = _node.Time.Now - (long)OldViewTimeout.TotalMilliseconds;
            due = [.. _retiredLinks.Where(each => each.RetiredAt <= retiredBefore && !IsServingLocked(each.Link))];
            _retiredLinks.RemoveAll(due.Contains);
        }

        foreach ((MemberLink link, _) in due) link.Close();
    }

    private bool IsServingLocked(MemberLink retired)
    {
        string name = retired.Member.Name;
        bool isNewest = Current.FindLink(name) is null
            && RetiredLinks.Last(link => link.Member.Name == name) == retired;
        return isNewest && Current.States.FindPeer(name) is { Served.IsEmpty: false };
    }

    /// <summary>Waits for the given time. Completes early, without throwing, when the node shuts down.</summary>
    public async Task DelayAsync(TimeSpan time) =>
        await Task.Delay(time, _node.TimeProvider, _disposed.Token).ConfigureAwait(SuppressExceptions);

    /// <summary>Holds the lock that serializes view changes. Disposing it lets the next change start.</summary>
    private readonly struct ChangeScope(ViewPublisher views) : IDisposable
    {
        public void Dispose()
        {
            views._isChanging = false;
            views._changeLock.Release();
        }
    }
}

/// <summary>
/// Observes a temporary connection to a member that is not in this node's view. The connection exchanges group
/// definitions, but has no <see cref="MemberLink"/> whose state could be updated.
/// </summary>
internal sealed class TemporaryPeerObserver(LocalNodeState localState) : IPeerObserver
{
    public PeerHello Hello => PeerHello.Unknown;

    public IGroupExchange? Groups => localState.Groups;

    public TimeSpan GracePeriod => localState.Health.GracePeriod;

    /// <summary>The hello message of the process that has answered.</summary>
    public PeerHello RemoteHello { get; private set; } = PeerHello.Unknown;

    public void OnConnected(PeerHello hello) => RemoteHello = hello;

    public void OnReply(PeerReply reply)
    {
    }

    public void OnFailure(PeerException exception, PeerRequest? request)
    {
    }
}
