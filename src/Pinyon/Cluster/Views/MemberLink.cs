using Pinyon.Diagnostics;
using Pinyon.Messages;
using Pinyon.ReadLeases;

namespace Pinyon.Views;

/// <summary>Holds this node's connections to one other member and all state about that member.</summary>
/// <remarks>
/// A link owns the peer connection, the read leases in both directions and the member's reachability. It is
/// closed when the member leaves the cluster. A member that restarts with a new run ID gets a new link.
/// </remarks>
internal sealed class MemberLink : IReadLeaseHolderLink, IPeerObserver
{
    // Each node decides for itself that a member is down, in these cases:
    //
    // * A connection attempt is refused or times out. A broken connection counts only if reconnecting fails too.
    // * The member sends nothing for half a second while a request waits, and then does not answer a ping within a
    //   second (see KeepAliveMonitor).
    // * The member has restarted and has not joined the cluster yet.
    // * Another node reports the member as down, and a ping fails.
    // * One of the two nodes cannot decode the other's slot status.
    //
    // A request that times out or is rejected as busy does not mark a member as down. A new member gets four more
    // seconds to answer until it has sent its first slot status, and a node that is short of processor time waits
    // longer for all members (see LocalHealth). LinkProber pings a member that is down at least once a second, until it
    // replies.

    /// <summary>
    /// The maximum number of attempts of a ping or another idempotent request whose failure is inconclusive, as when
    /// its connection breaks. If every attempt of a ping fails, the member is marked as down.
    /// </summary>
    private const int MaxAttempts = 3;

    /// <summary>How long <see cref="IsCutOff"/> stays true after a failed ping.</summary>
    private static readonly TimeSpan CutOffLifetime = TimeSpan.FromSeconds(5);

    /// <summary>The extra time for a member's answers until its first status. New processes are slow.</summary>
    private static readonly TimeSpan FirstContactGracePeriod = TimeSpan.FromSeconds(4);

    private readonly IPeer _peer;
    private readonly NodeContext _node;
    private readonly LocalNodeState _localState;
    private readonly ILinkObserver _observer;
    private readonly LinkProber _prober;
    private PeerException? _lastFailure;
    private long _cutOffUntil;
    private long _downSince;
    private long _statusAt;
    private int _state;
    private PeerHello _hello = PeerHello.Unknown;
    private ulong _lastRingChecksum;
    private ulong _implausibleClock;
    private bool _isExitReported;
    private volatile bool _isClosed;
    private volatile bool _hasUndecodableStatus;
    private volatile SlotStatus? _status;

    /// <summary>Creates the link to a member.</summary>
    /// <param name="member">The other member.</param>
    /// <param name="transport">Creates the connections to the member, which are closed with the link.</param>
    /// <param name="granted">The read lease that this node grants to the member.</param>
    /// <param name="leaseCounters">The counters shared by all read leases that this node holds.</param>
    /// <param name="node">The shared services of this node.</param>
    /// <param name="localState">The state of this node in its cluster.</param>
    /// <param name="observer">Notified when the member becomes reachable or unreachable.</param>
    public MemberLink(
        Member member,
        IPeerTransport transport,
        GrantedReadLease granted,
        ReadLeaseCounters leaseCounters,
        NodeContext node,
        LocalNodeState localState,
        ILinkObserver observer)
    {
        _node = node;
        _localState = localState;
        _observer = observer;
        Member = member;
        GrantedReadLease = granted;
        HeldReadLeases = new HeldReadLeaseTracker(leaseCounters)
        {
            IsEndExpected = () => IsLeaving || localState.IsLeaving,
        };
        _prober = new LinkProber(this, node.TimeProvider);
        granted.Link = this;
        try
        {
            _peer = transport.Connect(member, this);
        }
        catch
        {
            // Mark the link as closed, because ReadLeaseGrantor removes a member's lease record only after that.
            _isClosed = true;
            throw;
        }
    }

    public Member Member { get; }

    /// <summary>
    /// The read lease that this node grants to the member, which allows the member to serve this node's entries from
    /// its near cache.
    /// </summary>
    public GrantedReadLease GrantedReadLease { get; }

    /// <summary>
    /// The read lease that the member grants to this node, which allows this node to serve the member's entries from
    /// its near cache.
    /// </summary>
    public HeldReadLeaseTracker HeldReadLeases { get; }

    /// <summary>The run ID in the member's latest slot status, or 0 if the member has sent none.</summary>
    public ulong RunId => _status?.RunId ?? 0;

    /// <summary>
    /// Whether the member is leaving gracefully. A leaving member accepts no more slots, and its disconnection is not
    /// reported as a failure.
    /// </summary>
    public bool IsLeaving => _status is { IsLeaving: true };

    /// <summary>Whether the member is leaving, and owns no more slots.</summary>
    public bool HasHandedOverSlots => _status is { IsLeaving: true, Owned.IsEmpty: true };

    /// <summary>
    /// Whether the member can own slots now: it is not down, is not leaving, and is still in the cluster.
    /// </summary>
    public bool CanAcceptSlots => State is not LinkState.Down && !IsLeaving && !IsClosed;

    /// <summary>
    /// The member's clock in its latest reply if that is too far ahead for this node's clock to follow, or else 0.
    /// </summary>
    public ulong ImplausibleClock => Volatile.Read(ref _implausibleClock);

    /// <inheritdoc cref="IPeer.TimeUntilUnresponsive"/>
    public TimeSpan? TimeUntilUnresponsive => _peer.TimeUntilUnresponsive;

    /// <inheritdoc cref="LinkProber.LatestPing"/>
    public Task LatestPing => _prober.LatestPing;

    public LinkState State => (LinkState)Volatile.Read(ref _state);

    /// <inheritdoc/>
    public TimeSpan GracePeriod =>
        _localState.Health.GracePeriod
        + (_status is null && !_node.IsClient ? FirstContactGracePeriod : TimeSpan.Zero);

    /// <summary>Whether the member is down because its address refuses connections.</summary>
    public bool RefusesConnections =>
        State is LinkState.Down && Volatile.Read(ref _lastFailure) is { IsConnectionRefused: true };

    /// <summary>The latest failure that has marked the member as down, or null.</summary>
    public PeerException? LastFailure => Volatile.Read(ref _lastFailure);

    /// <summary>
    /// Whether the member's process has exited: its address refuses connections, and its own connections to this node
    /// have closed, so none of its requests can still arrive.
    /// </summary>
    public bool HasExited => RefusesConnections && !_localState.InboundConnections.HasAny(Member.Name);

    /// <summary>
    /// Whether the member has exited, or has just gone down in the way of an exiting process. The sockets of a process
    /// close one by one, so its port can reset and refuse connections a moment before <see cref="HasExited"/> is true.
    /// </summary>
    public bool MayHaveExited => HasExited
        || (State is LinkState.Down
            && LastFailure is { IsConnectionRefused: true } or { IsBrokenConnection: true }
            && Downtime < LinkProber.PingTimeout + _localState.Health.GracePeriod);

    /// <summary>A sentence that says why the member and this node cannot understand each other, or null.</summary>
    public string? Incompatibility => Volatile.Read(ref _lastFailure) is { } failure && State is LinkState.Down
        && (failure.IsUndecodable || failure.InnerException is ForeignNodeException { IsIncompatible: true })
            ? $"{failure.Message}."
            : null;

    /// <summary>Whether this client has recently failed to reach the member although other members reach it.</summary>
    public bool IsCutOff => State is LinkState.Down && _node.Time.Now < Volatile.Read(ref _cutOffUntil);

    /// <summary>The time since the member was last marked as down.</summary>
    public TimeSpan Downtime => TimeSpan.FromMilliseconds(_node.Time.Now - Volatile.Read(ref _downSince));

    /// <summary>Whether the member is down only because it has not started or joined yet.</summary>
    public bool IsStarting => State is LinkState.Down
        && (Volatile.Read(ref _lastFailure) is { IsStarting: true } || (RefusesConnections && _status is null));

    /// <summary>
    /// Whether the link has been retired or closed, typically because the member left the cluster. Calls already in
    /// flight may still succeed.
    /// </summary>
    public bool IsClosed => _isClosed;

    /// <summary>
    /// Returns true if <paramref name="member"/> has the same name, address and run ID as this link's member, so that
    /// the link can be reused in the next view.
    /// </summary>
    public bool Matches(Member member) =>
        Member.Name == member.Name && Member.Address == member.Address && Member.RunId == member.RunId
        && Member.ForwardedAddress == member.ForwardedAddress;

    /// <summary>Returns whether a failure shows only that a member has not made its first start yet.</summary>
    public bool HasNotStarted(PeerException failure) => _status is null && !_node.IsClient
        && failure is { IsStarting: true } or { IsConnectionRefused: true, InnerException: not ForeignNodeException };

    /// <inheritdoc cref="IPeer.Understands"/>
    public bool Understands(int version) => _peer.Understands(version);

    /// <summary>
    /// Returns the ring checksum (the hash of the member list) from the member's latest reply, and resets it. Returns 0
    /// if no reply has arrived since the previous call.
    /// </summary>
    public ulong TakeRingChecksum() => Interlocked.Exchange(ref _lastRingChecksum, 0);

    /// <summary>Pings the member, updates <see cref="State"/>, and returns true if the member is reachable.</summary>
    public Task<bool> ProbeAsync() => _prober.ProbeAsync();

    /// <summary>Pings a member that a fallback node may have reached, and updates <see cref="IsCutOff"/>.</summary>
    public async Task ProbeAfterRefusalAsync()
    {
        // A ping can share the failure of a ping or connection attempt from before the member's return.
        var earlierAttemptsEnd = Deadline.After(LinkProber.PingTimeout, _node.TimeProvider);
        for (int attempt = 0; attempt < MaxAttempts; attempt++)
        {
            if (await ProbeAsync() || !_node.IsClient) return;
            if (IsCutOff || earlierAttemptsEnd.Remaining == TimeSpan.Zero) break;
        }

        Volatile.Write(ref _cutOffUntil, _node.Time.Now + (long)CutOffLifetime.TotalMilliseconds);
    }

    /// <summary>Starts <see cref="ProbeAsync"/> in the background.</summary>
    public void StartProbe() => _node.Tasks.Observe(ProbeAsync());

    /// <summary>Finds out whether the member has exited, after its last connection to this node has closed.</summary>
    public void OnInboundClosed()
    {
        if (RefusesConnections) CheckExit();
        else if (!_isClosed && !IsLeaving && !_localState.IsLeaving) StartProbe();
    }

    /// <summary>Sends a ping beside the running one. Any reply opens the link.</summary>
    public void SendExtraPing() => _node.Tasks.Observe(
        TrySendAsync(PeerRequest.CreatePing(_node.Clock.Now), LinkProber.PingTimeout + _localState.Health.GracePeriod));

    /// <summary>Asks the member to start pinging other members. Does not throw.</summary>
    public Task RequestProbesAsync(IEnumerable<MemberLink> others)
    {
        PeerRequest request = PeerRequest.CreatePing(_node.Clock.Now) with
        {
            Operation = PeerOperation.ProbeMembers,
            Items = [.. others.Select(static link => new PeerItem(new CacheKey(link.Member.Name)))],
        };
        return TrySendAsync(request, LinkProber.PingTimeout);
    }

    /// <inheritdoc cref="IPeer.TryEchoAsync"/>
    public async Task<bool> TryEchoAsync() => CanAcceptSlots && await _peer.TryEchoAsync();

    /// <summary>
    /// Sends a request to the member and waits for the reply. Fails immediately while the member is marked as down.
    /// </summary>
    /// <inheritdoc cref="IPeer.SendAsync"/>
    public ValueTask<PeerReply> SendAsync(
        PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        LockOrder.AssertNoneHeld();
        if (State is LinkState.Down)
        {
            // A member that recovers contacts the other members, but not the clients.
            if (request.Header.IsRedirected && _node.IsClient) StartProbe();
            return ValueTask.FromException<PeerReply>(CreateDownException());
        }

        _node.Counters.PeerCalls.Add(1);
        return _node.Meter.IsMeasuringPeerCalls
            ? SendInstrumentedAsync(request, timeout, cancellationToken)
            : _peer.SendAsync(request, timeout, cancellationToken);
    }

    /// <summary>
    /// Sends an idempotent request that concerns all entries of the member, such as a clear or a scan. If the
    /// connection breaks, a ping decides whether the member is down or the request is resent.
    /// </summary>
    /// <returns>The reply, or null if the member is down, or has left the cluster and cannot be reached.</returns>
    /// <exception cref="PeerException">The request failed or timed out, but the member is not down.</exception>
    public async ValueTask<PeerReply?> SendUnlessDownAsync(
        PeerRequest request, Deadline deadline, CancellationToken cancellationToken)
    {
        for (int attempt = 1; State is not LinkState.Down; attempt++)
        {
            try
            {
                return await SendAsync(request, deadline.Remaining, cancellationToken);
            }
            catch (PeerException exception) when (exception.Failure is PeerFailure.Unreachable)
            {
                if (State is not LinkState.Down) await ProbeAsync().WaitAsync(cancellationToken);
                if (State is LinkState.Down || IsClosed) return null;
                if (attempt == MaxAttempts || deadline.Remaining == default) throw;
            }
        }

        return null;
    }

    // The holder behind a closed link may be an earlier process with the name of a member that has confirmed.
    public bool MayMiss(RemovalAnnouncement announcement) => IsClosed
        ? GrantedReadLease.IsActive(_node.Time.Now)
        : !announcement.Includes(StableHash.OfName(Member.Name));

    PeerHello IPeerObserver.Hello => _localState.Hello;

    // A client's watermarks may include removals that have failed, or be merged for lack of memory.
    IEnumerable<GroupWatermarks> IPeerObserver.Watermarks =>
        _node.IsClient ? [] : _localState.Groups?.Watermarks ?? [];

    IPeerHandler? IPeerObserver.ClientHandler => _localState.Connector?.Handler;

    IGroupExchange? IPeerObserver.Groups => _localState.Groups;

    void IPeerObserver.OnWatermarksReceived(GroupWatermarks watermarks) => _localState.Groups?.Raise(watermarks);

    void IPeerObserver.OnConnected(PeerHello hello)
    {
        _node.Clock.Observe(hello.Clock);
        if (Interlocked.Exchange(ref _hello, hello).RunId != hello.RunId) _hasUndecodableStatus = false;
    }

    void IPeerObserver.OnDisconnected()
    {
        _localState.Connector?.OnDisconnected(this);
        _localState.Discovery.OnDisconnected(Member);
    }

    void IPeerObserver.OnReply(PeerReply reply)
    {
        _node.Clock.Observe(reply.Clock);
        ulong implausibleClock = _node.Clock.IsPlausible(reply.Clock) ? 0 : reply.Clock;
        if (ImplausibleClock != implausibleClock) Volatile.Write(ref _implausibleClock, implausibleClock);
        if (Volatile.Read(ref _lastRingChecksum) != reply.RingChecksum)
        {
            Volatile.Write(ref _lastRingChecksum, reply.RingChecksum);
        }

        if (!reply.HasJoined) OnNotJoinedReply(reply);
        else if (State is not LinkState.Open && !_hasUndecodableStatus) MarkOpen();
    }

    void IPeerObserver.OnFailure(PeerException exception, PeerRequest? request)
    {
        bool isExpected = IsLeaving || _localState.IsLeaving || HasNotStarted(exception);
        if (!isExpected && request?.IsPing() is not true) _node.Counters.PeerErrors.Add(1);
        if (IsInconclusive(exception)) StartProbe();
        else if (exception.Failure is PeerFailure.Unreachable) MarkDown(exception);
    }

    /// <summary>
    /// Pings the member, and marks it as down if the ping fails. A ping is a read lease renewal request that asks for
    /// no lease.
    /// </summary>
    /// <returns>
    /// True if the member replied, even with an error. False if it is unreachable or has not joined the cluster yet.
    /// </returns>
    public async Task<bool> PingAsync(TimeSpan timeout)
    {
        LockOrder.AssertNoneHeld();
        TimeProvider time = _node.TimeProvider;
        long startedAt = time.GetTimestamp();
        SlotStatus? initialStatus = _status;
        for (int attempts = 0; ;)
        {
            var ping = PeerRequest.CreatePing(_node.Clock.Now);
            long sentAt = time.GetTimestamp();
            bool wasRunning = false;
            bool wasDown = State is LinkState.Down;
            SlotStatus? status = _status;
            TimeSpan wait = timeout + _localState.Health.GracePeriod;
            using ITimer halfway = time.CreateTimer(_ => OnHalfway(), null, wait / 2, Timeout.InfiniteTimeSpan);
            try
            {
                PeerReply reply = await _peer.SendAsync(ping, wait, CancellationToken.None);

                // The member may have joined and sent its status since it replied.
                if (_hasUndecodableStatus) return false;
                if (reply.HasJoined || _status?.RunId != status?.RunId) return true;
                MarkDown(CreateNotJoinedException());
                return false;
            }
            catch (PeerException exception)
            {
                // Treat the member as reachable unless the ping could not be delivered or timed out. A timeout counts
                // as a failure here, because a member answers pings immediately.
                if (exception.Failure is not (PeerFailure.Unreachable or PeerFailure.TimedOut)) return true;

                // The member has replied to a later request.
                if (wasDown && State is LinkState.Open && exception.Failure is PeerFailure.TimedOut) return true;

                // Retry the ping if either timer was late by half of the timeout. In that case this process was paused,
                // and the member may have replied in time.
                bool wasPaused = !wasRunning || time.GetElapsedTime(sentAt) > wait + timeout / 2;
                bool hasTimedOut = exception.Failure is PeerFailure.TimedOut;
                if ((hasTimedOut ? wasPaused : IsInconclusive(exception)) && ++attempts < MaxAttempts) continue;

                // Keep trying during a grace period, and until the connection's keep-alive decides about its silence.
                // A new member that has sent a status meanwhile is running, and may be slow because it is starting.
                bool isStarting = _status != initialStatus && (initialStatus is null || State is LinkState.New);
                TimeSpan grace = GracePeriod + (isStarting ? FirstContactGracePeriod : TimeSpan.Zero);
                bool hasGraceLeft = State is not LinkState.Down && time.GetElapsedTime(startedAt) < grace;
                if (hasTimedOut && (hasGraceLeft || _peer.IsSilenceInconclusive)) continue;

                // Mark the member as down, unless it has left the cluster and only its connection broke. Such a member
                // may still be running, and may pass a write that it has applied to the new owner. Marking it as down
                // would let the caller retry that write, so that it is applied twice.
                if (!exception.IsBrokenConnection || !_isClosed) MarkDown(exception);
                return false;
            }

            void OnHalfway()
            {
                wasRunning = time.GetElapsedTime(sentAt) < wait;
                _peer.TestNewConnection();
            }
        }
    }

    /// <summary>
    /// Sends a best-effort request even if the member is marked as down, because its peer connection may have reopened.
    /// </summary>
    /// <returns>True if the member replied, even if it has not joined the cluster yet.</returns>
    public async Task<bool> TrySendAsync(PeerRequest request, TimeSpan timeout)
    {
        LockOrder.AssertNoneHeld();
        try
        {
            await _peer.SendAsync(request, timeout, CancellationToken.None);
            return true;
        }
        catch (Exception exception) when (exception is PeerException or ObjectDisposedException)
        {
            return false;
        }
    }

    /// <summary>
    /// Pings the member with a <see cref="SlotStatusMessage.CreateTest"/>, which shows whether the two nodes can read
    /// each other's status before either depends on it.
    /// </summary>
    /// <returns>True if the member has read the status, even if it has not joined the cluster yet.</returns>
    public async Task<bool> TestStatusAsync(TimeSpan timeout)
    {
        PeerRequest request = PeerRequest.CreatePing(_node.Clock.Now) with
        {
            Operation = PeerOperation.ExchangeSlotStatus,
            Items = [new PeerItem { Detail = SlotStatusMessage.CreateTest(Member) }],
        };
        try
        {
            await _peer.SendAsync(request, timeout, CancellationToken.None);
            return true;
        }
        catch (Exception exception) when (exception is PeerException or ObjectDisposedException)
        {
            OnStatusFailed(exception);
            return false;
        }
    }

    /// <summary>
    /// Marks the member as down until its process ends if a slot status was undecodable. Although that process answers
    /// pings, this node can agree with it on no slot's owner.
    /// </summary>
    public void OnStatusFailed(Exception exception)
    {
        if (exception is not PeerException { IsUndecodable: true }) return;
        _hasUndecodableStatus = true;
        string message = $"{Member.Name} ({Member.ConnectAddress}) encodes the slot status differently, although it "
            + $"speaks {Volatile.Read(ref _hello).Versions} and this node {PeerHello.Unknown.Versions}";
        MarkDown(new PeerException(PeerFailure.Unreachable, message) { IsUndecodable = true });
    }

    /// <summary>Records the member's latest slot status.</summary>
    public void RecordStatus(SlotStatus status)
    {
        Volatile.Write(ref _statusAt, _node.Time.Now);
        _status = status;
    }

    /// <summary>
    /// Copies the reachability from the link to the member's previous process, after the member has
    /// restarted. If that process was down, the member stays marked as down until the new process has joined, so that
    /// no request waits for it.
    /// </summary>
    /// <param name="previous">The link to the member's previous process.</param>
    public void InheritState(MemberLink previous)
    {
        _lastFailure = previous.Incompatibility is null ? previous._lastFailure : CreateNotJoinedException();
        Volatile.Write(ref _state, (int)previous.State);
        if (State is not LinkState.Down) return;
        StartProbe();
        _node.Tasks.Observe(_prober.ProbeUntilRecoveredAsync());
    }

    /// <summary>
    /// Stops new work on the link because the member has left or restarted, and grants it no more read leases. The
    /// connections stay open until <see cref="Close"/>.
    /// </summary>
    public void Retire()
    {
        GrantedReadLease.Retire();
        _isClosed = true;
    }

    /// <summary>Closes the connections to the member, which aborts the calls that are still in flight.</summary>
    public void Close()
    {
        _isClosed = true;
        _peer.Dispose();
    }

    // Sends a request with metrics and tracing. The activity is started here rather than in the non-async caller,
    // because an async method restores Activity.Current for its caller when it returns.
    private async ValueTask<PeerReply> SendInstrumentedAsync(
        PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        using RequestMeasurement? measurement =
            _node.Meter.StartPeerCall(request.Operation, Member.Name, request.Header.IsSharedFrame);
        if (measurement?.TraceParent is { } trace)
        {
            request = request with { Header = request.Header with { TraceParent = trace } };
        }

        try
        {
            PeerReply reply = await _peer.SendAsync(request, timeout, cancellationToken);
            if (measurement is not null) measurement.Result = RequestMeasurement.Answered;
            return reply;
        }
        catch (PeerException exception)
        {
            measurement?.Fail(SnakeCase<PeerFailure>.Of(exception.Failure), exception.Message);
            throw;
        }
    }

    // Returns whether only another ping can tell if a member that a call did not reach is down.
    private bool IsInconclusive(PeerException exception) =>
        exception.IsBrokenConnection || (exception.IsUnresponsive && HasJustAppeared());

    // A member that has just sent a status over its own connection is running. The first attempt to connect to it may
    // have begun before an outage ended.
    private bool HasJustAppeared()
    {
        var statusAge = TimeSpan.FromMilliseconds(_node.Time.Now - Volatile.Read(ref _statusAt));
        return State is LinkState.New && _status is not null && statusAge < LinkProber.PingTimeout;
    }

    private void MarkOpen()
    {
        Volatile.Write(ref _cutOffUntil, 0);
        Volatile.Write(ref _isExitReported, false);
        if (Interlocked.Exchange(ref _state, (int)LinkState.Open) != (int)LinkState.Open && !_isClosed)
        {
            _observer.OnLinkOpened(this, Volatile.Read(ref _hello));
        }
    }

    // Handles a reply from a process that has not joined the cluster yet. If the member was reachable before, it has
    // restarted and lost its data, so mark it as down. Do not mark a new member as down: it redirects requests to the
    // previous owners, which still serve its slots. A client may not have learned those owners yet, so it
    // turns to the fallback nodes instead of following the redirect.
    private void OnNotJoinedReply(PeerReply reply)
    {
        bool needsFallback =
            _node.IsClient && reply.Results is [{ Status: PeerStatus.Moved or PeerStatus.TryAgain }, ..];
        if (State is LinkState.Open || needsFallback) MarkDown(CreateNotJoinedException());
    }

    private PeerException CreateNotJoinedException() => new(
        PeerFailure.Unreachable,
        $"{Member.Name} ({Member.ConnectAddress}) is starting and has not joined the cluster yet")
    {
        IsStarting = true,
    };

    private void MarkDown(PeerException reason)
    {
        if (reason.IsConnectionRefused) _hasUndecodableStatus = false;
        if (State is not LinkState.Down) Volatile.Write(ref _downSince, _node.Time.Now);
        Volatile.Write(ref _lastFailure, reason);
        if (Interlocked.Exchange(ref _state, (int)LinkState.Down) != (int)LinkState.Down && !_isClosed)
        {
            _observer.OnLinkDown(this, reason);
            _node.Tasks.Observe(_prober.ProbeUntilRecoveredAsync());
        }

        // A new process that has started and exited again has another exit.
        if (reason.IsStarting) Volatile.Write(ref _isExitReported, false);
        if (reason.IsConnectionRefused) CheckExit();
    }

    // Reports an exit once. A connection that the member's host has forgotten closes only when it is written to.
    private void CheckExit()
    {
        if (_isClosed) return;
        if (!HasExited) _localState.InboundConnections.Test(Member.Name);
        else if (!Interlocked.Exchange(ref _isExitReported, true)) _observer.OnMemberExited(this);
    }

    private PeerException CreateDownException()
    {
        PeerException exception = Volatile.Read(ref _lastFailure)!;
        return new PeerException(PeerFailure.Unreachable, exception.Message, exception.InnerException)
        {
            WasNeverSent = true,
        };
    }
}
