using System.Net;
using System.Net.Security;
using Grpc.Core;
using Grpc.Net.Client;
using Pinyon.Peering.Frames;
using Pinyon.Peering.Wire;
using Pinyon.Peers;
using Pinyon.Peers.Budget;

namespace Pinyon.Peering.Bulk;

/// <summary>Exchanges long messages with one member over HTTP/2.</summary>
/// <remarks>
/// A connection with calls on it is pinged after a second of silence, and given up when a second passes without an
/// answer, so a frozen or cut-off member fails its calls within two seconds, whatever their own deadlines (R6).
/// </remarks>
internal sealed class BulkClient : IDisposable
{
    public const int StreamWindow = 1 << 20;

    /// <summary>What a member may send of a reply before it is read. A long value takes as much of the message budget,
    /// for as long as it is read: a client of this node may read slowly.</summary>
    private const int ReplyWindow = 256 << 10;

    /// <summary>What a port takes of all streams of a connection before it reads them.</summary>
    public const int ConnectionWindow = 8 << 20;

    /// <summary>
    /// What may lie unread at the member. Requests that wait there for message budget would otherwise fill the window
    /// of the connection, and the one that has its budget could not send the rest.
    /// </summary>
    private const int MaxUnread = (ConnectionWindow / 2) - StreamWindow;

    private static readonly TimeSpan KeepAlive = TimeSpan.FromSeconds(1);

    private readonly Member _member;
    private readonly PeeringOptions _options;
    private readonly MessageBudgets _budgets;
    private readonly MessageBudget _unread;
    private readonly GrpcChannel? _channel;
    private readonly CallInvoker _calls;

    // Never disposed: it has neither a timer nor a wait handle, and calls may register with it at any time.
    private readonly CancellationTokenSource _closed = new();
    private volatile bool _isClosed;   // before that is cancelled

    // Without `calls`, which carry its messages in a simulated world, it has connections of its own.
    public BulkClient(
        Member member, PeeringOptions options, MessageBudgets budgets, CallInvoker? calls = null)
    {
        _member = member;
        _options = options;
        _budgets = budgets;
        _unread = new MessageBudget(MaxUnread, options.TimeProvider);
        _channel = calls is null ? MakeChannel(member, options) : null;
        _calls = calls ?? _channel!.CreateCallInvoker();
    }

    /// <summary>Asks the member and waits for its reply, at most for <paramref name="timeout"/>.</summary>
    /// <exception cref="PeerException">No usable reply came.</exception>
    /// <exception cref="OperationCanceledException">The caller cancelled the call.</exception>
    public ValueTask<PeerReply> AskAsync(
        PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken) =>
        LimitAsync(limits => AskAsync(request, limits), timeout, cancellationToken);

    /// <summary>Fetches a reply that waits at the member.</summary>
    /// <param name="ticket">What the member named instead of the reply.</param>
    /// <param name="timeout">The longest wait.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="PeerException">No usable reply came.</exception>
    /// <exception cref="OperationCanceledException">The caller cancelled the call.</exception>
    public ValueTask<PeerReply> FetchAsync(ulong ticket, TimeSpan timeout, CancellationToken cancellationToken) =>
        LimitAsync(limits => FetchAsync(ticket, limits), timeout, cancellationToken);

    /// <summary>Closes the connections; calls on them end as unreachable.</summary>
    public void Dispose()
    {
        _isClosed = true;
        _ = EndCallsAsync();
        _channel?.Dispose();
    }

    private async Task EndCallsAsync()
    {
        await Task.Yield();   // a caller that blocks when its call ends must not delay the closing
        _closed.Cancel();
    }

    private static GrpcChannel MakeChannel(Member member, PeeringOptions options)
    {
        var address = new UriBuilder(Uri.UriSchemeHttp, member.Address.Host, member.Address.Port);
        return GrpcChannel.ForAddress(address.Uri, new GrpcChannelOptions
        {
            HttpHandler = MakeHandler(member, options),
            DisposeHttpClient = true,
            MaxReceiveMessageSize = Chunk.MaxLength,
            CompressionProviders = [],
        });
    }

    private static SocketsHttpHandler MakeHandler(Member member, PeeringOptions options) => new()
    {
        UseProxy = false,
        UseCookies = false,
        AllowAutoRedirect = false,
        AutomaticDecompression = DecompressionMethods.None,
        ActivityHeadersPropagator = null,
        ConnectTimeout = options.ConnectTimeout,
        EnableMultipleHttp2Connections = true,
        PooledConnectionIdleTimeout = TimeSpan.FromMinutes(1),
        KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests,
        KeepAlivePingDelay = KeepAlive,
        KeepAlivePingTimeout = KeepAlive,
        InitialHttp2StreamWindowSize = ReplyWindow,

        // Encrypted here and not by an https address, so that each connection uses the certificates as they are then.
        ConnectCallback = (_, cancellationToken) => PeerSocket.ConnectAsync(
            member.Address, options.Identity, member.Name, SslApplicationProtocol.Http2, cancellationToken),
    };

    /// <summary>The member gets the deadline too, by the clock of gRPC.</summary>
    private CallOptions Until(CallLimits limits) => new(
        deadline: (_options.GrpcTime.GetUtcNow() + limits.Remaining).UtcDateTime, cancellationToken: limits.Token);

    private static long LengthOf(PeerRequest request)
    {
        long bytes = 0;
        for (int i = 0; i < request.Items.Length; i++)
        {
            PeerItem item = request.Items[i];
            bytes += item.Key.Bytes.Length + item.Length;
        }

        return bytes;
    }

    private async ValueTask<PeerReply> AskAsync(PeerRequest request, CallLimits limits)
    {
        // 1 Take the message budget before the request is copied into chunks. A single long value is not copied.
        long length = LengthOf(request);
        OutgoingMessage.ThrowIfTooLong(length, _options.MaxMessageBytes);
        bool isUrgent = request.Operation.IsUrgent();
        using BudgetShare unread = await limits.TakeAsync(
            isUrgent ? MessageBudgets.Unbounded.RequestsSent : _unread,
            Math.Min(length, StreamWindow),
            limits.Remaining);
        MessageBudgets from = isUrgent ? MessageBudgets.Unbounded : _budgets;
        ValueStream? value = request.Items is [{ Length: > PeerResult.LongestInMemory } only]
            ? only.Stream ?? new ValueInMemory(only.Value)
            : null;
        using BudgetShare share = await limits.TakeAsync(
            from.RequestsSent, length - (value?.Length ?? 0), limits.Remaining);

        // 2 Send the request.
        var call = _calls.AsyncDuplexStreamingCall(BulkMethods.Ask, host: null, Until(limits));
        if (value is not null)
        {
            request = request with { Items = [request.Items[0] with { Value = default, Stream = value }] };
        }

        try
        {
            await SendAsync(request, value, call.RequestStream, limits);
        }
        catch
        {
            call.Dispose();
            throw;
        }

        share.Dispose();

        // 3 Read the reply. One without values needs no budget, so that a write that was applied never fails as busy.
        MessageBudgets to = request.Operation.HasLongReplies() ? from : MessageBudgets.Unbounded;
        return await ReadAsync(call, call.ResponseStream, to.RepliesTaken, limits);
    }

    private async ValueTask<PeerReply> FetchAsync(ulong ticket, CallLimits limits)
    {
        // The member sends a window of it at once, so there has to be room for that before it is asked.
        BudgetShare window = await limits.TakeAsync(_budgets.RepliesTaken, ReplyWindow, limits.Remaining);
        try
        {
            // The reply is there: what it takes to read it is another matter than the time of the request.
            var options = new CallOptions(cancellationToken: limits.Token);
            var call = _calls.AsyncServerStreamingCall(
                BulkMethods.Fetch, host: null, options, new Ticket { Number = ticket });
            return await ReadAsync(call, call.ResponseStream, _budgets.RepliesTaken, limits, window);
        }
        catch
        {
            window.Dispose();
            throw;
        }
    }

    private async Task SendAsync(
        PeerRequest request, ValueStream? value, IClientStreamWriter<Chunk> chunks, CallLimits limits)
    {
        using var message = new OutgoingMessage(_options.MaxMessageBytes);
        RequestCodec.Write(request, message);
        try
        {
            await message.SendAsync(chunks, value, limits);
            await chunks.CompleteAsync();
        }
        catch (Exception fault) when (fault is RpcException or OperationCanceledException or InvalidOperationException)
        {
            // The member answered before it had read everything, or is gone: reading the reply says which.
        }
    }

    /// <returns>The reply. If it has a stream, call, limits and window end with it; else the call has ended.</returns>
    private async ValueTask<PeerReply> ReadAsync(
        IDisposable call,
        IAsyncStreamReader<Chunk> chunks,
        MessageBudget budget,
        CallLimits limits,
        BudgetShare? window = null)
    {
        PeerReply? streamed = null;
        try
        {
            var message = new IncomingMessage(chunks, limits, _options.MaxMessageBytes);
            await message.BeginAsync();
            if (message.TryBeginValue(out ReadOnlyMemory<byte> head, out IncomingValue? value)
                && ReplyCodec.Read(head, value, out PeerReply? begun) is WireFault.None)
            {
                window ??= await limits.TakeAsync(
                    _budgets.RepliesTaken, Math.Min(message.Length, ReplyWindow), limits.Remaining);
                window.ShrinkTo(message.Length);
                streamed = begun;
                message.SkipHead(head.Length);
                limits.BeginTransfer(message.Length);
                value.Fault = fault => Name(fault as PeerException ?? limits.Reason ?? Translate(fault));
                value.Own(call, limits, window);
                return streamed!;
            }

            window?.Dispose();   // it is needed as a whole
            using BudgetShare share = await limits.TakeAsync(budget, message.Length, limits.Remaining);
            WireFault fault = ReplyCodec.Read(await message.ReadAsync(), out PeerReply? reply);
            if (fault is not WireFault.None)
            {
                throw new PeerException(PeerFailure.Broken, $"it cannot be read: {WireFaultText.Describe(fault)}");
            }

            return reply!;
        }
        catch (PeerException fault)
        {
            // Too large is a request, never a reply that this node does not take.
            PeerFailure failure = fault.Failure is PeerFailure.TooLarge ? PeerFailure.Broken : fault.Failure;
            throw new PeerException(failure, $"its answer was not taken: {fault.Message}") { WasOfReply = true };
        }
        finally
        {
            if (streamed is null) call.Dispose();
        }
    }

    private async ValueTask<PeerReply> LimitAsync(
        Func<CallLimits, ValueTask<PeerReply>> call, TimeSpan timeout, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var limits = new CallLimits(_options.TimeProvider, timeout, cancellationToken, _closed.Token);
        bool isStreamed = false;
        try
        {
            limits.Token.ThrowIfCancellationRequested();
            PeerReply reply = await call(limits);
            isStreamed = reply.IsStreamed;
            return reply;
        }
        catch (PeerException fault)
        {
            throw Name(fault);
        }
        catch (Exception fault)
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw Name(limits.Reason ?? Translate(fault));
        }
        finally
        {
            if (!isStreamed) limits.Dispose();
        }
    }

    /// <summary>The same failure with a message that names the member.</summary>
    private PeerException Name(PeerException fault) => PeerFailureText.Make(
        fault.Failure, _member, fault.Message, fault.InnerException, fault.WasNeverSent, fault.WasOfReply);

    private PeerException Translate(Exception fault) => fault is RpcException status && !_isClosed
        ? BulkFaults.FromStatus(status, _options.ConnectTimeout)
        : new PeerException(PeerFailure.Unreachable, _isClosed ? CallLimits.ClosedHere : fault.Message, fault);
}
