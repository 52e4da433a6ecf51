using System.Buffers;
using System.Collections.Concurrent;
using Pinyon.Messages;
using Pinyon.Peering.Codecs;
using Pinyon.Peering.Transfers;

namespace Pinyon.Peering.Connections.Serving;

/// <summary>Decodes the requests of any size on one peer connection, executes them, and sends their replies.</summary>
/// <remarks>
/// Most requests complete synchronously on the I/O thread. The others are answered when they complete, without
/// delaying later requests. A request that exceeds a limit is rejected instead of waiting.
/// </remarks>
/// <param name="connection">The connection.</param>
/// <param name="context">The services that all connections share.</param>
/// <param name="closing">Cancelled when the connection closes.</param>
internal sealed class Responder(Multiplexer connection, PeerPortContext context, CancellationToken closing)
    : IResponder
{
    /// <summary>
    /// The size of the unsent replies above which the other side counts as a slow reader. Its requests for values then
    /// wait until it has caught up. If memory is scarce, the values of requests that had already started are dropped.
    /// </summary>
    public const int MaxUnreadBytes = 1 << 20;

    /// <summary>The memory of a transfer's own objects, and of its first small chunk.</summary>
    private const int TransferOverheadBytes = 6 << 10;

    /// <summary>How long a message may wait for the message budget, if its request does not specify a time.</summary>
    private static readonly TimeSpan DefaultBudgetTimeout = TimeSpan.FromSeconds(5);

    private readonly FrameWriter _writer = connection.Writer;
    private readonly PeerRequestLimiter _limiter = new(context.MaxWaitingRequestBytes, context.WaitingRequests);
    private readonly ConcurrentDictionary<uint, CancellationTokenSource> _cancellable = [];
    private readonly TaskCompletionSource _draining = new();
    private CancellationTokenSource? _spareCancellation;
    private long _transferBytes;

    /// <summary>Executes the requests. The handshake of a client replaces it with the session.</summary>
    public IPeerHandler Handler { get; set; } = context.Handler;

    /// <summary>The number of requests for keys, groups and channels, which excludes heartbeats.</summary>
    public long DataRequests { get; private set; }

    /// <summary>The name of the member that has opened the connection, or null if it is not a member's.</summary>
    public string? SendingMember { get; set; }

    /// <summary>Called when <see cref="BufferedBytes"/> may have changed.</summary>
    public Action? OnBuffered { get; init; }

    /// <summary>Called with a description when the other side has violated the protocol.</summary>
    public Action<string>? OnViolation { get; init; }

    /// <summary>The connection's memory that no message budget covers, except for the receive buffer.</summary>
    public long BufferedBytes => connection.BufferedBytes + Volatile.Read(ref _transferBytes);

    private bool IsReaderSlow => _writer.QueuedBytes > MaxUnreadBytes;

    private bool IsOutOfMemory => BufferedBytes > 3 * MaxUnreadBytes && context.Memory.IsScarce;

    public void OnRequest(uint requestId, ReadOnlyMemory<byte> message)
    {
        // Copy the message, because the request holds slices of it and the receive buffer is reused.
        ProtocolError error = RequestCodec.Read(message.ToArray(), out PeerRequest? request);
        if (request is null)
        {
            connection.Reject(requestId, RejectionCode.Invalid, ProtocolErrorMessages.Describe(error));
            return;
        }

        if (request.Header.IsSharedFrame) request.Detach = CreateDetach(requestId);
        Count(request.Operation, request.Header.IsSharedFrame ? SharedFrame.CountCallers(request.Items[0].Value) : 1);
        Start(requestId, request, message.Length, isDetached: false);
    }

    public void OnLargeRequest(IncomingTransfer transfer)
    {
        if (!RequestCodec.TryReadHeader(transfer.Start.Head.Span, out PeerOperation operation, out PeerHeader header))
        {
            transfer.Dispose();
            connection.Reject(transfer.Id, RejectionCode.Invalid, "The request has no valid header.");
            return;
        }

        if (!_limiter.HasPermit(operation) || IsOutOfMemory)
        {
            transfer.Dispose();
            RejectAsBusy(transfer.Id);
            return;
        }

        // The message budget does not cover the head, nor a short body.
        int bytes = transfer.Start.Head.Length + (transfer.MayStream ? 0 : 2 * transfer.Start.BodyLength);
        CancellationTokenSource cancellation = RentCancellationSource();
        Count(operation);
        ValueTask<PeerReply> reply = HandleLargeAsync(transfer, operation, header, bytes, cancellation.Token);
        _ = ReplyWhenCompletedAsync(transfer.Id, operation, bytes, reply, cancellation);
    }

    public void OnCancel(uint requestId)
    {
        _writer.EndTransfer(requestId);
        connection.FindTransfer(requestId)?.Dispose();
        if (!_cancellable.TryRemove(requestId, out CancellationTokenSource? cancellation)) return;

        // Leave the I/O thread, because cancellation callbacks may block.
        context.Tasks.Defer(() =>
        {
            using (cancellation) cancellation.Cancel();
        });
    }

    /// <summary>Ends the replies that are overdue, and each other one as soon as it becomes overdue.</summary>
    public void BeginDraining() => _draining.TrySetResult();

    private static TimeSpan GetBudgetTimeout(in PeerHeader header) => header.WaitMilliseconds > 0
        ? Deadline.GetQueueTimeout(TimeSpan.FromMilliseconds(Math.Min(header.WaitMilliseconds, int.MaxValue)))
        : DefaultBudgetTimeout;

    private Action<int, PeerRequest> CreateDetach(uint frameId) => (position, request) =>
    {
        _writer.TryAdd(frameId, FrameType.Detached, (byte)position, static (first, frame) => frame.Write([first]));
        long bytes = request.Items.Sum(static item => FrameItem.Size + item.KeyBytes + item.Length);
        Start(frameId + 1 + (uint)position, request, (int)bytes, isDetached: true);
    };

    private void Start(uint requestId, PeerRequest request, int requestBytes, bool isDetached)
    {
        // 1. Reject the request if too many of its category are in progress. A rejected request has no effect.
        PeerOperation operation = request.Operation;
        if (!_limiter.HasPermit(operation))
        {
            RejectAsBusy(requestId);
            return;
        }

        // 2. Run the handler. Most requests complete synchronously and are answered here.
        request.BudgetTimeout = GetBudgetTimeout(request.Header);
        request.SendingMember = SendingMember;
        request.IsFromPreviousRelease = !connection.IsCurrentProtocol;
        CancellationTokenSource? cancellation = operation.IsCancellable() ? RentCancellationSource() : null;
        CancellationToken token = cancellation?.Token ?? closing;
        bool mustWait = isDetached || MustAwaitReader(operation);
        ValueTask<PeerReply> reply =
            mustWait ? HandleLaterAsync(request, isDetached, token) : HandleAsync(request, token);
        if (reply.IsCompletedSuccessfully)
        {
            SendReply(requestId, reply.Result, requestBytes);
            if (cancellation is not null) ReturnCancellationSource(cancellation);
            return;
        }

        // 3. The handler is still running. Send its reply later, so that this thread can continue reading.
        _ = ReplyWhenCompletedAsync(requestId, operation, requestBytes, reply, cancellation);
    }

    // A synchronous exception becomes a failed task, so that it fails only this request and not the connection.
    private ValueTask<PeerReply> HandleAsync(PeerRequest request, CancellationToken cancellationToken)
    {
        try
        {
            return Handler.HandleAsync(request, cancellationToken);
        }
        catch (Exception error)
        {
            return ValueTask.FromException<PeerReply>(error);
        }
    }

    private bool MustAwaitReader(PeerOperation operation) =>
        operation.HasLargeReplies() && (IsReaderSlow || connection.IsAwaitingReader);

    private async ValueTask<PeerReply> HandleLaterAsync(PeerRequest request, bool isDetached, CancellationToken token)
    {
        // A detached request lets its frame be answered first.
        if (isDetached) await Task.Yield();
        for (bool mustWait = MustAwaitReader(request.Operation); mustWait; mustWait = IsReaderSlow)
        {
            await connection.WhenReadAsync();
            token.ThrowIfCancellationRequested();
        }

        return await Handler.HandleAsync(request, token);
    }

    // A single value is passed to the handler as a stream, and any other message is read into memory first.
    private async ValueTask<PeerReply> HandleLargeAsync(
        IncomingTransfer transfer, PeerOperation operation, PeerHeader header, int bytes, CancellationToken token)
    {
        MessageBudgets budgets = context.Limits.Budgets;
        MemoryBudget budget = operation.IsUrgent() ? budgets.UrgentRequests : budgets.RequestsReceived;
        var deadline = Deadline.After(GetBudgetTimeout(header), context.Time);
        BudgetReservation reservation = BudgetReservation.None;
        AddTransferBytes(bytes + TransferOverheadBytes);
        try
        {
            PeerRequest? request = null;
            byte[]? pooled = null;
            bool mayStream = transfer.MayStream && !operation.NeedsValueInMemory();
            if (mayStream) RequestCodec.Read(transfer.Start.Head, transfer, out request);
            context.Limits.ThrowIfTooLong(transfer.Start, isStreamed: request is not null);
            if (request is not null)
            {
                await transfer.OpenAsync(budget, deadline.Remaining);
                transfer.AllowPause(); // The handler may wait for store memory, with a timeout of its own.
            }
            else
            {
                // The store has copied these values, and queues their keys, by the time the handler has a reply.
                bool isPooled = operation is PeerOperation.Set or PeerOperation.Replicate;
                (ArraySegment<byte> message, reservation) =
                    await transfer.ReadMessageAsync(budget, deadline.Remaining, isPooled);
                pooled = isPooled ? message.Array : null;
                ProtocolError error = RequestCodec.Read(message, out request);
                request = request?.PostponeDeadline(transfer.FlowControlDelay)
                    ?? throw new PeerException(PeerFailure.InvalidMessage, ProtocolErrorMessages.Describe(error));
            }

            request.BudgetTimeout = deadline.Remaining;
            request.SendingMember = SendingMember;
            request.IsFromPreviousRelease = !connection.IsCurrentProtocol;
            PeerReply reply = await Handler.HandleAsync(request, token);
            if (pooled is not null) ByteArrays.Return(pooled); // After an exception, the array may still have readers.
            return reply;
        }
        finally
        {
            reservation.Dispose();
            await transfer.DisposeAsync();
            AddTransferBytes(-bytes - TransferOverheadBytes);
        }
    }

    private async Task ReplyWhenCompletedAsync(
        uint requestId,
        PeerOperation operation,
        int requestBytes,
        ValueTask<PeerReply> replyTask,
        CancellationTokenSource? cancellation)
    {
        _limiter.Acquire(operation, requestBytes);
        if (cancellation is not null && !_cancellable.TryAdd(requestId, cancellation))
        {
            OnViolation?.Invoke("The peer sent a duplicate request ID.");
        }

        try
        {
            SendReply(requestId, await replyTask, requestBytes);
        }
        catch (PeerException notReceived) when (cancellation is not null)
        {
            // A large request has not arrived completely. The handler reports its own failures as statuses.
            RejectionCode code = notReceived.Failure switch
            {
                PeerFailure.TooLarge => RejectionCode.TooLarge,
                PeerFailure.InvalidMessage => RejectionCode.Invalid,
                _ => RejectionCode.Busy,
            };
            connection.Reject(requestId, code, notReceived.Message);
        }
        catch (CacheException unknown) when (unknown.Failure is CacheFailure.OutcomeUnknown)
        {
            PeerConnectionLog.OutcomeUnknown(context.Logger, operation, unknown.Message);
            connection.Reject(requestId, RejectionCode.Failed, unknown.Message);
        }
        catch (Exception error)
        {
            if (closing.IsCancellationRequested || cancellation is { IsCancellationRequested: true }) return;
            PeerConnectionLog.HandlerFailed(context.Logger, operation, error);
            connection.Reject(requestId, RejectionCode.Failed, "The member failed to handle the request; see its log.");
        }
        finally
        {
            _limiter.Release(operation, requestBytes);
            if (cancellation is not null && _cancellable.TryRemove(new(requestId, cancellation)))
            {
                ReturnCancellationSource(cancellation);
            }
        }
    }

    private void SendReply(uint requestId, PeerReply reply, int requestBytes)
    {
        long valueBytes = 0;
        foreach (ref readonly PeerResult result in reply.Results.AsSpan()) valueBytes += result.Bytes;
        bool mayFit = reply.IsStreamed ? reply.Results[0].Length == 0 : valueBytes <= FrameHeader.MaxSmallLength;
        if (valueBytes > 0 && IsOutOfMemory)
        {
            connection.Reject(requestId, RejectionCode.ReplyLost, "Too many replies are unread.");
        }
        else if (!mayFit
            || !_writer.TryAdd(requestId, FrameType.Reply, reply, ReplyCodec.Write, FrameHeader.MaxSmallLength))
        {
            context.Tasks.Observe(SendLargeReplyAsync(requestId, reply, requestBytes));
            return;
        }

        reply.Dispose();
        OnBuffered?.Invoke();
    }

    private async Task SendLargeReplyAsync(uint requestId, PeerReply reply, int requestBytes)
    {
        using PeerReply owned = reply;
        var transfer = OutgoingTransfer.Create(reply);
        Action abort = () => _writer.EndTransfer(requestId);
        transfer.OnProgress = () => reply.Reservation.MarkStalled(abort);
        transfer.OnProgress();

        // A streamed value refers to its key, and so keeps the request in memory.
        bool isReserved = reply.Reservation != BudgetReservation.None;
        long bytes = TransferOverheadBytes + (isReserved ? 0 : transfer.MemoryBytes + requestBytes);
        AddTransferBytes(bytes);

        // Early credit is no progress, because the receiver has not granted it.
        long unsentBytes = transfer.UnsentBytes - SendFlowControl.MaxEarlyBytes;
        _writer.StartTransfer(requestId, FrameType.LargeReply, transfer);
        TimeSpan timeout = TransferStart.GetTimeout(transfer.MessageLength);
        if (!await transfer.Ended.CompletesWithinAsync(timeout, context.Time, CancellationToken.None))
        {
            // The budget may now abort the transfer at any time.
            transfer.OnProgress = null;
            Task end = Task.WhenAny(transfer.Ended, _draining.Task);
            while (reply.IsStreamed && transfer.UnsentBytes < unsentBytes && !end.IsCompleted)
            {
                unsentBytes = transfer.UnsentBytes;
                await end.CompletesWithinAsync(TransferStart.OverdueInterval, context.Time, CancellationToken.None);
            }

            abort();
        }

        AddTransferBytes(-bytes);
        if (transfer.UnsentBytes == 0) return;
        connection.Reject(requestId, RejectionCode.ReplyLost, "The value was replaced, or was read too slowly.");

        // The store reports a replaced value or a disposed group in these ways. Any other error must be logged.
        if (transfer.Error is not (null or IOException or ObjectDisposedException)) throw transfer.Error;
    }

    private void Count(PeerOperation operation, int requests = 1)
    {
        if (operation.IsForOwner() || operation.IsBroadcast()) DataRequests += requests;
    }

    private void AddTransferBytes(long bytes)
    {
        Interlocked.Add(ref _transferBytes, bytes);
        OnBuffered?.Invoke();
    }

    private void RejectAsBusy(uint requestId)
    {
        context.Rejected.Add(1);
        connection.Reject(requestId, RejectionCode.Busy, "Too many requests of this kind are in progress.");
    }

    /// <summary>
    /// Returns a token source for one request, which is cancelled if the sender cancels that request or the connection
    /// closes. To avoid an allocation, reuses the source of an earlier request that was not cancelled.
    /// </summary>
    private CancellationTokenSource RentCancellationSource() =>
        Interlocked.Exchange(ref _spareCancellation, null) ?? CancellationTokenSource.CreateLinkedTokenSource(closing);

    private void ReturnCancellationSource(CancellationTokenSource cancellation) =>
        Interlocked.Exchange(ref _spareCancellation, cancellation)?.Dispose();
}
