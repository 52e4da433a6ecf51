using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Pinyon.Membership.Gossip.Messages;
using Pinyon.Observation;

namespace Pinyon.Membership.Gossip;

/// <summary>
/// A membership provider that uses gossip (SWIM with the Lifeguard extensions). A node joins through any live member,
/// and the members detect failures among themselves, without a central service.
/// </summary>
/// <remarks>
/// This class drives the <see cref="GossipNode"/> state machine with a timer and a transport. The peer transport
/// creates the instance, and the peer port must pass incoming gossip messages to it.
/// </remarks>
internal sealed class GossipMembership : IJoinedMembership, IAsyncDisposable
{
    /// <summary>How long a starting node waits for another member to reply.</summary>
    private static readonly TimeSpan LongestJoin = TimeSpan.FromMilliseconds(GossipTimes.Join);

    /// <summary>How long a leaving node continues to gossip, so that the announcement of its leave spreads.</summary>
    private static readonly TimeSpan Farewell = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// How far an incarnation number may be ahead of this node's wall clock, in milliseconds (one day, as for entry
    /// versions). Without a limit, a rumor with the maximum incarnation could never be refuted.
    /// </summary>
    private const ulong MostAhead = 86_400_000;

    private const ConfigureAwaitOptions Quietly =
        ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext;

    private readonly GossipOptions _options;
    private readonly IGossipTransport _transport;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly long _start;
    private readonly ulong _incarnation;
    private readonly Lock _stepping = new();
    private readonly GossipNode _node;
    private readonly MutableMembership _members;
    private readonly MinuteLog _drops;
    private readonly MinuteLog _failures;
    private readonly TaskCompletionSource _introduced = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _nameTaken = new();
    private readonly CancellationTokenSource _ended = new();
    private readonly ITimer _timer;
    private volatile GossipMessage? _refusal;
    private GossipFault _fault;
    private long _dropped;
    private Exception? _failure;
    private Exception? _silence;
    private long _failed;
    private long _changes = -1;
    private long _due;
    private bool _isLeaving;

    /// <summary>Creates the provider and starts gossiping.</summary>
    /// <param name="options">This node, with a unique run ID, and the seed addresses.</param>
    /// <param name="transport">Sends gossip messages to other nodes.</param>
    /// <param name="time">The time provider for timers and incarnation numbers.</param>
    /// <param name="logger">The logger for gossip problems.</param>
    /// <exception cref="ArgumentException">
    /// This node's zone or client endpoints exceed the limits of the gossip protocol.
    /// </exception>
    internal GossipMembership(GossipOptions options, IGossipTransport transport, TimeProvider time, ILogger logger)
    {
        if (GossipCodec.FaultOf(options.Self) is { } fault)
        {
            throw new ArgumentException($"{options.Self.Name} cannot be a member: {fault}.", nameof(options));
        }

        _options = options;
        _transport = transport;
        _time = time;
        _logger = new QuietLogger(logger);
        _start = time.GetTimestamp();
        _incarnation = WallMilliseconds;
        _drops = new MinuteLog(count => GossipLog.Dropped(_logger, count, Describe(_fault)));
        _members = new MutableMembership([options.Self]);
        _node = new GossipNode(
            options.Self,
            _incarnation,
            options.Seeds,
            new Random((int)options.Self.Instance),
            now: 0);
        _failures = new MinuteLog(count => GossipLog.Failed(_logger, count, _failure!));
        _timer = time.CreateTimer(
            static gossip => ((GossipMembership)gossip!).Tick(),
            this,
            Timeout.InfiniteTimeSpan,
            Timeout.InfiniteTimeSpan);
        _timer.Change(TimeSpan.Zero, Timeout.InfiniteTimeSpan);
    }

    /// <inheritdoc/>
    public MembershipSnapshot Current => _members.Current;

    /// <inheritdoc/>
    public CancellationToken NameTaken => _nameTaken.Token;

    /// <summary>This node's gossip counters since it started.</summary>
    internal GossipStatistics Statistics
    {
        get
        {
            lock (_stepping) return _node.Statistics with { Dropped = _dropped };
        }
    }

    /// <inheritdoc/>
    public IAsyncEnumerable<MembershipSnapshot> WatchAsync(CancellationToken cancellationToken) =>
        _members.WatchAsync(cancellationToken);

    /// <summary>
    /// Waits up to 5 seconds for another member to reply. After that, this node continues alone and keeps trying to
    /// join.
    /// </summary>
    /// <remarks>Call this after the peer port is open and before serving clients.</remarks>
    /// <exception cref="NameTakenException">Another running node has this node's name.</exception>
    public async Task JoinAsync(CancellationToken cancellationToken = default)
    {
        try
        {
            await _introduced.Task.WaitAsync(LongestJoin, _time, cancellationToken);
        }
        catch (TimeoutException)
        {
            // End the join, so that later name conflicts are logged instead of thrown. If a conflict was detected just
            // now, the await throws it to this caller.
            if (!_introduced.TrySetResult()) await _introduced.Task;
            if (_refusal is { From: var other }) GossipLog.Refused(_logger, $"{other.Address}", _options.Cluster);
            else GossipLog.Alone(_logger, string.Join(", ", _options.Seeds), GossipLog.Describe(_silence));
        }
    }

    /// <summary>
    /// Announces to the other members that this node is leaving, so that they do not report it as failed. Afterwards
    /// this node is assigned no slots, but still forwards requests.
    /// </summary>
    public async Task LeaveAsync()
    {
        lock (_stepping)
        {
            if (_isLeaving) return;
            _isLeaving = true;
        }

        Step(static (node, now) => node.Leave(now));
        bool isHeard = Current.IndexOf(_options.Self.Name) < 0;
        if (isHeard) await Task.Delay(Farewell, _time, _ended.Token).ConfigureAwait(Quietly);
    }

    /// <summary>
    /// Stops gossiping. Unless <see cref="LeaveAsync"/> was called first, the other members are not notified and will
    /// detect a failure.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        await _timer.DisposeAsync();
        await _ended.CancelAsync();
    }

    /// <summary>
    /// Decodes and processes a gossip message that arrived on the peer port. Invalid messages are counted and logged.
    /// </summary>
    internal void Receive(ReadOnlySpan<byte> bytes)
    {
        GossipFault fault = GossipCodec.Read(bytes, _options.Cluster, out GossipMessage? message);
        if (fault is GossipFault.OtherCluster)
        {
            Refuse(message!);
        }
        else if (message is not null)
        {
            ulong last = LastCredible;
            Rumor[] credible = [.. message.Rumors.Where(rumor => rumor.Incarnation <= last)];
            if (credible.Length < message.Rumors.Count) fault = GossipFault.TooFarAhead;
            Step((node, now) => node.Receive(message with { Rumors = credible }, now));
        }

        if (fault is GossipFault.None) return;
        lock (_stepping)
        {
            _fault = fault;
            _drops.Look(++_dropped, Now);
        }
    }

    /// <summary>
    /// Handles a message from a node of another cluster. A join attempt gets an empty reply, from which the sender
    /// learns that the cluster names differ. Any other message is recorded as such a reply to this node's own join
    /// attempt.
    /// </summary>
    private void Refuse(GossipMessage foreign)
    {
        if (foreign.Kind is not GossipKind.Pull)
        {
            _refusal = foreign;
            return;
        }

        var reply = new GossipMessage(GossipKind.Rumors) { From = GossipPeer.Of(_options.Self) };
        _ = SendAsync(new Outgoing(foreign.From, reply));
    }

    private long Now => (long)_time.GetElapsedTime(_start).TotalMilliseconds;

    private ulong WallMilliseconds => (ulong)_time.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>
    /// The highest incarnation number that this node accepts in a rumor. It is one day ahead of the wall clock, or of
    /// the start time plus the uptime if that is later, so that setting the wall clock back has no effect.
    /// </summary>
    private ulong LastCredible => Math.Max(WallMilliseconds, _incarnation + (ulong)Now) + MostAhead;

    private static string Describe(GossipFault fault) => fault switch
    {
        GossipFault.OtherCluster => "its sender belongs to another cluster",
        GossipFault.OtherVersion => "its sender uses an incompatible protocol version",
        GossipFault.TooFarAhead => "its timestamp is more than a day ahead of this node's clock",
        _ => "it was malformed",
    };

    private void Tick()
    {
        try
        {
            Step(static (node, now) => node.Tick(now));
        }
        catch (Exception fault)
        {
            // Log the exception instead of rethrowing it, because an unhandled exception in a timer callback terminates
            // the process.
            lock (_stepping)
            {
                _failure = fault;
                _failures.Look(++_failed, Now);
            }
        }

        lock (_stepping) Schedule(isTick: true);
    }

    /// <summary>
    /// Sets the timer for the next tick. Unless a tick has just run, the timer is only moved to an earlier time.
    /// </summary>
    private void Schedule(bool isTick)
    {
        long wait = _node.Wait;
        if (!isTick && Now + wait >= _due) return;
        _due = Now + wait;
        _timer.Change(TimeSpan.FromMilliseconds(wait), Timeout.InfiniteTimeSpan);
    }

    /// <summary>
    /// Runs one step of the gossip state machine under the lock, publishes any membership change, and sends the
    /// resulting messages.
    /// </summary>
    private void Step(Func<GossipNode, long, IReadOnlyList<Outgoing>> step)
    {
        if (_ended.IsCancellationRequested) return;
        IReadOnlyList<Outgoing> messages;
        lock (_stepping)
        {
            messages = step(_node, Now);
            if (_node.Changes != _changes) Publish();
            Schedule(isTick: false);
        }

        foreach (Outgoing outgoing in messages) _ = SendAsync(outgoing);
        if (_node.Rival is { } rival) Stop(rival);
        else if (_node.HasJoined) _introduced.TrySetResult();
    }

    /// <summary>
    /// Publishes a snapshot of the alive and suspect members, if they have changed. After this node has left, the
    /// snapshot excludes it.
    /// </summary>
    private void Publish()
    {
        _changes = _node.Changes;
        Member[] living = [.. _node.Members.Select(rumor => rumor.Member).Where(member => member.IsLiving)];
        if (living.Length == 0) return;
        var snapshot = new MembershipSnapshot(living);
        if (!snapshot.Members.SequenceEqual(Current.Members)) _members.Set(snapshot);
    }

    private async Task SendAsync(Outgoing outgoing)
    {
        byte[] bytes = GossipCodec.Write(outgoing.Message, _options.Cluster);
        try
        {
            await _transport.SendAsync(outgoing.To, bytes, outgoing.Afresh, _ended.Token);
        }
        catch (Exception fault)
        {
            // The receiver is unreachable, and the state machine decides what follows from that. Save the most
            // informative error for the join warning: a rejection by a node explains more than a socket error or a
            // timeout.
            if (_silence is null or SocketException or OperationCanceledException) _silence = fault;
            Step((node, now) => node.Fail(outgoing.To, now));
        }
    }

    private void Stop(Member rival)
    {
        if (_nameTaken.IsCancellationRequested) return;
        var conflict = new NameTakenException(rival);
        // Cancel the token before failing the join, because the caller of JoinAsync may check the token.
        _ = _nameTaken.CancelAsync();
        if (!_introduced.TrySetException(conflict)) GossipLog.NameTaken(_logger, conflict.Message);
    }
}
