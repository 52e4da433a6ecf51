using System.Buffers;
using System.Buffers.Binary;
using System.Text;
using Pinyon.Blocking;
using Pinyon.Messages;
using Pinyon.Peering.Codecs;

namespace Pinyon.Peering.Connections;

/// <summary>
/// The client side of the protocol on one peer connection: performs the handshake, sends requests and matches replies
/// to them.
/// </summary>
/// <remarks>
/// This class writes to a stream but never reads from it. A driver receives bytes into <see cref="ReceiveBuffer"/> and
/// calls <see cref="Receive"/>. The driver is a dedicated thread
/// (<see cref="Peering.Connections.Sockets.ClientConnectionDriver"/>) in production, and a loop in virtual time in
/// tests.
/// </remarks>
internal sealed class ClientConnection
{
    // Requests from many callers are multiplexed on the connection. A request is sent immediately, or with the next
    // write if a write is in progress. Replies carry the request ID and may arrive in any order, so a slow or cancelled
    // request does not affect the others:
    //
    //   k1 ──► [k1] ───────────────────►        callers      any thread
    //   k2 k3 k4  queue during the write        writing      the thread that found the writer idle
    //         [k2 k3 k4] ──────────────►
    //         ◄──────── [k1] [k3 k2 k4]         reading      one thread, which completes the requests
    //
    // Requests are queued until the member's hello arrives. If the connection fails before that, no request has been
    // sent.

    /// <summary>
    /// The maximum number of bytes that may be queued for sending. Beyond this limit, new requests fail as busy.
    /// </summary>
    private const int MaxQueuedBytes = 16 << 20;

    private readonly Member _member;
    private readonly PeerConnectionOptions _options;
    private readonly IPeerObserver? _observer;
    private readonly IGroupExchange? _groups;
    private readonly DeferredReplyFetcher _fetchDeferredReply;
    private readonly PendingRequests _pendingRequests;
    private readonly FrameReader _reader = new();
    private readonly KeepAliveMonitor _keepAlive;
    private Stream? _stream;
    private HelloMessage? _localHello;
    private PeerException? _closeException;
    private volatile GroupAnnouncement? _sentAnnouncement;
    private TaskCompletionSource<PeerException?>? _poolCheck;
    private volatile int _version;

    /// <summary>Creates the protocol state for a connection that is not open yet.</summary>
    /// <param name="member">The member to send requests to.</param>
    /// <param name="options">The connection's limits, timeouts and clock.</param>
    /// <param name="observer">Notified when the connection opens and when requests complete.</param>
    /// <param name="fetchDeferredReply">Fetches replies that are too large for the peer connection.</param>
    public ClientConnection(
        Member member, PeerConnectionOptions options, IPeerObserver? observer, DeferredReplyFetcher fetchDeferredReply)
    {
        _member = member;
        _options = options;
        _observer = observer;
        _groups = observer?.Groups;
        _fetchDeferredReply = fetchDeferredReply;
        Writer = new FrameWriter(Close, options.Time)
        {
            TryQueueFlush = options.CoalescesRequests ? FrameWriter.TryQueueBehindPendingWork : null,
        };
        _pendingRequests = new PendingRequests(CreateTimeoutException, observer, options.Time)
        {
            OnLoadCancelled = requestId => Writer.Add(requestId, FrameType.Cancel),
        };
        _keepAlive = new KeepAliveMonitor(this, options);
    }

    /// <summary>Fetches a reply that the member deferred because it was too large for the peer connection.</summary>
    /// <param name="replyId">The ID under which the member stores the reply.</param>
    /// <param name="request">The request that the reply belongs to.</param>
    /// <param name="timeout">The time left until the request's deadline.</param>
    /// <param name="cancellationToken">The caller's cancellation token.</param>
    /// <exception cref="PeerException">
    /// The reply could not be fetched. The member may have executed the request.
    /// </exception>
    public delegate ValueTask<PeerReply> DeferredReplyFetcher(
        ulong replyId, PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken);

    public bool IsClosed => Volatile.Read(ref _closeException) is not null;

    /// <summary>The negotiated protocol version, or zero until the member's hello has arrived.</summary>
    public int Version => _version;

    /// <inheritdoc cref="IPeer.TimeUntilUnresponsive"/>
    public TimeSpan? TimeUntilUnresponsive => _keepAlive.TimeUntilUnresponsive;

    /// <summary>Whether any request or thread pool check is waiting for a response.</summary>
    public bool HasPendingRequests => !_pendingRequests.IsEmpty || Volatile.Read(ref _poolCheck) is not null;

    public FrameWriter Writer { get; }

    /// <summary>
    /// The free buffer space into which the socket reader must put the next received bytes before it calls
    /// <see cref="Receive"/>. Never empty.
    /// </summary>
    public Memory<byte> ReceiveBuffer => _reader.ReceiveBuffer;

    /// <summary>Sends a request on this connection and waits up to <paramref name="timeout"/> for the reply.</summary>
    /// <exception cref="PeerException">
    /// No valid reply arrived, or too many requests are queued for this member.
    /// </exception>
    /// <exception cref="OperationCanceledException">The caller cancelled the request.</exception>
    public ValueTask<PeerReply> SendAsync(PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
        {
            return ValueTask.FromCanceled<PeerReply>(cancellationToken);
        }

        if (timeout <= TimeSpan.Zero) return FailImmediately(CreateTimeoutException());
        if (Writer.QueuedBytes > MaxQueuedBytes
            || !_pendingRequests.TryAdd(request, timeout, out PendingRequest? pending))
        {
            return FailImmediately(_closeException ?? CreateException(
                PeerFailure.Busy,
                $"{PendingRequests.MaxCount} requests, or {MaxQueuedBytes >> 20} MB, are already queued"));
        }

        _keepAlive.OnRequestAdded();
        pending.CallerToken = cancellationToken;
        bool isBlocking = pending.IsBlocking = SynchronizationContext.Current is BlockingCall;
        ValueTask<PeerReply> replyTask = pending.ReplyTask;
        AnnounceGroups();
        if (request.NeedsWatermarks) Writer.Add(_observer?.Watermarks ?? []);
        if (!Writer.TryAdd(pending.Id, FrameType.Request, request, RequestCodec.Write))
        {
            string reason = $"the request is longer than the frame limit of {FrameHeader.MaxMessageLength} bytes";
            _pendingRequests.TryFail(pending, CreateException(PeerFailure.TooLarge, reason));
            return replyTask;
        }

        // If the caller is synchronous, send the queued frames now. The writer may have delayed them to batch them with
        // this thread's later frames, but this thread is about to block until the reply arrives. Also send pings and
        // lease renewals now, because a delay could make a healthy member appear to be down.
        if (isBlocking || request.Operation is PeerOperation.RenewReadLease) Writer.Flush();
        pending.RegisterCancellation();
        return replyTask;
    }

    /// <summary>
    /// Asks the member whether its thread pool runs. Concurrent calls share one response. Call this method again while
    /// the response is missing, because the member notices that its pool is blocked only when it is asked.
    /// </summary>
    /// <returns>
    /// Null if the pool runs; otherwise the reason why a large message must not be sent. Continuations run on the
    /// connection's reading thread.
    /// </returns>
    public Task<PeerException?> CheckThreadPoolAsync()
    {
        var created = new TaskCompletionSource<PeerException?>();
        var check = Interlocked.CompareExchange(ref _poolCheck, created, null) ?? created;
        _keepAlive.OnRequestAdded();
        if (Volatile.Read(ref _closeException) is { } closed) CompletePoolCheck(closed);
        else Writer.Add(0, FrameType.PoolCheck);
        return check.Task;
    }

    /// <summary>
    /// Sends a gossip message, which has no reply. The message is dropped if the send queue is full or the connection
    /// closes first.
    /// </summary>
    public void SendGossip(ReadOnlyMemory<byte> message)
    {
        if (Writer.QueuedBytes > MaxQueuedBytes) return;
        Writer.TryAdd(0, FrameType.Gossip, message, static (bytes, writer) => writer.Write(bytes.Span));
    }

    /// <summary>
    /// Takes ownership of a connected stream, sends the hello message and starts the keep-alive timer.
    /// </summary>
    public void Open(Stream stream)
    {
        Volatile.Write(ref _stream, stream);
        _localHello = _options.Verifier.CreateClientHello(
            _observer?.Hello ?? PeerHello.Unknown, HelloRecipient.FromMember(_member));
        if (IsClosed) stream.Dispose();
        _ = SendHelloAsync(stream);
        _keepAlive.Start();
    }

    /// <summary>
    /// Processes the bytes that have just been read from the socket into <see cref="ReceiveBuffer"/>.
    /// </summary>
    /// <param name="count">The number of bytes. Zero means that the member has closed the connection.</param>
    /// <param name="onReply">
    /// Called for each request whose reply has arrived. The callback is responsible for completing the request.
    /// </param>
    public void Receive(int count, Action<PendingRequest> onReply)
    {
        if (count == 0)
        {
            Close(PeerFailure.Unreachable, "it has closed the connection");
            return;
        }

        _keepAlive.OnDataReceived();
        _reader.Advance(count);
        if (Version == 0 && !TryCompleteHandshake()) return;

        FrameReadStatus read;
        while ((read = _reader.Read(out FrameHeader frame, out ReadOnlyMemory<byte> message))
            is FrameReadStatus.Complete)
        {
            if (frame.Type is FrameType.Watermarks)
            {
                ReceiveWatermarks(message);
            }
            else if (frame.Type is FrameType.Groups)
            {
                ReceiveGroups(message);
            }
            else if (frame.Type is FrameType.PoolStatus)
            {
                CompletePoolCheck(message.Span is [1] ? null : CreatePoolBlockedException());
            }
            else if (_pendingRequests.Remove(frame.RequestId) is { } pending
                && ProcessResponse(pending, frame, message))
            {
                onReply(pending);
            }
        }

        if (read is FrameReadStatus.Invalid)
        {
            Close(PeerFailure.InvalidMessage, "it sent a frame that exceeds the maximum size");
        }
    }

    /// <summary>
    /// Closes the connection because of a transport error, and fails all pending requests as unreachable.
    /// </summary>
    public void Close(Exception error) => Close(PeerFailure.Unreachable, PeerExceptionFactory.Describe(error), error);

    /// <summary>
    /// Closes the connection and fails all pending requests with the given failure. Later calls have no effect.
    /// </summary>
    public void Close(PeerFailure failure, string reason, Exception? inner = null)
    {
        PeerException exception =
            PeerExceptionFactory.Create(failure, _member, reason, inner, wasNeverSent: Version == 0);
        if (Interlocked.CompareExchange(ref _closeException, exception, null) is null)
        {
            _keepAlive.Stop();
            Volatile.Read(ref _stream)?.Dispose();
            _pendingRequests.Close(exception);
            CompletePoolCheck(exception);
        }
    }

    private void CompletePoolCheck(PeerException? failure) =>
        Interlocked.Exchange(ref _poolCheck, null)?.TrySetResult(failure);

    private ValueTask<PeerReply> FailImmediately(PeerException error)
    {
        _observer?.OnFailure(error);
        return ValueTask.FromException<PeerReply>(error);
    }

    private async Task SendHelloAsync(Stream stream)
    {
        try
        {
            await stream.WriteAsync(_localHello!.ToBytes());
        }
        catch (Exception error)
        {
            Close(error);
        }
    }

    /// <summary>
    /// Reads and verifies the member's hello, negotiates the protocol version and starts sending the queued requests.
    /// Returns false if the hello is incomplete or the handshake failed.
    /// </summary>
    private bool TryCompleteHandshake()
    {
        FrameReadStatus read = _reader.ReadHello(out HelloMessage? hello);
        if (read is FrameReadStatus.Invalid) Close(PeerFailure.Unreachable, "it does not speak the peer protocol");
        if (read is not FrameReadStatus.Complete) return false;

        PeerHello peer = hello!.Peer;
        if (_options.Verifier.VerifyServer(HelloRecipient.FromMember(_member), _localHello!, hello) is { } foreign)
        {
            Close(foreign);
        }
        else if (hello.RejectionReason.Length > 0)
        {
            Close(PeerFailure.InvalidMessage, $"it refused the connection: {hello.RejectionReason}");
        }
        else if (HelloMessage.NegotiateVersion(_localHello!.Peer, peer) is not { } version)
        {
            Close(
                PeerFailure.InvalidMessage,
                $"it supports only versions {peer.MinVersion} to {peer.MaxVersion} of the protocol");
        }
        else
        {
            _observer?.OnConnected(peer);
            _version = version;
            Writer.Open(_stream!, hello: default, _observer?.Watermarks ?? []);
        }

        return Version > 0;
    }

    // Queues this node's group definitions unless this connection has already carried them. The announcement is marked
    // as sent only afterwards, so that a concurrent request cannot be queued ahead of it.
    private void AnnounceGroups()
    {
        GroupAnnouncement? announcement = _groups?.Announcement;
        if (announcement is null || ReferenceEquals(announcement, _sentAnnouncement)) return;
        Writer.TryAdd(0, FrameType.Groups, announcement, AnnouncementCodec.Write);
        _sentAnnouncement = announcement;
    }

    private void ReceiveGroups(ReadOnlyMemory<byte> message)
    {
        ProtocolError error = AnnouncementCodec.Read(message, out GroupAnnouncement? announcement);
        if (error is ProtocolError.None) _groups?.Receive(announcement!);
        else Close(PeerFailure.InvalidMessage, $"its groups cannot be read: {ProtocolErrorMessages.Describe(error)}");
    }

    private void ReceiveWatermarks(ReadOnlyMemory<byte> message)
    {
        ProtocolError error = WatermarksCodec.Read(message, out GroupWatermarks? watermarks);
        if (error is ProtocolError.None)
        {
            _observer?.OnWatermarksReceived(watermarks!);
        }
        else
        {
            Close(
                PeerFailure.InvalidMessage,
                $"its invalidation watermarks cannot be read: {ProtocolErrorMessages.Describe(error)}");
        }
    }

    /// <summary>
    /// Decodes the member's response to a request, and stores the reply or the error in <paramref name="pending"/>. If
    /// the response says that the reply is too large for this connection, starts fetching the reply over the bulk
    /// connection instead.
    /// </summary>
    /// <returns>True if the request can be completed now; false if its reply is still being fetched.</returns>
    private bool ProcessResponse(PendingRequest pending, FrameHeader frame, ReadOnlyMemory<byte> message)
    {
        switch (frame.Type)
        {
            case FrameType.Reply when message.Length <= _options.MaxMessageBytes:
                ProcessReply(pending, message);
                return true;
            case FrameType.Rejection when message.Length > 0:
                pending.SetOutcome(
                    null,
                    CreateRejectionException(
                        (RejectionCode)message.Span[0], Encoding.UTF8.GetString(message.Span[1..])));
                return true;
            case FrameType.DeferredReply when message.Length >= 2 * sizeof(ulong):
                ulong length = BinaryPrimitives.ReadUInt64LittleEndian(message.Span[sizeof(ulong)..]);
                if (length > (ulong)_options.MaxMessageBytes) goto case FrameType.Reply;
                _ = FetchAsync(pending, BinaryPrimitives.ReadUInt64LittleEndian(message.Span));
                return false;
            case FrameType.Reply:
                string reason = $"its reply is longer than this node's limit of {_options.MaxMessageBytes} bytes";
                pending.SetOutcome(null, CreateException(PeerFailure.InvalidMessage, reason, isReplyFailure: true));
                return true;
            default:
                pending.SetOutcome(
                    null,
                    CreateException(PeerFailure.InvalidMessage, $"it replied with a frame of type {(byte)frame.Type}"));
                return true;
        }
    }

    private void ProcessReply(PendingRequest pending, ReadOnlyMemory<byte> message)
    {
        // Copy the message, because the decoded results are slices of it and the receive buffer is reused.
        ProtocolError error = ReplyCodec.Read(message.ToArray(), out PeerReply? reply);
        int items = pending.Request!.Items.Length;
        PeerException? exception = null;
        if (error is not ProtocolError.None)
        {
            exception = CreateException(
                PeerFailure.InvalidMessage, $"its reply cannot be read: {ProtocolErrorMessages.Describe(error)}");
        }
        else if (reply!.Results.Length != items)
        {
            exception = PeerExceptionFactory.WrongResultCount(_member, reply.Results.Length, items);
        }

        pending.SetOutcome(reply, exception);
    }

    /// <summary>
    /// Fetches a reply that was too large for the peer connection, and then completes the request. The fetch is limited
    /// to the time left until the request's deadline.
    /// </summary>
    private async Task FetchAsync(PendingRequest pending, ulong replyId)
    {
        try
        {
            PeerReply reply = await _fetchDeferredReply(
                replyId, pending.Request!, _pendingRequests.GetRemainingTime(pending), pending.CallerToken);
            pending.SetOutcome(reply, null);
        }
        catch (Exception error)
        {
            pending.SetOutcome(null, error);
        }

        pending.CompleteOnThreadPool();
    }

    private PeerException CreateRejectionException(RejectionCode rejection, string reason) => rejection switch
    {
        RejectionCode.Busy => CreateException(PeerFailure.Busy, reason),
        RejectionCode.ReplyLost => CreateException(PeerFailure.Busy, reason, isReplyFailure: true),
        RejectionCode.PoolBlocked => CreatePoolBlockedException(),
        _ => CreateException(PeerFailure.InvalidMessage, reason),
    };

    // The inner exception makes the member count as unresponsive, so that its link is marked as down at once.
    private PeerException CreatePoolBlockedException() => PeerExceptionFactory.Create(
        PeerFailure.Unreachable, _member, "its thread pool is blocked", new TimeoutException(), wasNeverSent: true);

    private PeerException CreateTimeoutException() => CreateException(PeerFailure.TimedOut, "");

    private PeerException CreateException(PeerFailure failure, string reason, bool isReplyFailure = false) =>
        PeerExceptionFactory.Create(failure, _member, reason, isReplyFailure: isReplyFailure);
}
