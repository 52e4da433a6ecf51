using System.Text;
using Pinyon.Messages;
using Pinyon.Peering.Codecs;
using Pinyon.Peering.Transfers;
using Pinyon.Values;

namespace Pinyon.Peering.Connections;

/// <summary>Sends requests of any size on one peer connection, and matches the replies to them.</summary>
internal sealed class Requester
{
    // Requests from many callers are multiplexed on the connection. A request is sent immediately, or with the next
    // write if a write is in progress. Replies carry the request ID and may arrive in any order, so a slow or cancelled
    // request does not affect the others:
    //
    //   k1 ──► [k1] ───────────────────►        callers      any thread
    //   k2 k3 k4  queue during the write        writing      the thread that found the writer idle
    //         [k2 k3 k4] ──────────────►
    //         ◄──────── [k1] [k3 k2 k4]         reading      one thread, which completes the requests

    /// <summary>The number of queued bytes beyond which new requests fail as busy.</summary>
    public const int MaxQueuedBytes = 16 << 20;

    private readonly Multiplexer _connection;
    private readonly FrameWriter _writer;
    private readonly Member _member;
    private readonly PeerConnectionOptions _options;
    private readonly PendingRequests _pending;
    private volatile PeerException? _closeException;

    /// <summary>Creates the requester for one side of a connection.</summary>
    /// <param name="connection">The connection.</param>
    /// <param name="member">The member at the other side.</param>
    /// <param name="options">The limits of messages.</param>
    /// <param name="observer">Notified when requests complete.</param>
    /// <param name="hasAccepted">Whether this side has accepted the connection instead of opening it.</param>
    public Requester(
        Multiplexer connection, Member member, PeerConnectionOptions options, IPeerObserver? observer, bool hasAccepted)
    {
        _connection = connection;
        _writer = connection.Writer;
        _member = member;
        _options = options;
        _pending = new PendingRequests(() => CreateException(PeerFailure.TimedOut, ""), observer, options.Time)
        {
            IdPrefix = hasAccepted ? FrameHeader.AcceptorIdBit : 0,
            OnAbandoned = OnAbandoned,
        };
    }

    /// <summary>Whether any request is waiting for its reply.</summary>
    public bool HasPendingRequests => !_pending.IsEmpty;

    /// <inheritdoc cref="IPeer.SendAsync"/>
    public ValueTask<PeerReply> SendAsync(PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested) return ValueTask.FromCanceled<PeerReply>(cancellationToken);
        if (timeout <= TimeSpan.Zero) return FailImmediately(request, CreateException(PeerFailure.TimedOut, ""));
        if (_writer.QueuedBytes > MaxQueuedBytes || !_pending.TryAdd(request, timeout, out PendingRequest? pending))
        {
            return FailImmediately(request, _closeException ?? CreateException(
                PeerFailure.Busy,
                $"{PendingRequests.MaxCount} requests, or {MaxQueuedBytes >> 20} MB, are already queued"));
        }

        pending.RegisterCancellation(cancellationToken);
        OutgoingTransfer? upload = null;
        try
        {
            if (!TryQueueInOneFrame(pending.Id, request)) upload = OutgoingTransfer.Create(request);
        }
        catch (Exception error)
        {
            // Nothing has been sent. A request that stayed pending would time out, and be blamed on the member.
            _pending.TryFail(pending.Id, error);
        }

        ValueTask<PeerReply> reply = upload is null ? pending.ReplyTask : UploadAsync(pending, upload);

        // If the caller is synchronous, send the queued frames now. The writer may have delayed them to batch them with
        // this thread's later frames, but this thread is about to block until the reply arrives. Also send pings and
        // lease renewals now, because a delay could make a healthy member appear to be down.
        bool isBlocking = SynchronizationContext.Current is BlockingCall;
        if (isBlocking || request.Operation is PeerOperation.RenewReadLease) _writer.Flush();
        return reply;
    }

    /// <summary>Completes a request with its reply or its rejection.</summary>
    public void OnResponse(FrameHeader frame, ReadOnlyMemory<byte> message)
    {
        // Remove the request last. After an exception, the connection closes, which ends only the pending requests.
        if (frame.Type is not FrameType.Reply)
        {
            PeerException rejection = CreateRejectionException(frame, message.Span);
            _connection.FindTransfer(frame.RequestId)?.Abort(rejection);
            _pending.Remove(frame.RequestId)?.Complete(reply: null, rejection);
            return;
        }

        // Copy the message, because the decoded results are slices of it and the receive buffer is reused.
        ProtocolError error = ReplyCodec.Read(message.ToArray(), out PeerReply? reply);
        PendingRequest? pending = _pending.Remove(frame.RequestId);
        pending?.Complete(reply, Validate(pending.Request, reply, error));
    }

    /// <summary>Lets the sender of a shared frame await a request that the member has detached from it.</summary>
    public void OnDetached(uint frameId, byte position)
    {
        if (_pending.Find(frameId)?.Request.FrameSender is not { } sender || position >= sender.Count) return;
        sender.OnDetached(position, (request, timeout, token) =>
        {
            if (!_pending.TryAdd(request, timeout, out PendingRequest? pending, frameId + 1 + position))
            {
                return FailImmediately(request, _closeException
                    ?? CreateException(PeerFailure.Busy, "too many replies are due", isReplyFailure: true));
            }

            pending.RegisterCancellation(token);
            return pending.ReplyTask;
        });
    }

    /// <summary>Starts receiving a large reply, and takes ownership of its transfer.</summary>
    public void OnLargeReply(IncomingTransfer transfer)
    {
        transfer.OnAborted = () => _writer.Add(transfer.Id, FrameType.Cancel);
        if (_pending.Find(transfer.Id) is not var (request, remaining))
        {
            transfer.Dispose();
            return;
        }

        _ = DownloadAsync(transfer, request, Deadline.GetQueueTimeout(remaining));
    }

    /// <summary>Fails all pending and later requests.</summary>
    public void Close(PeerException reason)
    {
        _closeException = reason;
        if (_connection.IsReceiving && _pending.IsEmpty) _pending.Observer?.OnFailure(reason, request: null);
        _pending.Close(reason);
    }

    private bool TryQueueInOneFrame(uint id, PeerRequest request)
    {
        long bytes = 0;
        foreach (ref readonly PeerItem item in request.Items.AsSpan())
        {
            bytes += item.KeyBytes + item.Length;
            if (item.Stream is { Length: > 0 } || bytes > FrameHeader.MaxSmallLength) return false;
        }

        return _writer.TryAdd(id, FrameType.Request, request, RequestCodec.Write, FrameHeader.MaxSmallLength);
    }

    // Sends a large request and waits for its reply. The caller's values are not read after this method has returned.
    private async ValueTask<PeerReply> UploadAsync(PendingRequest pending, OutgoingTransfer transfer)
    {
        uint id = pending.Id;
        PeerRequest request = pending.Request;
        long startedAt = _options.Time.GetTimestamp();
        TimeSpan uploadTime = default;
        transfer.OnProgress = () => uploadTime = _options.Time.GetElapsedTime(startedAt);

        // A caller gets the exception of its own memory. A stream from the store fails if its pin was revoked, and
        // replication retries such a value only after a PeerException.
        transfer.OnFailed = error => _pending.TryFail(
            id, request.Items[0].Stream is null ? error : CreateException(PeerFailure.Busy, error.Message, error));
        bool isCollection = request.Items is [{ Type: not EntryType.String }];
        int maxLength = _options.Limits.GetMaxMessageBytes(isStreamed: isCollection);
        try
        {
            if (transfer.MessageLength > maxLength)
            {
                string reason = $"the message is larger than the sender's limit of {maxLength} bytes";
                throw CreateException(PeerFailure.TooLarge, reason);
            }

            _writer.StartTransfer(id, FrameType.LargeRequest, transfer);
        }
        catch (Exception error)
        {
            _pending.TryFail(id, error);
        }

        try
        {
            PeerReply reply = await pending.ReplyTask;
            _writer.EndTransfer(id);
            return reply;
        }
        catch (Exception error)
        {
            _writer.EndTransfer(id);
            _writer.Add(id, FrameType.Cancel);
            if (error is not PeerException failure) throw;

            // The member cannot execute a request of which it has only a part.
            throw new PeerException(failure.Failure, failure.Message, failure.InnerException)
            {
                IsForwarded = failure.IsForwarded,
                WasNeverSent = transfer.UnsentBytes > 0,
                IsReplyFailure = failure.IsReplyFailure,
                UploadTime = uploadTime,
            };
        }
    }

    // Receives a large reply and completes its request, which stays pending meanwhile so that its deadline applies.
    private async Task DownloadAsync(IncomingTransfer transfer, PeerRequest request, TimeSpan budgetTimeout)
    {
        try
        {
            (PeerReply? reply, ProtocolError error) = await ReadReplyAsync(transfer, request.Operation, budgetTimeout);
            PeerException? invalid = Validate(request, reply, error);
            PendingRequest? pending = _pending.Remove(transfer.Id);
            if (pending is null || invalid is not null) await transfer.DisposeAsync();
            pending?.Complete(reply, invalid);
        }
        catch (Exception error)
        {
            // Never report TooLarge, which tells callers that the member has not executed the request.
            PeerFailure failure = (error as PeerException)?.Failure ?? PeerFailure.Busy;
            if (failure is PeerFailure.TooLarge) failure = PeerFailure.InvalidMessage;
            string reason = $"its reply was not received: {error.Message}";
            _pending.TryFail(transfer.Id, CreateException(failure, reason, error, isReplyFailure: true));
            await transfer.DisposeAsync();
        }
    }

    // A reply with a single value is returned as soon as the value starts to arrive.
    private async ValueTask<(PeerReply? Reply, ProtocolError Error)> ReadReplyAsync(
        IncomingTransfer transfer, PeerOperation operation, TimeSpan budgetTimeout)
    {
        // A reply without values never waits for memory, because an applied write would then fail as busy.
        MessageBudgets budgets = operation.HasLargeReplies() ? _options.Limits.Budgets : MessageBudgets.Unbounded;
        PeerReply? reply = null;
        if (transfer.MayStream) ReplyCodec.Read(transfer.Start.Head, transfer, out reply);
        _options.Limits.ThrowIfTooLong(transfer.Start, isStreamed: reply is not null);
        if (reply is not null)
        {
            await transfer.OpenAsync(budgets.RepliesReceived, budgetTimeout);
            return (reply, ProtocolError.None);
        }

        (ArraySegment<byte> message, BudgetReservation reservation) =
            await transfer.ReadMessageAsync(budgets.RepliesReceived, budgetTimeout);
        reservation.Dispose();
        ProtocolError error = ReplyCodec.Read(message, out reply);
        return (reply, error);
    }

    // Frees the memory of a request that was cancelled or has timed out, on both sides.
    private void OnAbandoned(uint requestId, bool isCancelled)
    {
        _connection.FindTransfer(requestId)?.Dispose();
        if (isCancelled) _writer.Add(requestId, FrameType.Cancel);
    }

    private PeerException? Validate(PeerRequest request, PeerReply? reply, ProtocolError error)
    {
        if (reply?.Results.Length == request.Items.Length) return null;
        string reason = reply is null
            ? $"its reply cannot be read: {ProtocolErrorMessages.Describe(error)}"
            : $"it sent {reply.Results.Length} results for {request.Items.Length} items";
        return PeerExceptionFactory.CreateUndecodable(_member, reason);
    }

    private ValueTask<PeerReply> FailImmediately(PeerRequest request, PeerException error)
    {
        _pending.Observer?.OnFailure(error, request);
        return ValueTask.FromException<PeerReply>(PendingRequest.GetErrorForCaller(request, error));
    }

    private PeerException CreateRejectionException(FrameHeader frame, ReadOnlySpan<byte> message)
    {
        if (frame.Type is not FrameType.Rejection || message.IsEmpty)
        {
            return CreateException(PeerFailure.InvalidMessage, $"it replied with a frame of type {(byte)frame.Type}");
        }

        string reason = Encoding.UTF8.GetString(message[1..]);
        return (RejectionCode)message[0] switch
        {
            RejectionCode.Busy => CreateException(PeerFailure.Busy, reason),
            RejectionCode.ReplyLost => CreateException(PeerFailure.Busy, reason, isReplyFailure: true),
            RejectionCode.TooLarge => CreateException(PeerFailure.TooLarge, reason),
            RejectionCode.Invalid or RejectionCode.Unsupported =>
                PeerExceptionFactory.CreateUndecodable(_member, reason),
            _ => CreateException(PeerFailure.InvalidMessage, reason),
        };
    }

    // Keeps only a cause that is a failed allocation. Other causes would be taken for errors of the connection.
    private PeerException CreateException(
        PeerFailure failure, string reason, Exception? cause = null, bool isReplyFailure = false)
    {
        var inner = cause?.GetBaseException() as OutOfMemoryException;
        return PeerExceptionFactory.Create(failure, _member, reason, inner, isReplyFailure: isReplyFailure);
    }
}
