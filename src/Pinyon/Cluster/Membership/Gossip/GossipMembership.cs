using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Pinyon.Diagnostics;
using Pinyon.Membership.Gossip.Messages;

namespace Pinyon.Membership.Gossip;

/// <summary>
/// A membership provider that uses gossip (SWIM with the Lifeguard extensions). A node joins through any live member,
/// and the members detect failures among themselves, without a central service.
/// </summary>
/// <remarks>
/// This class drives the <see cref="GossipNode"/> state machine with a timer and a transport. The peer transport
/// creates the instance, and the peer port must pass incoming gossip messages to it.
/// </remarks>
internal sealed class GossipMembership : IJoinableMembershipProvider, IDiscovery, IAsyncDisposable, IDisposable
{
    /// <summary>How long a starting node waits for another member to reply.</summary>
    private static readonly TimeSpan JoinTimeout = TimeSpan.FromMilliseconds(GossipParameters.JoinTimeout);

    /// <summary>How long a leaving node continues to gossip, so that the announcement of its leave spreads.</summary>
    private static readonly TimeSpan LeaveDelay = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// How far a rumor's incarnation number may be ahead of this node's wall clock, in milliseconds (one day).
    /// Incarnation numbers start from the wall clock, and a member refutes a rumor by announcing a higher number.
    /// Without this limit, a rumor with the largest possible number could never be refuted.
    /// </summary>
    private const ulong MaxIncarnationLead = 86_400_000;

    private const ConfigureAwaitOptions SuppressExceptions =
        ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext;

    private readonly GossipOptions _options;
    private readonly IGossipTransport _transport;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly ForeignNodeLog _foreignNodes;
    private readonly ulong _initialIncarnation;
    private readonly OrderedLock _lock = new(LockRank.Service);
    private readonly GossipNode _node;
    private readonly MutableMembership _members;
    private readonly LogThrottle _dropLogThrottle = new();
    private readonly LogThrottle _failureLogThrottle = new();
    private readonly TaskCompletionSource _joined = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly BackgroundTasks _tasks;
    private readonly ITimer _timer;

    /// <summary>Completes when a seed's host name does not resolve, and no other seed can be reached.</summary>
    private readonly TaskCompletionSource _unresolved = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The seeds to which the latest message could not be delivered.</summary>
    private readonly HashSet<HostPort> _unreachableSeeds = [];

    /// <summary>Whether this node has received its own message, because a seed's host name leads to it.</summary>
    private volatile bool _hasReachedItself;

    private volatile Member? _conflictingMember;

    private long _droppedCount;
    private Exception? _sendFailure;
    private long _failedTickCount;
    private long _publishedChangeCount = -1;
    private long _nextTickAt;
    private bool _isLeaving;
    private long _start;
    private volatile bool _hasStarted;

    /// <summary>Creates the provider and starts gossiping, unless the options defer that.</summary>
    /// <param name="options">This node, with a unique run ID, and the seed addresses.</param>
    /// <param name="transport">Sends gossip messages to other nodes.</param>
    /// <param name="time">The time provider for timers and incarnation numbers.</param>
    /// <param name="logger">The logger for gossip problems.</param>
    /// <param name="foreignNodes">Records contacts with other clusters that have the same name.</param>
    /// <exception cref="ArgumentException">
    /// This node's zone exceeds the length limit of the gossip protocol.
    /// </exception>
    internal GossipMembership(
        GossipOptions options,
        IGossipTransport transport,
        TimeProvider time,
        ILogger logger,
        ForeignNodeLog? foreignNodes = null)
    {
        if (GossipCodec.Validate(options.Self) is { } error)
        {
            throw new ArgumentException($"{options.Self.Name} cannot be a member: {error}.", nameof(options));
        }

        _options = options;
        _transport = transport;
        _time = time;
        _logger = new NonThrowingLogger(logger);
        _tasks = new BackgroundTasks(_logger);
        _foreignNodes = foreignNodes ?? new ForeignNodeLog(logger, time);
        _initialIncarnation = WallMilliseconds;
        _members = new MutableMembership([options.Self]);
        _node = new GossipNode(
            options.Self,
            _initialIncarnation,
            options.Seeds,
            new Random((int)options.Self.RunId),
            now: 0);
        _timer = Ticker.Create(time, "pinyon gossip", Tick);
        if (!options.WaitForJoin) Start();
    }

    /// <inheritdoc/>
    public MembershipSnapshot Current => _members.Current;

    /// <inheritdoc/>
    public Member? ConflictingMember => _conflictingMember;

    /// <inheritdoc/>
    public IEnumerable<HostPort> ContactAddresses => _options.HasTemporarySeeds ? [] : _options.Seeds;

    /// <inheritdoc/>
    public string? Problem
    {
        get
        {
            if (_conflictingMember is { } other) return NameConflictException.DescribeSeparation(other);
            bool isAlone = Current.Members.All(member => member.Name == _options.Self.Name);
            bool expectsOthers = !_options.HasTemporarySeeds && _options.Seeds.Any(IsOtherAddress);
            if (!isAlone || !expectsOthers) return null;
            using (_lock.Enter())
            {
                if (_hasReachedItself && _unreachableSeeds.Count == 0) return null;
            }

            return $"This node is alone, because no member replies at its seeds ({string.Join(", ", _options.Seeds)}). "
                + "Check that the seeds are running and reachable, and that all members have the same secret.";
        }
    }

    /// <inheritdoc/>
    public bool PingsMembers => true;

    /// <summary>This node's gossip counters since it started.</summary>
    internal GossipStatistics Statistics
    {
        get
        {
            using (_lock.Enter()) return _node.Statistics with { Dropped = _droppedCount };
        }
    }

    /// <inheritdoc/>
    public IAsyncEnumerable<MembershipSnapshot> WatchAsync(CancellationToken cancellationToken) =>
        _members.WatchAsync(cancellationToken);

    /// <summary>
    /// Waits up to 5 seconds for another member to reply, or until the seeds' names have failed to resolve. After that,
    /// this node keeps trying to join.
    /// </summary>
    /// <remarks>Call this after the peer port is open and before serving clients.</remarks>
    /// <exception cref="NameConflictException">Another running node has this node's name.</exception>
    public async Task JoinAsync(CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        if (!_hasStarted) Start();
        await Task.WhenAny(_joined.Task, _unresolved.Task).CompletesWithinAsync(JoinTimeout, _time, cancellationToken);

        // Mark the join as finished, so that a later name conflict is logged rather than thrown from this method.
        if (_joined.TrySetResult()) _tasks.Observe(WarnAboutSeedsAsync());
        await _joined.Task;
    }

    // In a cluster whose nodes start one after another, the other seeds refuse the first node's connections.
    private async Task WarnAboutSeedsAsync()
    {
        if (_sendFailure?.GetBaseException() is SocketException { SocketErrorCode: SocketError.ConnectionRefused })
        {
            await Task.Delay(StartupTolerance.Duration - JoinTimeout, _time, _tasks.Stopping);
            if (Current.Members.Length > 1) return;
        }

        string seeds = string.Join(", ", _options.Seeds);
        GossipLog.NoSeedReplied(_logger, seeds, GossipLog.DescribeSeedFailure(_sendFailure));
    }

    /// <summary>
    /// Announces to the other members that this node is leaving, so that they do not report it as failed. Afterwards
    /// this node is assigned no slots, but still forwards requests.
    /// </summary>
    public async Task LeaveAsync()
    {
        CallerContext.LeaveInAsyncMethod();
        using (_lock.Enter())
        {
            if (_isLeaving) return;
            _isLeaving = true;
        }

        Step(static (node, now) => node.Leave(now));
        bool isAnnounced = Current.IndexOf(_options.Self.Name) < 0;
        if (isAnnounced) await Task.Delay(LeaveDelay, _time, _tasks.Stopping).ConfigureAwait(SuppressExceptions);
    }

    /// <summary>
    /// Stops gossiping. Unless <see cref="LeaveAsync"/> was called first, the other members are not notified and will
    /// detect a failure.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        CallerContext.LeaveInAsyncMethod();
        await _timer.DisposeAsync();
        _tasks.Dispose();
    }

    /// <inheritdoc cref="DisposeAsync"/>
    public void Dispose() => BlockingCall.Dispose(this);

    /// <inheritdoc/>
    public void OnDisconnected(Member member) => _tasks.Defer(() => ReportLost(GossipPeer.FromMember(member)));

    /// <summary>
    /// Decodes and processes a gossip message that arrived on the peer port. Invalid messages are counted and logged.
    /// </summary>
    internal void Receive(ReadOnlySpan<byte> bytes)
    {
        GossipError error = GossipCodec.Read(bytes, out GossipMessage? message);
        if (message is not null)
        {
            if (message.From.RunId == _options.Self.RunId) _hasReachedItself = true;
            ulong maxIncarnation = MaxAcceptedIncarnation;
            Rumor[] accepted = [.. message.Rumors.Where(rumor => rumor.Incarnation <= maxIncarnation)];
            if (accepted.Length < message.Rumors.Count) error = GossipError.IncarnationTooHigh;
            Step((node, now) => node.Receive(message with { Rumors = accepted }, now));
        }

        if (error is GossipError.None) return;
        long dropped;
        using (_lock.Enter()) dropped = _dropLogThrottle.TakeIncrease(++_droppedCount, Now);
        if (dropped > 0) GossipLog.MessagesDropped(_logger, dropped, Describe(error));
    }

    private long Now => _hasStarted ? (long)_time.GetElapsedTime(_start).TotalMilliseconds : 0;

    private ulong WallMilliseconds => (ulong)_time.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>
    /// The highest incarnation number that this node accepts in a rumor: the current time in Unix milliseconds plus one
    /// day. The current time is never taken to be earlier than this node's start time plus its uptime, so setting the
    /// wall clock back does not lower the limit.
    /// </summary>
    private ulong MaxAcceptedIncarnation =>
        Math.Max(WallMilliseconds, _initialIncarnation + (ulong)Now) + MaxIncarnationLead;

    private static string Describe(GossipError error) => error switch
    {
        GossipError.UnsupportedVersion => "its sender uses an incompatible protocol version",
        GossipError.IncarnationTooHigh => "its timestamp is more than a day ahead of this node's clock",
        _ => "it was malformed",
    };

    private bool IsOtherAddress(HostPort address) => address != _options.Self.Address;

    // A temporary seed does not come back at its address, and has seeds itself if it has company.
    private void ReportLost(GossipPeer peer)
    {
        if (!_options.HasTemporarySeeds) Step((node, now) => node.OnConnectionLost(peer, now));
    }

    // Returns whether the receiver is a seed, and all seeds are now unreachable.
    private bool RecordDelivery(GossipPeer receiver, bool isDelivered)
    {
        if (!_options.Seeds.Contains(receiver.Address)) return false;
        using (_lock.Enter())
        {
            if (isDelivered) _unreachableSeeds.Remove(receiver.Address);
            else _unreachableSeeds.Add(receiver.Address);
            return _unreachableSeeds.IsSupersetOf(_options.Seeds.Where(IsOtherAddress));
        }
    }

    private void Start()
    {
        _start = _time.GetTimestamp();
        _hasStarted = true;
        _timer.Change(TimeSpan.Zero, Timeout.InfiniteTimeSpan);
    }

    private void Tick()
    {
        try
        {
            Step(static (node, now) => node.Tick(now));
        }
        catch (Exception error)
        {
            // Log the exception instead of rethrowing it, because an unhandled exception in a timer callback terminates
            // the process.
            long failures;
            using (_lock.Enter()) failures = _failureLogThrottle.TakeIncrease(++_failedTickCount, Now);
            if (failures > 0) GossipLog.GossipFailed(_logger, failures, error);
        }

        using (_lock.Enter()) Schedule(isTick: true);
    }

    /// <summary>
    /// Sets the timer for the next tick of the gossip state machine. If <paramref name="isTick"/> is false, a tick is
    /// already scheduled, and this method moves it earlier if necessary but never later.
    /// </summary>
    private void Schedule(bool isTick)
    {
        long wait = _node.NextTickDelay;
        if (!isTick && Now + wait >= _nextTickAt) return;
        _nextTickAt = Now + wait;
        _timer.Change(TimeSpan.FromMilliseconds(wait), Timeout.InfiniteTimeSpan);
    }

    /// <summary>
    /// Runs one step of the gossip state machine under the lock, publishes any membership change, and sends the
    /// resulting messages.
    /// </summary>
    private void Step(Func<GossipNode, long, IReadOnlyList<OutgoingGossip>> step)
    {
        if (_tasks.Stopping.IsCancellationRequested || _joined.Task.IsFaulted) return;
        IReadOnlyList<OutgoingGossip> messages;
        Member? newConflict;
        using (_lock.Enter())
        {
            messages = step(_node, Now);
            RecordForeignNode();
            Member? before = _conflictingMember, conflict = _node.ConflictingMember ?? _node.RefusedMember;
            newConflict = before is null ? conflict : null;
            if (conflict is not null) _conflictingMember = conflict;
            if (_node.ChangeCount != _publishedChangeCount || conflict != before) Publish();
            _conflictingMember = conflict;
            Schedule(isTick: false);
        }

        foreach (OutgoingGossip outgoing in messages) _tasks.Observe(SendAsync(outgoing));
        if (newConflict is not null) ReportConflict(newConflict);
        else if (_node.HasJoined && (_options.HasTemporarySeeds || !_node.AwaitsJoins)) _joined.TrySetResult();
    }

    /// <summary>
    /// Publishes a snapshot of the alive and suspect members, if they have changed. After this node has left, the
    /// snapshot excludes it. While this node has yielded its name, the snapshot has no other member.
    /// </summary>
    private void Publish()
    {
        _publishedChangeCount = _node.ChangeCount;
        Member[] live = _node.ConflictingMember is null
            ? [.. _node.Members.Select(rumor => rumor.Member).Where(member => member.IsLive)]
            : [_options.Self];
        if (live.Length == 0) return;
        var snapshot = new MembershipSnapshot(live);
        if (!snapshot.Members.SequenceEqual(Current.Members)) _members.Set(snapshot);
    }

    private void RecordForeignNode()
    {
        if (_node.TakeForeignNode(out bool isSeed) is not { } foreign) return;
        string description = $"The node at {foreign.Address} belongs to another cluster with the same name.";
        _tasks.Defer(() => _foreignNodes.Record(description, isSeed));
    }

    private async Task SendAsync(OutgoingGossip outgoing)
    {
        byte[] bytes = GossipCodec.Write(outgoing.Message);
        try
        {
            await _transport.SendAsync(outgoing.To, bytes, outgoing.UseNewConnection, _tasks.Stopping);
            RecordDelivery(outgoing.To, isDelivered: true);
        }
        catch (Exception error)
        {
            bool reachesNoSeed = RecordDelivery(outgoing.To, isDelivered: false);

            // Save the error for the warning that is logged if joining fails, and tell the state machine that the
            // receiver is unreachable. Overwrite a saved error only if it is a socket error or a timeout, because other
            // errors, such as a rejected certificate, explain more.
            if (_sendFailure is null or SocketException or OperationCanceledException) _sendFailure = error;
            Step((node, now) => node.OnSendFailed(outgoing.To, now));
            SocketError? code = (error.GetBaseException() as SocketException)?.SocketErrorCode;
            if (code is SocketError.ConnectionRefused or SocketError.ConnectionReset) ReportLost(outgoing.To);
            bool isUnresolved = code is SocketError.HostNotFound or SocketError.NoData or SocketError.TryAgain;
            if (isUnresolved && reachesNoSeed) _unresolved.TrySetResult();
        }
    }

    // Fails the join if the other node has answered under this node's name. A name that is only listed may belong to a
    // killed process.
    private void ReportConflict(Member conflictingMember)
    {
        bool hasYielded = _node.ConflictingMember is not null;
        if (hasYielded && _joined.TrySetException(new NameConflictException(conflictingMember))) return;
        GossipLog.NameConflict(_logger, NameConflictException.DescribeSeparation(conflictingMember));
    }
}
