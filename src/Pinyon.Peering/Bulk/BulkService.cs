using Grpc.Core;
using Microsoft.Extensions.Logging;
using Pinyon.Peering.Frames;
using Pinyon.Peering.Lanes.Serving;
using Pinyon.Peers;
using Pinyon.Peers.Budget;
using Ticket = Pinyon.Peering.Wire.Ticket;

namespace Pinyon.Peering.Bulk;

/// <summary>
/// The server side of bulk.proto. Executes large requests from other members, and returns deferred replies.
/// </summary>
internal sealed class BulkService(
    IPeerHandler handler, ParkedReplies parked, MessageBudgets budgets, PeeringOptions options, ILogger logger)
{
    /// <summary>
    /// The bytes of message budget that are reserved while a large value is streamed: one chunk in this process's
    /// buffer and one in the connection.
    /// </summary>
    private const int SentPieces = 2 * Chunk.MaxLength;

    /// <summary>The maximum duration of a call, which applies if the client sends a later deadline or none.</summary>
    private static readonly TimeSpan MaxCallTime = TimeSpan.FromSeconds(30);

    // A separate budget for urgent requests, such as invalidation and replication. Ordinary requests may be waiting for
    // them, so they must never queue behind ordinary requests.
    private readonly MessageBudget _urgent = new(options.MaxInFlightBytes / 4, options.TimeProvider);

    public Task AskAsync(IAsyncStreamReader<Chunk> request, IServerStreamWriter<Chunk> reply, ServerCallContext call) =>
        LimitAsync(call, limits => AskAsync(request, reply, limits));

    public Task FetchAsync(Ticket ticket, IServerStreamWriter<Chunk> reply, ServerCallContext call) =>
        LimitAsync(call, async limits =>
        {
            using PeerReply waiting = parked.Take(ticket.Number)
                ?? throw new RpcException(new Status(StatusCode.NotFound, "No deferred reply has this ID."));
            using OutgoingMessage message = Encode(waiting);
            limits.BeginTransfer(options.MaxMessageBytes);
            await SendAsync(message, waiting, reply, limits);
        });

    private async Task LimitAsync(ServerCallContext call, Func<CallLimits, Task> handleCall)
    {
        // gRPC enforces only the client's deadline. Use a separate timer that also enforces this node's limits.
        TimeSpan left = call.Deadline - options.GrpcTime.GetUtcNow().UtcDateTime;
        var timeout = TimeSpan.FromTicks(Math.Clamp(left.Ticks, 0, MaxCallTime.Ticks));
        using var limits = new CallLimits(options.TimeProvider, timeout, call.CancellationToken);
        try
        {
            await handleCall(limits);
        }
        catch (PeerException refusal)
        {
            throw BulkFaults.ToStatus(refusal);
        }
        catch (Exception fault) when (fault is not RpcException && limits.Reason is { } reason)
        {
            throw BulkFaults.ToStatus(reason);
        }
        catch (IOException fault)
        {
            // Either the value was replaced while the member was reading it slowly, or the member has disconnected.
            throw BulkFaults.ToStatus(new PeerException(PeerFailure.Busy, fault.Message));
        }
    }

    private async Task AskAsync(IAsyncStreamReader<Chunk> chunks, IServerStreamWriter<Chunk> reply, CallLimits limits)
    {
        // 1. Read the first chunk, which contains the message's length and operation. The call times out early if this
        //    chunk does not arrive promptly.
        var message = new IncomingMessage(chunks, limits, options.MaxMessageBytes);
        limits.Pace();
        await message.BeginAsync();
        limits.Rest();

        // 2. A single large value is left in the stream for the handler to read. Any other message is read completely,
        //    after reserving its length in the message budget.
        using BudgetShare share = TryReadHead(message, out PeerRequest? request)
            ? BudgetShare.None
            : await limits.TakeAsync(BudgetFor(message), message.Length, limits.Patience);
        if (request is null)
        {
            WireFault fault = RequestCodec.Read(await message.ReadAsync(), out request);
            if (fault is not WireFault.None) throw new PeerException(PeerFailure.Broken, WireFaultText.Describe(fault));
        }

        // 3. Execute the request and send the reply. The request's budget is released as soon as the reply is encoded.
        using PeerReply answer = await HandleAsync(request!, share, limits);
        using OutgoingMessage encoded = Encode(answer);
        share.Dispose();
        await SendAsync(encoded, answer, reply, limits);
    }

    private static bool TryReadHead(IncomingMessage message, out PeerRequest? request)
    {
        request = null;
        if (!message.TryBeginValue(out ReadOnlyMemory<byte> head, out IncomingValue? value)) return false;
        WireFault fault = RequestCodec.Read(head, value, out PeerRequest? begun);
        if (fault is not WireFault.None) return false;
        if (begun!.Operation is PeerOperation.Update) return false; // An update needs its whole value in memory.

        message.SkipHead(head.Length);
        request = begun;
        return true;
    }

    private MessageBudget BudgetFor(IncomingMessage message) =>
        RequestCodec.IsUrgent(message.Start) ? _urgent : budgets.RequestsTaken;

    /// <summary>
    /// Sends an encoded reply. If the reply has a large value, streams that value directly from where it is stored.
    /// </summary>
    private async Task SendAsync(
        OutgoingMessage message, PeerReply reply, IServerStreamWriter<Chunk> chunks, CallLimits limits)
    {
        ValueStream? value = reply.IsStreamed ? reply.Results[0].Stream : null;
        using BudgetShare pieces = await limits.TakeAsync(
            budgets.RepliesSent, value is null ? 0 : SentPieces, limits.Patience);
        await message.SendAsync(chunks, value, limits);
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
    private async Task<PeerReply> HandleAsync(PeerRequest request, BudgetShare share, CallLimits limits)
    {
        request.Patience = limits.Patience;
        Task<PeerReply> running = handler.AnswerAsync(request, limits.Token).AsTask();
        try
        {
            return await running.WaitAsync(limits.Token);
        }
        catch (OperationCanceledException)
        {
            _ = OutliveAsync(running, request.Operation, share.Move());
            throw;
        }
    }

    /// <summary>
    /// Waits for a handler that is still running after its call has been cancelled, then discards the reply and
    /// releases the request's message budget.
    /// </summary>
    private async Task OutliveAsync(Task<PeerReply> running, PeerOperation operation, BudgetShare share)
    {
        using (share)
        {
            try
            {
                (await running).Dispose();
            }
            catch (OperationCanceledException)
            {
                // The handler eventually observed the cancellation.
            }
            catch (Exception fault)
            {
                BulkLog.AbandonedHandlerFailed(logger, operation, fault);
            }
        }
    }
}
