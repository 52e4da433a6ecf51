using Grpc.Core;
using Microsoft.Extensions.Logging;
using Pinyon.Messages;
using Pinyon.Messages.Budget;
using Pinyon.Peering.Codecs;
using Pinyon.Peering.Connections.Serving;
using FetchRequest = Pinyon.Peering.Wire.FetchRequest;

namespace Pinyon.Peering.Bulk;

/// <summary>
/// The server side of bulk.proto. Executes large requests from other members, and returns deferred replies.
/// </summary>
internal sealed class BulkService(
    IPeerHandler handler,
    DeferredReplyStore deferredReplies,
    MessageBudgets budgets,
    PeeringOptions options,
    ILogger logger)
{
    /// <summary>
    /// The bytes of message budget that are reserved while a large value is streamed: one chunk in this process's
    /// buffer and one in the connection.
    /// </summary>
    private const int StreamingReservationBytes = 2 * Chunk.MaxLength;

    /// <summary>The maximum duration of a call, which applies if the client sends a later deadline or none.</summary>
    private static readonly TimeSpan MaxCallTimeout = TimeSpan.FromSeconds(30);

    // A separate budget for urgent requests, such as invalidation and replication. Ordinary requests may be waiting for
    // them, so they must never queue behind ordinary requests.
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
            timeouts.BeginTransfer(options.MaxMessageBytes);
            await SendAsync(message, deferred, reply, timeouts);
        });

    private async Task RunWithTimeoutsAsync(ServerCallContext call, Func<BulkCallTimeouts, Task> handleCall)
    {
        // gRPC enforces only the client's deadline. Use a separate timer that also enforces this node's limits.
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
            // Either the value was replaced while the member was reading it slowly, or the member has disconnected.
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

        // 2. A single large value is left in the stream for the handler to read. Any other message is read completely,
        //    after reserving its length in the message budget.
        using BudgetReservation reservation = TryReadHead(message, out PeerRequest? request)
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

        // 3. Execute the request and send the reply. The request's budget is released as soon as the reply is encoded.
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

        // An update needs its whole value in memory.
        if (partialRequest!.Operation is PeerOperation.Update) return false;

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
        var message = new OutgoingMessage(options.MaxMessageBytes);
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
        request.BudgetTimeout = timeouts.WaitTimeout;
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
    /// Waits for a handler that is still running after its call has been cancelled, then discards the reply and
    /// releases the request's message budget.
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
                // The handler eventually observed the cancellation.
            }
            catch (Exception error)
            {
                BulkLog.AbandonedHandlerFailed(logger, operation, error);
            }
        }
    }
}
