using Pinyon.Messages;
using Pinyon.Views;

namespace Pinyon.Migration;

/// <summary>
/// Delivers this node's latest <see cref="SlotStatus"/> to one member, whose reply carries the member's own status.
/// This class is thread-safe.
/// </summary>
/// <param name="member">The member.</param>
/// <param name="coordinator">Receives the member's status and failures.</param>
/// <param name="views">Provides the link to the member.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class PeerSession(Member member, SlotCoordinator coordinator, ViewPublisher views, NodeContext node)
    : IDisposable
{
    /// <summary>The number of failed exchanges with a reachable member after which no round waits for it.</summary>
    private const int MaxAttempts = 3;

    /// <summary>How long to wait for a member's status. The reply can wait for the member's write barrier.</summary>
    private static readonly TimeSpan ReplyTimeout = TimeSpan.FromSeconds(2);

    private readonly OrderedLock _lock = new(LockRank.Connection);
    private OutgoingStatus? _outgoing;
    private OutgoingStatus? _sent;

    /// <summary>The connection to a process that is not in the member list, and therefore has no link.</summary>
    private (Member Member, IPeer Peer)? _unlisted;

    /// <summary>The sequence number of the status for whose delivery a scan waits.</summary>
    private ulong _awaitedSequence;
    private ulong _deliveredSequence;
    private TaskCompletionSource _delivered = new();
    private bool _mustSend;
    private bool _areCallersWaiting;
    private bool _isSending;
    private bool _isDisposed;
    private (SlotStatus Status, ulong Sequence)? _received;

    /// <summary>The run ID of the member's replaced process, whose delayed messages are ignored.</summary>
    private ulong? _previousRunId;

    /// <summary>The number of times that the member's run ID has changed.</summary>
    private long _replacements;

    /// <summary>The member, as last seen in the member list or in its own status.</summary>
    public Member Member { get; set; } = member;

    /// <summary>The monotonic time at which the member became unreachable, or null while it is reachable.</summary>
    public long? DownSince { get; set; }

    /// <summary>The monotonic time at which the member last became reachable again.</summary>
    public long ReturnedAt { get; set; }

    /// <summary>Sends entries to the member.</summary>
    public required PeerSynchronizer Synchronizer { get; init; }

    /// <summary>The monotonic time at which this node last sent its status, in a request or a reply.</summary>
    public long SentAt { get; private set; } = node.Time.Now;

    /// <summary>The monotonic time at which this node last sent a request, which tests the connection.</summary>
    public long RequestedAt { get; private set; } = node.Time.Now;

    /// <summary>Whether a request is in progress.</summary>
    public bool IsSending => _isSending;

    /// <summary>Whether a request is due, but has not got a permit from the <see cref="MigrationPacer"/>.</summary>
    public bool IsWaiting => _mustSend && !_isSending;

    /// <summary>Whether the status has changed since it was last sent.</summary>
    public bool HasDeferredStatus => _outgoing?.Sequence != _sent?.Sequence;

    /// <summary>Replaces the status, and sends it if it has become <see cref="SlotStatus.IsUrgent"/>.</summary>
    /// <param name="outgoing">The new status.</param>
    /// <param name="peer">The state machine's state for the member.</param>
    /// <param name="isKnown">Whether the member has derived the status itself, as founders do.</param>
    public void SetStatus(OutgoingStatus outgoing, PeerState peer, bool isKnown)
    {
        using (_lock.Enter())
        {
            bool isUnchanged = outgoing.Status == _outgoing?.Status;
            _outgoing = isUnchanged ? outgoing with { Sequence = _outgoing!.Sequence } : outgoing;
            if (isKnown) _sent = _outgoing;
            if (HasDeferredStatus && !_mustSend) _mustSend = IsUrgentLocked();
            if (!_mustSend) return;
        }

        Send();

        // A member that is down gets the status when its link opens, or when it has joined. A process that is not
        // listed has no link, so only a status can reveal that it is back.
        bool IsUrgentLocked() => peer.IsDown
            ? views.Current.FindLink(Member.Name) is null
            : outgoing.Status.IsUrgent(_sent?.Status, peer.Status);
    }

    /// <summary>Sends the status even if the member has it, in order to get the member's current status.</summary>
    public void Send()
    {
        using (_lock.Enter())
        {
            _mustSend = true;
            if (_isSending || _outgoing is null || !TryTakePermitLocked()) return;
            _isSending = true;
        }

        node.Tasks.Run(SendAllAsync);
    }

    /// <summary>Fetches the member's status without waiting for a permit, because callers depend on it.</summary>
    public void SendForCallers()
    {
        using (_lock.Enter()) _areCallersWaiting = true;
        Send();
    }

    /// <summary>Returns whether callers have been waiting for the status that has just arrived.</summary>
    public bool TakeWaitingCallers() => Interlocked.Exchange(ref _areCallersWaiting, false);

    /// <summary>Completes when the member has recorded the current status, and so ignores all earlier ones.</summary>
    /// <returns>The member's reply or a later status, or null if the member has sent no status.</returns>
    public async Task<SlotStatus?> DeliverAsync(CancellationToken cancellationToken)
    {
        ulong sequence;
        using (_lock.Enter()) sequence = _awaitedSequence = _outgoing?.Sequence ?? 0;
        while (true)
        {
            Task delivered;
            using (_lock.Enter())
            {
                if (_deliveredSequence >= sequence) return _received?.Status;
                delivered = _delivered.Task;
            }

            Send();
            await delivered.CompletesWithinAsync(ReplyTimeout, node.TimeProvider, cancellationToken);
        }
    }

    /// <summary>
    /// Returns the status for a reply, and cancels the pending request that would carry the same status. If the reply
    /// is lost, the member repeats its own request.
    /// </summary>
    public SlotStatusMessage? CreateReply()
    {
        using (_lock.Enter())
        {
            // Only a request confirms the delivery for which DeliverAsync waits.
            bool needsRequest = _mustSend && _deliveredSequence < _awaitedSequence;
            SlotStatusMessage? message = TakeMessageLocked();
            _mustSend = needsRequest;
            return message;
        }
    }

    /// <summary>Returns false if a later message or a later process of the member has been seen.</summary>
    /// <param name="message">The member's request or reply.</param>
    /// <param name="isUrgent">Whether this node may have to act on the message.</param>
    public bool TryAccept(SlotStatusMessage message, out bool isUrgent)
    {
        ulong runId = message.Status.RunId;
        using (_lock.Enter())
        {
            isUrgent = message.Status.IsUrgent(_received?.Status, _outgoing?.Status);
            bool isSameProcess = runId == _received?.Status.RunId;
            if (isSameProcess ? message.Sequence < _received?.Sequence : runId == _previousRunId) return false;
            if (!isSameProcess)
            {
                _previousRunId = _received?.Status.RunId;
                _replacements++;
            }

            _received = (message.Status, message.Sequence);
            return true;
        }
    }

    public void Dispose()
    {
        using (_lock.Enter()) _isDisposed = true;
        CloseUnlistedConnection();
        Synchronizer.Dispose();
    }

    private SlotStatusMessage? TakeMessageLocked()
    {
        if (_outgoing is null) return null;
        _mustSend = false;
        _sent = _outgoing;
        SentAt = node.Time.Now;
        bool hasSameMembers = _received?.Status.RingChecksum == _outgoing.Status.RingChecksum;
        IEnumerable<Member> others = (hasSameMembers ? _outgoing.UnlistedOwners : _outgoing.Owners)
            .Where(owner => owner.Name != Member.Name);
        ulong outageStart = coordinator.GetOutageStart(Member.Name);
        return new SlotStatusMessage(_outgoing.Status, _outgoing.Sequence, views.Current.Self, outageStart)
        {
            Introductions = [.. others.Take(SlotStatusMessage.MaxIntroductions)],
        };
    }

    // A status for which requests wait needs no permit. Nobody serves the slots of a transfer until it has arrived.
    private bool TryTakePermitLocked()
    {
        bool isAwaited = _areCallersWaiting || _outgoing!.Status.Transfer is not null || coordinator.IsResuming;
        return isAwaited || coordinator.Pacer.TryTakeStatusPermit();
    }

    private SlotStatusMessage? TakeNextMessage(bool hasPermit)
    {
        using (_lock.Enter())
        {
            bool isDue = _mustSend && !_isDisposed && !views.IsDisposed;
            _isSending = isDue && (hasPermit || TryTakePermitLocked());
            return _isSending ? TakeMessageLocked() : null;
        }
    }

    // A member that is down gets the status when its link opens again.
    private async Task SendAllAsync()
    {
        int failures = 0;
        for (bool hasPermit = true; TakeNextMessage(hasPermit) is { } message; hasPermit = failures > 0)
        {
            RequestedAt = node.Time.Now;
            MemberLink? link = views.Current.FindLink(Member.Name);
            if (link is not null) await RecheckBeforeJoinAsync(link);
            bool wasDown = DownSince is not null;
            try
            {
                long replacements = Volatile.Read(ref _replacements);
                if (await ExchangeAsync(link, message) is { } reply)
                {
                    await HandleReplyAsync(reply, replacements);
                    OnDelivered(message.Sequence);
                }
                else
                {
                    coordinator.OnPeerNotJoined(Member.Name, () => Volatile.Read(ref _replacements) != replacements);
                }

                failures = 0;
            }
            catch (Exception exception) when (exception is PeerException or ObjectDisposedException)
            {
                link?.OnStatusFailed(exception);
                if (link is { State: not LinkState.Down }) await link.ProbeAsync();
                bool isLastAttempt = failures + 1 >= MaxAttempts;

                // The exchange can have begun during an outage that a status from the member has ended since.
                bool hasReturned = wasDown && DownSince is null;
                bool isUnlistedDown = link is null && !hasReturned && IsUnreachable(exception, isLastAttempt);
                if (isUnlistedDown || link?.State is LinkState.Down)
                {
                    bool hasExited = link?.HasExited ?? HasUnlistedExited(exception);
                    if (views.Current.FindLink(Member.Name) == link) coordinator.OnPeerDown(Member.Name, hasExited);
                    else Send();
                }
                else if (++failures < MaxAttempts)
                {
                    Send();
                }
                else
                {
                    coordinator.OnPeerSilent(Member.Name);
                }
            }
        }
    }

    // Pings a member that was found down before this node began to join, because the member may serve slots by now.
    // The first probe can return the result of an earlier ping that is still in flight.
    private async Task RecheckBeforeJoinAsync(MemberLink link)
    {
        bool isOutdated = link.State is LinkState.Down && DownSince is null && views.Current.States.IsJoining;
        if (isOutdated && !await link.ProbeAsync()) await link.ProbeAsync();
    }

    // Applies the rule of MemberLink.HasExited to a member that has no link.
    private bool HasUnlistedExited(Exception exception)
    {
        if (exception is not PeerException { IsConnectionRefused: true }) return false;
        views.LocalState.InboundConnections.Test(Member.Name);
        return !views.LocalState.InboundConnections.HasAny(Member.Name);
    }

    // Returns whether a failed exchange shows that a process without a link is down. As with a link's pings, a broken
    // connection counts only if the reconnects fail too, because the process may still be serving its slots.
    private static bool IsUnreachable(Exception exception, bool isLastAttempt) => exception switch
    {
        PeerException { IsBrokenConnection: true } or PeerException { Failure: PeerFailure.TimedOut } => isLastAttempt,
        PeerException { Failure: PeerFailure.Unreachable } or PeerException { IsUndecodable: true } => true,
        _ => false,
    };

    // A process that answers a request is running, even if another process with its name had replaced it before.
    private Task HandleReplyAsync(SlotStatusMessage reply, long replacementsBeforeRequest)
    {
        using (_lock.Enter())
        {
            bool isCurrent = _replacements == replacementsBeforeRequest;
            if (isCurrent && reply.Status.RunId == _previousRunId) _previousRunId = null;
        }

        return coordinator.OnStatusAsync(reply);
    }

    private void OnDelivered(ulong sequence)
    {
        TaskCompletionSource delivered;
        using (_lock.Enter())
        {
            _deliveredSequence = sequence;
            delivered = _delivered;
            _delivered = new TaskCompletionSource();
        }

        delivered.SetResult();
    }

    private IPeer GetUnlistedConnection()
    {
        Member current = Member;
        using (_lock.Enter())
        {
            if (_unlisted?.Member == current) return _unlisted.Value.Peer;
        }

        CloseUnlistedConnection();
        using (_lock.Enter())
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            _unlisted = (current, views.Connect(current));
            return _unlisted.Value.Peer;
        }
    }

    private void CloseUnlistedConnection()
    {
        IPeer? peer;
        using (_lock.Enter())
        {
            peer = _unlisted?.Peer;
            _unlisted = null;
        }

        peer?.Dispose();
    }

    private async Task<SlotStatusMessage?> ExchangeAsync(MemberLink? link, SlotStatusMessage message)
    {
        var header = new PeerHeader(views.Current.RingChecksum, node.Clock.Now, IsRedirected: false, NotAfter: 0);
        PeerItem[] items = [new PeerItem { Detail = message }];
        var request = new PeerRequest(PeerOperation.ExchangeSlotStatus, PinyonNodeOptions.DefaultGroup, header, items);
        if (link is not null) CloseUnlistedConnection();

        TimeSpan timeout = ReplyTimeout + views.LocalState.Health.GracePeriod;
        PeerReply reply = await (link?.SendAsync(request, timeout, CancellationToken.None)
            ?? GetUnlistedConnection().SendAsync(request, timeout, CancellationToken.None));
        return reply.Results[0].Detail is SlotStatusMessage status && status.Sender.Name == Member.Name ? status : null;
    }
}

/// <summary>
/// The parts of a <see cref="SlotStatusMessage"/> that follow from the state machine. <see cref="PeerSession"/> adds
/// the other parts each time it sends the status.
/// </summary>
/// <param name="Status">The status for one member.</param>
/// <param name="Sequence">A number that is higher in each later status.</param>
/// <param name="Owners">The owners to introduce to a member with a different member list.</param>
/// <param name="UnlistedOwners">The owners to introduce to a member with the same member list.</param>
internal sealed record OutgoingStatus(SlotStatus Status, ulong Sequence, Member[] Owners, Member[] UnlistedOwners);
