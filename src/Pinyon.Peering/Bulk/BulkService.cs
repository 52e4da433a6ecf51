using Grpc.Core;
using Microsoft.Extensions.Logging;
using Pinyon.Messages;
using Pinyon.Messages.Budget;
using Pinyon.Peering.Codecs;
using Pinyon.Peering.Connections.Serving;
using FetchRequest = Pinyon.Peering.Wire.FetchRequest;

namespace Pinyon.Peering.Bulk;

/// <summary>
/// Implements the gRPC service of bulk.proto. It executes large requests from other members, and lets members fetch
/// replies that were too large for their peer connection.
/// </summary>
internal sealed class BulkService(
    IPeerHandler handler,
    DeferredReplyStore deferredReplies,
    MessageBudgets budgets,
    PeeringOptions options,
    ILogger logger)
{
    /// <summary>
    /// The number of bytes that a reply reserves in the message budget while it streams a large value. Only two chunks
    /// are in memory at a time: one in the send buffer and one in the connection.
    /// </summary>
    private const int StreamingReservationBytes = 2 * Chunk.MaxLength;

    /// <summary>The maximum duration of a call, which applies if the client sends a later deadline or none.</summary>
    private static readonly TimeSpan MaxCallTimeout = TimeSpan.FromSeconds(30);

    // A separate memory budget for urgent requests, such as invalidation and replication. An ordinary request may hold
    // its memory while it waits for an urgent request, so sharing one budget could cause a deadlock.
    private readonly MessageBudget _urgentBudget = new(options.MaxInFlightBytes / 4, options.TimeProvider);

    public Task HandleCallAsync(
        IAsyncStreamReader<Chunk> request, IServerStreamWriter<Chunk> reply, ServerCallContext call) =>
        RunWithTimeoutsAsync(call, timeouts => HandleCallAsync(request, reply, timeouts));

    public Task FetchAsync(FetchRequest request, IServerStreamWriter<Chunk> reply, ServerCallContext call) =>
        RunWithTimeoutsAsync(call, async timeouts =>
        {
            using PeerReply deferred = deferredReplies.Remove(request.ReplyId)
                ?? throw new RpcException(new Status(StatusCode.NotFound, "No deferred reply has this ID."));
            using OutgoingMessage message = Encode(deferred);
            long streamedBytes = deferred.IsStreamed ? deferred.Results[0].Length : 0;
            timeouts.BeginTransfer(Math.Max(streamedBytes, options.MaxBufferedMessageBytes));
            await SendAsync(message, deferred, reply, timeouts);
        });

    private async Task RunWithTimeoutsAsync(ServerCallContext call, Func<BulkCallTimeouts, Task> handleCall)
    {
        // Run the call under this node's own timer, and cap its duration at MaxCallTimeout. gRPC alone would enforce
        // only the client's deadline, which may be far away or missing.
        TimeSpan remaining = call.Deadline - options.GrpcTime.GetUtcNow().UtcDateTime;
        var timeout = TimeSpan.FromTicks(Math.Clamp(remaining.Ticks, 0, MaxCallTimeout.Ticks));
        using var timeouts = new BulkCallTimeouts(options.TimeProvider, timeout, call.CancellationToken);
        try
        {
            await handleCall(timeouts);
        }
        catch (PeerException rejection)
        {
            throw BulkStatusMapper.ToStatus(rejection);
        }
        catch (Exception error) when (error is not RpcException && timeouts.CancellationReason is { } reason)
        {
            throw BulkStatusMapper.ToStatus(reason);
        }
        catch (IOException error)
        {
            // Report an I/O error as "busy". Either the cached value was replaced while the member was still reading
            // it, or the member has disconnected.
            throw BulkStatusMapper.ToStatus(new PeerException(PeerFailure.Busy, error.Message));
        }
    }

    private async Task HandleCallAsync(
        IAsyncStreamReader<Chunk> chunks, IServerStreamWriter<Chunk> reply, BulkCallTimeouts timeouts)
    {
        // 1. Read the first chunk, which contains the message's length and operation. The call times out early if this
        //    chunk does not arrive promptly.
        var message = new IncomingMessage(chunks, timeouts, options.MaxMessageBytes);
        timeouts.StartProgressTimeout();
        await message.ReadFirstChunkAsync();
        timeouts.StopProgressTimeout();

        // 2. Decode the request. If it carries a single large value, leave the value in the stream for the handler.
        //    Otherwise reserve the message's length in the message budget, and read the whole message into memory.
        bool isStreamed = TryReadHead(message, out PeerRequest? request);
        if (!isStreamed) IncomingMessage.ThrowIfTooLong(message.Length, options.MaxBufferedMessageBytes);
        using BudgetReservation reservation = isStreamed
            ? BudgetReservation.None
            : await timeouts.ReserveAsync(BudgetFor(message), message.Length, timeouts.WaitTimeout);
        if (request is null)
        {
            ProtocolError error = RequestCodec.Read(await message.ReadAsync(), out request);
            if (error is not ProtocolError.None)
            {
                throw new PeerException(PeerFailure.InvalidMessage, ProtocolErrorMessages.Describe(error));
            }
        }

        // 3. Execute the request and send the reply. Release the request's reserved memory as soon as the reply is
        //    encoded, because sending can take a long time.
        using PeerReply response = await HandleAsync(request!, reservation, timeouts);
        using OutgoingMessage encoded = Encode(response);
        reservation.Dispose();
        await SendAsync(encoded, response, reply, timeouts);
    }

    private static bool TryReadHead(IncomingMessage message, out PeerRequest? request)
    {
        request = null;
        if (!message.TryBeginValue(out ReadOnlyMemory<byte> head, out IncomingValue? value)) return false;
        ProtocolError error = RequestCodec.Read(head, value, out PeerRequest? partialRequest);
        if (error is not ProtocolError.None) return false;

        if (partialRequest!.Operation.NeedsValueInMemory()) return false;

        message.SkipHead(head.Length);
        request = partialRequest;
        return true;
    }

    private MessageBudget BudgetFor(IncomingMessage message) =>
        RequestCodec.IsUrgent(message.FirstBytes) ? _urgentBudget : budgets.RequestsReceived;

    /// <summary>
    /// Sends an encoded reply. If the reply has a large value, streams that value directly from where it is stored.
    /// </summary>
    private async Task SendAsync(
        OutgoingMessage message, PeerReply reply, IServerStreamWriter<Chunk> chunks, BulkCallTimeouts timeouts)
    {
        ValueStream? value = reply.IsStreamed ? reply.Results[0].Stream : null;
        using BudgetReservation reservation = await timeouts.ReserveAsync(
            budgets.RepliesSent, value is null ? 0 : StreamingReservationBytes, timeouts.WaitTimeout);
        await message.SendAsync(chunks, value, timeouts);
    }

    private OutgoingMessage Encode(PeerReply reply)
    {
        var message = new OutgoingMessage(reply.IsStreamed ? options.MaxMessageBytes : options.MaxBufferedMessageBytes);
        ReplyCodec.Write(reply, message);
        return message;
    }

    /// <summary>
    /// Runs the request handler, and stops waiting when the call is cancelled or times out, even if the handler ignores
    /// its cancellation token.
    /// </summary>
    private async Task<PeerReply> HandleAsync(
        PeerRequest request, BudgetReservation reservation, BulkCallTimeouts timeouts)
    {
        request.BudgetTimeout = Deadline.GetQueueTimeout(timeouts.WaitTimeout);
        Task<PeerReply> running = handler.HandleAsync(request, timeouts.Token).AsTask();
        try
        {
            return await running.WaitAsync(timeouts.Token);
        }
        catch (OperationCanceledException)
        {
            _ = ObserveAbandonedHandlerAsync(running, request.Operation, reservation.Transfer());
            throw;
        }
    }

    /// <summary>
    /// Waits for a request handler that is still running after its gRPC call was cancelled. Then discards the handler's
    /// reply, and releases the memory that the request reserved in the message budget.
    /// </summary>
    private async Task ObserveAbandonedHandlerAsync(
        Task<PeerReply> running, PeerOperation operation, BudgetReservation reservation)
    {
        using (reservation)
        {
            try
            {
                (await running).Dispose();
            }
            catch (OperationCanceledException)
            {
                // Ignore the exception: the handler has stopped because the call was cancelled.
            }
            catch (Exception error)
            {
                BulkLog.AbandonedHandlerFailed(logger, operation, error);
            }
        }
    }
}
