using System.Net;
using System.Net.Security;
using Grpc.Core;
using Grpc.Net.Client;
using Pinyon.Messages;
using Pinyon.Messages.Budget;
using Pinyon.Peering.Codecs;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Identity;
using Pinyon.Peering.Wire;

namespace Pinyon.Peering.Bulk;

/// <summary>Sends large requests to one member, and fetches large replies from it, using gRPC over HTTP/2.</summary>
/// <remarks>
/// A connection with active calls is pinged after one second without incoming data, and closed if nothing arrives for
/// another second. Calls to a frozen or partitioned member therefore fail within two seconds, regardless of their own
/// deadlines.
/// </remarks>
internal sealed class BulkClient : IDisposable
{
    /// <summary>
    /// The server's HTTP/2 flow-control window for one stream, in bytes. A larger window would let a peer make the
    /// server buffer more unread data.
    /// </summary>
    public const int StreamWindow = 1 << 20;

    /// <summary>
    /// The client's HTTP/2 flow-control window: how many bytes of a reply the member may send before this node reads
    /// them. The window is small because a streamed reply reserves this many bytes of the message budget until it has
    /// been read completely, which can take a long time.
    /// </summary>
    private const int ReplyWindow = 256 << 10;

    /// <summary>
    /// The server's HTTP/2 flow-control window for a whole connection: how many unread bytes it buffers across all
    /// streams.
    /// </summary>
    public const int ConnectionWindow = 8 << 20;

    /// <summary>
    /// The maximum number of request bytes that this client sends ahead of what the member has read. The member does
    /// not read a request while that request waits for memory. Without this limit, such waiting requests could fill the
    /// connection's flow-control window, and so block the request whose completion would free the memory.
    /// </summary>
    private const int MaxUnreadBytes = (ConnectionWindow / 2) - StreamWindow;

    private static readonly TimeSpan KeepAlive = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(1);

    private readonly Member _member;
    private readonly PeeringOptions _options;
    private readonly MessageBudgets _budgets;
    private readonly MessageBudget _unreadBudget;
    private readonly Lock _channelLock = new();
    private GrpcChannel? _channel;
    private CallInvoker _invoker;
    private PeerCredentials? _credentials;

    // This token source is never disposed, because a call may register a callback on it at any time. It has neither a
    // timer nor a wait handle, so nothing leaks.
    private readonly CancellationTokenSource _closed = new();
    private volatile bool _isClosed; // Set by Dispose before it cancels the active calls.

    // Simulation tests pass an invoker that carries the messages without a network. If the invoker is null, the client
    // creates its own gRPC channel.
    public BulkClient(
        Member member, PeeringOptions options, MessageBudgets budgets, CallInvoker? invoker = null)
    {
        _member = member;
        _options = options;
        _budgets = budgets;
        _unreadBudget = new MessageBudget(MaxUnreadBytes, options.TimeProvider);
        _credentials = options.Identity?.Credentials;
        _channel = invoker is null ? CreateChannel(member, options) : null;
        _invoker = invoker ?? _channel!.CreateCallInvoker();
    }

    /// <summary>Sends a request to the member and waits up to <paramref name="timeout"/> for the reply.</summary>
    /// <exception cref="PeerException">No valid reply arrived.</exception>
    /// <exception cref="OperationCanceledException">The caller cancelled the call.</exception>
    public ValueTask<PeerReply> CallAsync(
        PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken) =>
        CallAsync(request, timeout, onSending: null, cancellationToken);

    /// <summary>
    /// Sends a request like <see cref="CallAsync(PeerRequest, TimeSpan, CancellationToken)"/>, and calls
    /// <paramref name="onSending"/> when the request no longer waits for this node's message budget.
    /// </summary>
    public ValueTask<PeerReply> CallAsync(
        PeerRequest request, TimeSpan timeout, Action? onSending, CancellationToken cancellationToken) =>
        RunWithTimeoutsAsync(timeouts => CallAsync(request, onSending, timeouts), timeout, cancellationToken);

    /// <summary>Fetches a reply that the member deferred because it was too large for the peer connection.</summary>
    /// <param name="replyId">The reply ID that the member sent instead of the reply.</param>
    /// <param name="timeout">The maximum time to wait.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="PeerException">No valid reply arrived.</exception>
    /// <exception cref="OperationCanceledException">The caller cancelled the call.</exception>
    public ValueTask<PeerReply> FetchAsync(ulong replyId, TimeSpan timeout, CancellationToken cancellationToken) =>
        RunWithTimeoutsAsync(timeouts => FetchAsync(replyId, timeouts), timeout, cancellationToken);

    /// <summary>Closes the HTTP/2 connections. Active calls fail as unreachable.</summary>
    public void Dispose()
    {
        _isClosed = true;
        _ = CancelCallsAsync();
        lock (_channelLock) _channel?.Dispose();
    }

    // Opens a new channel if the credentials have changed. Disposing the previous channel would abort its running
    // calls, so ConnectionRevoker closes its connections later.
    private CallInvoker GetInvoker()
    {
        lock (_channelLock)
        {
            PeerCredentials? current = _options.Identity?.Credentials;
            if (current == _credentials || _isClosed) return _invoker;
            _credentials = current;
            _channel = CreateChannel(_member, _options);
            return _invoker = _channel.CreateCallInvoker();
        }
    }

    private async Task CancelCallsAsync()
    {
        await Task.Yield(); // Cancel on another thread, so that a caller's blocking continuation cannot delay Dispose.
        _closed.Cancel();
    }

    private static GrpcChannel CreateChannel(Member member, PeeringOptions options)
    {
        var address = new UriBuilder(Uri.UriSchemeHttp, member.Address.Host, member.Address.Port);
        return GrpcChannel.ForAddress(address.Uri, new GrpcChannelOptions
        {
            HttpHandler = CreateHandler(member, options),
            DisposeHttpClient = true,
            MaxReceiveMessageSize = Chunk.MaxLength,
            CompressionProviders = [],
        });
    }

    private static SocketsHttpHandler CreateHandler(Member member, PeeringOptions options) => new()
    {
        UseProxy = false,
        UseCookies = false,
        AllowAutoRedirect = false,
        AutomaticDecompression = DecompressionMethods.None,
        ActivityHeadersPropagator = null,
        ConnectTimeout = options.ConnectTimeout,
        EnableMultipleHttp2Connections = true,
        PooledConnectionIdleTimeout = IdleTimeout,
        KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests,
        KeepAlivePingDelay = KeepAlive,
        KeepAlivePingTimeout = KeepAlive,
        InitialHttp2StreamWindowSize = ReplyWindow,

        // Perform the TLS handshake in this callback instead of using an https address, so that each new connection
        // uses the latest certificates.
        ConnectCallback = (_, cancellationToken) => ConnectAsync(member, options, cancellationToken),
    };

    /// <summary>
    /// Opens a bulk connection, and verifies that the intended member answers before HTTP/2 starts on it.
    /// </summary>
    private static async ValueTask<Stream> ConnectAsync(
        Member member, PeeringOptions options, CancellationToken cancellationToken)
    {
        Stream stream = await PeerSocket.ConnectAsync(
            member.Address, options.Identity, member.Name, SslApplicationProtocol.Http2, cancellationToken);
        try
        {
            await stream.WriteAsync(new[] { HelloMessage.BulkMarker }, cancellationToken);
            await HelloExchange.RunAsync(
                stream, options.Verifier, HelloRecipient.FromMember(member), cancellationToken);
            return stream;
        }
        catch
        {
            await stream.DisposeAsync();
            throw;
        }
    }

    /// <summary>
    /// Creates gRPC call options that pass the call's deadline to the member and carry its cancellation token.
    /// </summary>
    private CallOptions CreateCallOptions(BulkCallTimeouts timeouts) => new(
        deadline: (_options.GrpcTime.GetUtcNow() + timeouts.Remaining).UtcDateTime, cancellationToken: timeouts.Token);

    private static long LengthOf(PeerRequest request)
    {
        long bytes = 0;
        for (int i = 0; i < request.Items.Length; i++)
        {
            PeerItem item = request.Items[i];
            bytes += item.KeyBytes + item.Length;
        }

        return bytes;
    }

    private async ValueTask<PeerReply> CallAsync(PeerRequest request, Action? onSending, BulkCallTimeouts timeouts)
    {
        // 1. Reserve memory for the request in the message budget, before the request is copied into chunks.
        //    A single large value is streamed without being copied, so its length is not reserved.
        long length = LengthOf(request);
        bool isCollection = request.Items is [{ Type: not EntryType.String }];
        int maxLength = isCollection ? _options.MaxMessageBytes : _options.MaxBufferedMessageBytes;
        OutgoingMessage.ThrowIfTooLong(length, maxLength);
        bool isUrgent = request.Operation.IsUrgent();
        using BudgetReservation unread = await timeouts.ReserveAsync(
            isUrgent ? MessageBudgets.Unbounded.RequestsSent : _unreadBudget,
            Math.Min(length, StreamWindow),
            timeouts.Remaining);
        MessageBudgets requestBudgets = isUrgent ? MessageBudgets.Unbounded : _budgets;
        ValueStream? value = request.Items switch
        {
            // A replicated value of up to 64 KB is a stream too if the entry exceeds that size with its metadata.
            [{ Stream: { } stream }] => stream,
            [{ Length: > PeerResult.MaxInlineValueLength } only] => new MemoryValueStream(only.Value),
            _ => null,
        };
        using BudgetReservation reservation = await timeouts.ReserveAsync(
            requestBudgets.RequestsSent, length - (value?.Length ?? 0), timeouts.Remaining);

        // 2. Send the request.
        onSending?.Invoke();
        var call = GetInvoker().AsyncDuplexStreamingCall(BulkMethods.Send, host: null, CreateCallOptions(timeouts));
        if (value is not null)
        {
            request = request with { Items = [request.Items[0] with { Value = default, Stream = value }] };
        }

        try
        {
            await SendAsync(request, value, call.RequestStream, timeouts);
        }
        catch
        {
            call.Dispose();
            throw;
        }

        reservation.Dispose();

        // 3. Read the reply. If the operation's replies carry no values, do not wait for the message budget.
        //    That wait could time out, and a write that the member has already applied would then fail as busy.
        MessageBudgets replyBudgets = request.Operation.HasLargeReplies() ? requestBudgets : MessageBudgets.Unbounded;
        return await ReadAsync(call, call.ResponseStream, replyBudgets.RepliesReceived, timeouts);
    }

    private async ValueTask<PeerReply> FetchAsync(ulong replyId, BulkCallTimeouts timeouts)
    {
        // Reserve memory for one flow-control window in the message budget before making the call, because the member
        // sends that much of the reply immediately.
        BudgetReservation window =
            await timeouts.ReserveAsync(_budgets.RepliesReceived, ReplyWindow, timeouts.Remaining);
        try
        {
            // Set no gRPC deadline on this call. The member has already executed the request, so the request's timeout
            // must not cut off the transfer of the reply. The transfer has its own time limit.
            var options = new CallOptions(cancellationToken: timeouts.Token);
            var call = GetInvoker().AsyncServerStreamingCall(
                BulkMethods.Fetch, host: null, options, new FetchRequest { ReplyId = replyId });
            return await ReadAsync(call, call.ResponseStream, _budgets.RepliesReceived, timeouts, window);
        }
        catch
        {
            window.Dispose();
            throw;
        }
    }

    private async Task SendAsync(
        PeerRequest request, ValueStream? value, IClientStreamWriter<Chunk> chunks, BulkCallTimeouts timeouts)
    {
        using var message = new OutgoingMessage(_options.MaxMessageBytes);
        RequestCodec.Write(request, message);
        try
        {
            await message.SendAsync(chunks, value, timeouts);
            await chunks.CompleteAsync();
        }
        catch (Exception error) when (error is RpcException or OperationCanceledException or InvalidOperationException)
        {
            // Ignore the failed write. Either the member replied before reading the whole request, or the connection
            // broke. The caller reads the reply next, which reports the actual outcome.
        }
    }

    /// <summary>Reads and decodes the reply of a gRPC call.</summary>
    /// <returns>
    /// The reply. If the reply has a value stream, that stream owns <paramref name="call"/>,
    /// <paramref name="timeouts"/> and <paramref name="window"/>. Otherwise the call has been disposed.
    /// </returns>
    private async ValueTask<PeerReply> ReadAsync(
        IDisposable call,
        IAsyncStreamReader<Chunk> chunks,
        MessageBudget budget,
        BulkCallTimeouts timeouts,
        BudgetReservation? window = null)
    {
        PeerReply? streamed = null;
        try
        {
            var message = new IncomingMessage(chunks, timeouts, _options.MaxMessageBytes);
            await message.ReadFirstChunkAsync();
            if (message.TryBeginValue(out ReadOnlyMemory<byte> head, out IncomingValue? value)
                && ReplyCodec.Read(head, value, out PeerReply? partialReply) is ProtocolError.None)
            {
                window ??= await timeouts.ReserveAsync(
                    _budgets.RepliesReceived, Math.Min(message.Length, ReplyWindow), timeouts.Remaining);
                window.ShrinkTo(message.Length);
                streamed = partialReply;
                message.SkipHead(head.Length);
                timeouts.BeginTransfer(message.Length);
                value.TranslateException = error =>
                    WithMemberName(error as PeerException ?? timeouts.CancellationReason ?? Translate(error));
                value.TakeOwnership(call, timeouts, window);
                return streamed!;
            }

            window?.Dispose(); // Not streamed: release the window, and reserve the reply's whole length below.
            IncomingMessage.ThrowIfTooLong(message.Length, _options.MaxBufferedMessageBytes);
            using BudgetReservation reservation =
                await timeouts.ReserveAsync(budget, message.Length, timeouts.Remaining);
            ProtocolError error = ReplyCodec.Read(await message.ReadAsync(), out PeerReply? reply);
            if (error is not ProtocolError.None)
            {
                throw new PeerException(PeerFailure.InvalidMessage, ProtocolErrorMessages.Describe(error));
            }

            return reply!;
        }
        catch (PeerException error)
        {
            // Report a reply that exceeds this node's size limit as InvalidMessage instead of TooLarge. Callers take
            // TooLarge to mean that the request was rejected, but here the member has executed it.
            PeerFailure failure = error.Failure is PeerFailure.TooLarge ? PeerFailure.InvalidMessage : error.Failure;
            throw new PeerException(failure, $"the reply was rejected: {error.Message}") { IsReplyFailure = true };
        }
        finally
        {
            if (streamed is null) call.Dispose();
        }
    }

    private async ValueTask<PeerReply> RunWithTimeoutsAsync(
        Func<BulkCallTimeouts, ValueTask<PeerReply>> call, TimeSpan timeout, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var timeouts = new BulkCallTimeouts(_options.TimeProvider, timeout, cancellationToken, _closed.Token);
        bool isStreamed = false;
        try
        {
            timeouts.Token.ThrowIfCancellationRequested();
            PeerReply reply = await call(timeouts);
            isStreamed = reply.IsStreamed;
            return reply;
        }
        catch (PeerException error)
        {
            throw WithMemberName(error);
        }
        catch (Exception error)
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw WithMemberName(timeouts.CancellationReason ?? Translate(error));
        }
        finally
        {
            if (!isStreamed) timeouts.Dispose();
        }
    }

    /// <summary>Returns a copy of the exception whose message includes the member's name and address.</summary>
    private PeerException WithMemberName(PeerException error) => PeerExceptionFactory.Create(
        error.Failure, _member, error.Message, error.InnerException, error.WasNeverSent, error.IsReplyFailure);

    private PeerException Translate(Exception error) => error is RpcException status && !_isClosed
        ? BulkStatusMapper.FromStatus(status, _options.ConnectTimeout)
        : new PeerException(
            PeerFailure.Unreachable, _isClosed ? BulkCallTimeouts.ClosedLocallyMessage : error.Message, error);
}
