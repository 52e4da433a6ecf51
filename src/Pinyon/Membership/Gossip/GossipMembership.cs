using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Pinyon.Membership.Gossip.Messages;
using Pinyon.Observation;

namespace Pinyon.Membership.Gossip;

/// <summary>Members that find each other through any live one, and agree among themselves on who is dead.</summary>
/// <remarks>
/// Gives <see cref="GossipNode"/> its clock and its messages. A transport makes it, and the port of members has to hand
/// on what comes for it.
/// </remarks>
internal sealed class GossipMembership : IJoinedMembership, IAsyncDisposable
{
    /// <summary>How long a start waits for other members.</summary>
    private static readonly TimeSpan LongestJoin = TimeSpan.FromMilliseconds(GossipTimes.Join);

    /// <summary>How long a leave is passed on before this node is silent.</summary>
    private static readonly TimeSpan Farewell = TimeSpan.FromMilliseconds(500);

    /// <summary>A day: how far ahead of the time an incarnation is believed, as a version is. A rumor with the highest
    /// one that there is could not be refuted.</summary>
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

    /// <param name="options">This node, with an instance of its own, and where others may be.</param>
    /// <param name="transport">Carries the messages.</param>
    /// <param name="time">The clock.</param>
    /// <param name="logger">Where trouble is logged.</param>
    /// <exception cref="ArgumentException">Others could not read what this node says of itself.</exception>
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

    /// <summary>What the gossip came to so far.</summary>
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

    /// <summary>Waits until another member has answered, at most 5 s; then this node goes on alone and keeps
    /// trying.</summary>
    /// <remarks>Call it when the port of members is open, and before clients are served.</remarks>
    /// <exception cref="NameTakenException">Another node has this node's name.</exception>
    public async Task JoinAsync(CancellationToken cancellationToken = default)
    {
        try
        {
            await _introduced.Task.WaitAsync(LongestJoin, _time, cancellationToken);
        }
        catch (TimeoutException)
        {
            // A conflict that shows from now on is logged; one that came just now is this caller's.
            if (!_introduced.TrySetResult()) await _introduced.Task;
            if (_refusal is { From: var other }) GossipLog.Refused(_logger, $"{other.Address}", _options.Cluster);
            else GossipLog.Alone(_logger, string.Join(", ", _options.Seeds), GossipLog.Describe(_silence));
        }
    }

    /// <summary>Tells the others that this node goes, so that they do not take it for dead. It owns nothing from then
    /// on, and still forwards requests.</summary>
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

    /// <summary>Ends the gossip, without a word to others if <see cref="LeaveAsync"/> was not called.</summary>
    public async ValueTask DisposeAsync()
    {
        await _timer.DisposeAsync();
        await _ended.CancelAsync();
    }

    /// <summary>Takes a message that came by the port of members.</summary>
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

    /// <summary>A node that looks for its cluster here learns from any message that this is another one.</summary>
    private void Refuse(GossipMessage foreign)
    {
        if (foreign.Kind is not GossipKind.Pull) _refusal = foreign;
        else _ = SendAsync(new(foreign.From, new(GossipKind.Rumors) { From = GossipPeer.Of(_options.Self) }));
    }

    private long Now => (long)_time.GetElapsedTime(_start).TotalMilliseconds;

    private ulong WallMilliseconds => (ulong)_time.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>The last incarnation that is believed. A wall clock that is set back changes nothing.</summary>
    private ulong LastCredible => Math.Max(WallMilliseconds, _incarnation + (ulong)Now) + MostAhead;

    private static string Describe(GossipFault fault) => fault switch
    {
        GossipFault.OtherCluster => "its sender belongs to another cluster",
        GossipFault.OtherVersion => "its sender speaks other versions of the protocol",
        GossipFault.TooFarAhead => "it has a time more than a day ahead of this node's clock",
        _ => "it was damaged",
    };

    private void Tick()
    {
        try
        {
            Step(static (node, now) => node.Tick(now));
        }
        catch (Exception fault)
        {
            // Nothing above a timer takes an exception: it would end the process.
            lock (_stepping)
            {
                _failure = fault;
                _failures.Look(++_failed, Now);
            }
        }

        lock (_stepping) Schedule(isTick: true);
    }

    /// <summary>Sets the next tick, or brings it forward.</summary>
    private void Schedule(bool isTick)
    {
        long wait = _node.Wait;
        if (!isTick && Now + wait >= _due) return;
        _due = Now + wait;
        _timer.Change(TimeSpan.FromMilliseconds(wait), Timeout.InfiniteTimeSpan);
    }

    /// <summary>Has the state machine take a step, publishes what changed, and sends what it says.</summary>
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

    /// <summary>Publishes the living. A node that has left is not among them.</summary>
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
            // The receiver is gone, or cannot be reached: what follows from that is not decided here.
            // A node that refuses this one is worth more words than a port at which nothing listens.
            if (_silence is null or SocketException or OperationCanceledException) _silence = fault;
            Step((node, now) => node.Fail(outgoing.To, now));
        }
    }

    private void Stop(Member rival)
    {
        if (_nameTaken.IsCancellationRequested) return;
        var conflict = new NameTakenException(rival);
        _ = _nameTaken.CancelAsync();   // first: JoinAsync ends with what follows, and its caller may look at it
        if (!_introduced.TrySetException(conflict)) GossipLog.NameTaken(_logger, conflict.Message);
    }
}
