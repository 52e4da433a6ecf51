using Pinyon.Cluster.Leases;
using Pinyon.Cluster.Slots;
using Pinyon.Observation;
using Pinyon.Peers;
using Pinyon.Peers.Details;
using Pinyon.Routing;
using Pinyon.Versions;

namespace Pinyon.Cluster;

/// <summary>All that this node has to do with one other member; it is closed when the member goes.</summary>
/// <remarks>
/// It owns the connections (lane and bulk), the leases between the two, the queue of loaded entries that the member
/// keeps too, and what is known of its reachability. A member that returns as another instance gets another link.
/// </remarks>
internal sealed class MemberLink : ILeaseHolder, IPeerObserver
{
    /// <summary>A member whose connections break so often, one after the other, is down.</summary>
    private const int MostBreaks = 3;

    private readonly IPeer _peer;
    private readonly NodeContext _node;
    private readonly ILinkObserver _observer;
    private readonly LinkPing _ping;
    private PeerException? _fault;
    private ulong _lastInstead;
    private int _state;
    private PeerHello _hello = PeerHello.Unknown;
    private ulong _ring;
    private volatile bool _isClosed;

    /// <param name="member">The other member.</param>
    /// <param name="transport">How it is reached. The connections are closed with the link.</param>
    /// <param name="granted">The lease that it gets from this node.</param>
    /// <param name="counts">What all leases that this node holds share.</param>
    /// <param name="node">This node.</param>
    /// <param name="observer">Called when the link opens or goes down.</param>
    public MemberLink(
        Member member,
        IPeerTransport transport,
        GrantedLease granted,
        LeaseCounts counts,
        NodeContext node,
        ILinkObserver observer)
    {
        _node = node;
        _observer = observer;
        Member = member;
        Granted = granted;
        Held = new HeldLeases(counts);
        Replicas = new ReplicaQueue(this);
        Missed = new ReplicaBacklog(this, node.TimeProvider);
        _ping = new LinkPing(this, node.TimeProvider);
        granted.Link = this;
        try
        {
            _peer = transport.Connect(member, this);
        }
        catch
        {
            _isClosed = true;   // so that the lease is forgotten
            throw;
        }
    }

    public Member Member { get; }

    /// <summary>The lease under which the member keeps copies of this node's entries.</summary>
    public GrantedLease Granted { get; }

    /// <summary>The lease under which this node keeps copies of the member's entries.</summary>
    public HeldLeases Held { get; }

    /// <summary>Loaded entries that the member keeps as a replica, waiting to be sent.</summary>
    public ReplicaQueue Replicas { get; }

    /// <summary>What the member should keep as a replica and has not taken yet.</summary>
    public ReplicaBacklog Missed { get; }

    /// <summary>Which instance has asked for its slots last; 0 = none has.</summary>
    public ulong Instance { get; set; }

    /// <summary>The <see cref="SlotTake.Unheld"/> that this node has sent the member last.</summary>
    public SlotSet? ToldUnheld { get; set; }

    /// <summary>How often a new instance has asked for the slots of one that did not leave.</summary>
    public int Restarts { get; set; }

    /// <summary>Whether the member is leaving: it takes no slots any more, and its end is no failure.</summary>
    public bool IsLeaving { get; set; }

    /// <summary>Whether the member has joined, and has yet to ask for its slots: it has not lost any.</summary>
    public bool IsJoining { get; set; }

    /// <summary>Whether the member can take slots over now.</summary>
    public bool CanTake => State is not LinkState.Down && !IsLeaving && !IsClosed;

    public LinkState State => (LinkState)Volatile.Read(ref _state);

    /// <summary>Whether the link, or one that it succeeds, has been open at any time.</summary>
    public bool HasAnswered { get; private set; }

    /// <summary>Whether nothing listens at the member's address: its process is gone.</summary>
    public bool IsGone => State is LinkState.Down && Volatile.Read(ref _fault) is { IsGone: true };

    /// <summary>The highest version that this node has written in place of the member, which may not have it yet (R6).
    /// </summary>
    public ulong LastInstead => Volatile.Read(ref _lastInstead);

    /// <summary>Whether the member is gone. Calls that began before may still end well.</summary>
    public bool IsClosed => _isClosed;

    /// <summary>Whether this link serves a member as another snapshot describes it: the same instance, same
    /// place.</summary>
    public bool Serves(Member member) =>
        Member.Name == member.Name && Member.Address == member.Address && Member.Instance == member.Instance;

    /// <summary>The ring in the member's last reply; 0 if there was none since the last call of this.</summary>
    public ulong TakeRing() => Interlocked.Exchange(ref _ring, 0);

    /// <summary>Asks the member whether it answers at all, which the state shows from then on.</summary>
    public Task<bool> AnswersAsync() => _ping.AskAsync();

    /// <summary>Asks the member and waits for its answer; while it is down, fails at once (R6).</summary>
    /// <inheritdoc cref="IPeer.AskAsync"/>
    public ValueTask<PeerReply> AskAsync(
        PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (State is LinkState.Down) return ValueTask.FromException<PeerReply>(StillDown());
        _node.Counters.PeerCalls.Add(1);
        return _node.Meter.WatchesCalls
            ? AskWatchedAsync(request, timeout, cancellationToken)
            : _peer.AskAsync(request, timeout, cancellationToken);
    }

    PeerHello IPeerObserver.Hello => _node.Hello;

    IEnumerable<PeerFloors> IPeerObserver.Floors => _node.Floors.All;

    void IPeerObserver.Cleared(PeerFloors floors) => _node.Floors.Raise(floors);

    void IPeerObserver.Opened(PeerHello hello)
    {
        _node.Clock.Observe(hello.Clock);
        Volatile.Write(ref _hello, hello);
    }

    void IPeerObserver.Replied(PeerReply reply)
    {
        _node.Clock.Observe(reply.Clock);
        if (Volatile.Read(ref _ring) != reply.Ring) Volatile.Write(ref _ring, reply.Ring);
        if (!reply.HasJoined) NoteRestart();
        else if (State is not LinkState.Open) NoteOpen();
    }

    void IPeerObserver.Failed(PeerException fault)
    {
        CountFailed(1);
        if (IsBroken(fault)) _ = AnswersAsync();
        else if (fault.Failure is PeerFailure.Unreachable) NoteDown(fault);
    }

    /// <summary>Sends the least that a member answers.</summary>
    /// <returns>Whether it answered; a refusal is an answer, and that of a member that has not joined yet is none.
    /// </returns>
    public async Task<bool> PingAsync(TimeSpan timeout)
    {
        for (int breaks = 1; ; breaks++)
        {
            var header = new PeerHeader(Ring: 0, _node.Clock.Now, Final: false, NotAfter: 0);
            var ping = new PeerRequest(PeerOperation.Renew, PinyonNodeOptions.DefaultGroup, header, []);
            long sent = _node.TimeProvider.GetTimestamp();
            try
            {
                PeerReply reply = await _peer.AskAsync(ping, timeout, CancellationToken.None);
                if (!reply.HasJoined) NoteDown(NotJoined());
                return reply.HasJoined;
            }
            catch (PeerException fault)
            {
                // Nothing delays the answer to a ping, so its time limit says something about the member.
                CountFailed(-1);   // it is no request
                if (fault.Failure is not (PeerFailure.Unreachable or PeerFailure.TimedOut)) return true;

                // A timeout that comes much too late shows that this process was paused: the answer may be unread.
                bool wasPaused = fault.Failure is PeerFailure.TimedOut
                    && _node.TimeProvider.GetElapsedTime(sent) > timeout + timeout / 2;
                if ((IsBroken(fault) || wasPaused) && breaks < MostBreaks) continue;

                // One that is off the list may run on, and hand over a write that must not be made again (R5).
                if (!IsBroken(fault) || !_isClosed) NoteDown(fault);
                return false;
            }
        }
    }

    /// <summary>Sends a request although the member is down: its lane may be open again already.</summary>
    public async Task TrySendAsync(PeerRequest request, TimeSpan timeout)
    {
        try
        {
            await _peer.AskAsync(request, timeout, CancellationToken.None);
        }
        catch (Exception fault) when (fault is PeerException or ObjectDisposedException)
        {
            // It is still down.
        }
    }

    /// <summary>Asks one that is no member any more whether it still holds slots.</summary>
    /// <returns>False too if it cannot be reached.</returns>
    public async Task<bool> HasSlotsAsync(TimeSpan timeout)
    {
        PeerRequest request = new SlotTake(SlotSet.All).ToRequest(ring: 0, _node.Clock.Now);
        try
        {
            PeerReply reply = await _peer.AskAsync(request, timeout, CancellationToken.None);
            return !SlotSet.FromBytes(reply.Results[0].Value.Span).IsEmpty;
        }
        catch (PeerException)
        {
            return false;
        }
    }

    /// <summary>The member has started anew: if its last process was lost, no request waits for this one before it has
    /// joined.</summary>
    /// <param name="former">The link to its last process.</param>
    public void Succeed(MemberLink former)
    {
        IsJoining = former.IsJoining || former.IsLeaving
            || (Member.Instance != 0 && Member.Instance == former.Instance);
        HasAnswered = former.HasAnswered;
        _fault = former._fault;
        Volatile.Write(ref _state, (int)former.State);
        if (State is not LinkState.Down) return;
        _ = AnswersAsync();
        _ = _ping.RepeatAsync();
    }

    /// <summary>Whether a connection only broke, which says little: whether there is a new one does.</summary>
    private static bool IsBroken(PeerException fault) =>
        fault is { Failure: PeerFailure.Unreachable, IsSilence: false, IsGone: false };

    /// <summary>This node has written something in place of the member.</summary>
    public void NoteInstead(ulong version) => Atomic.Raise(ref _lastInstead, version);

    /// <inheritdoc cref="ILinkObserver.Behind"/>
    public void NoteBehind() => _observer.Behind(this);

    /// <summary>The member is back, and has what was written in its place.</summary>
    public void NoteSettled()
    {
        Volatile.Write(ref _lastInstead, 0);
        _observer.Settled(this);
    }

    /// <summary>The member is gone: nothing is begun any more.</summary>
    /// <param name="successor">The instance that has started anew in its place; null: there is none.</param>
    public Task RetireAsync(MemberLink? successor = null)
    {
        _isClosed = true;
        Granted.Retire();
        Missed.End(successor?.Missed);
        return Replicas.EndAsync();
    }

    /// <summary>Ends what is still under way, and the connections.</summary>
    public void Close()
    {
        _isClosed = true;
        _peer.Dispose();
    }

    // The watch begins here, not in AskAsync: what an asynchronous method makes the current activity ends with it.
    private async ValueTask<PeerReply> AskWatchedAsync(
        PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        using RequestWatch? watch = _node.Meter.Call(request.Operation, Member.Name);
        if (watch?.Trace is { } trace) request = request with { Header = request.Header with { Trace = trace } };
        try
        {
            PeerReply reply = await _peer.AskAsync(request, timeout, cancellationToken);
            if (watch is not null) watch.Result = RequestWatch.Answered;
            return reply;
        }
        catch (PeerException fault)
        {
            watch?.Fail(SnakeCase<PeerFailure>.Of(fault.Failure), fault.Message);
            throw;
        }
    }

    // The end of a member that leaves is no failure, nor is that of others while this node leaves.
    private void CountFailed(int calls)
    {
        if (!IsLeaving && !_node.IsLeaving) _node.Counters.PeerErrors.Add(calls);
    }

    private void NoteOpen()
    {
        HasAnswered = true;
        if (Interlocked.Exchange(ref _state, (int)LinkState.Open) != (int)LinkState.Open && !_isClosed)
        {
            _observer.Opened(this, Volatile.Read(ref _hello));
        }
    }

    // Another process has the place of one that answered: it has nothing yet. A new member stays as it is, since its
    // slots are elsewhere, and requests find them.
    private void NoteRestart()
    {
        if (State is LinkState.Open) NoteDown(NotJoined());
    }

    private PeerException NotJoined() => new(
        PeerFailure.Unreachable, $"{Member.Name} ({Member.Address}) has started anew, and has not joined yet");

    private void NoteDown(PeerException reason)
    {
        Volatile.Write(ref _fault, reason);
        if (Interlocked.Exchange(ref _state, (int)LinkState.Down) != (int)LinkState.Down && !_isClosed)
        {
            _observer.Down(this, reason);
            _ = _ping.RepeatAsync();
        }
    }

    private PeerException StillDown()
    {
        PeerException fault = Volatile.Read(ref _fault)!;
        return new PeerException(PeerFailure.Unreachable, fault.Message, fault.InnerException) { WasNeverSent = true };
    }
}
