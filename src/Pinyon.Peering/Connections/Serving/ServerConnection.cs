using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Text;
using Pinyon.Messages;
using Pinyon.Peering.Codecs;

namespace Pinyon.Peering.Connections.Serving;

/// <summary>
/// The server side of the protocol on one peer connection: performs the handshake, decodes requests and sends replies.
/// A driver reads the socket and calls <see cref="Receive"/>.
/// </summary>
/// <remarks>
/// Most requests complete synchronously on the reading thread. The others are answered when they complete, without
/// delaying later requests. A request that exceeds a limit is rejected instead of waiting.
/// </remarks>
internal sealed class ServerConnection : IDisposable
{
    /// <summary>
    /// The number of unsent reply bytes above which the client counts as a slow reader. A slow reader is sent only
    /// replies of up to <see cref="MaxSmallReplyLength"/> bytes, and must fetch larger replies over the bulk
    /// connection.
    /// </summary>
    /// <remarks>
    /// The connection is closed at twice this number. A correct client never gets there: it has at most 65,536 pending
    /// requests, and their replies of at most 64 bytes each add up to only 4 MB more.
    /// </remarks>
    public const int MaxUnreadBytes = 4 << 20;

    /// <summary>How long the server waits for the client's hello message before it closes the connection.</summary>
    public static readonly TimeSpan HandshakeTimeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The maximum length in bytes of a reply that is still sent on this connection when the client reads too slowly.
    /// It is enough for a rejection, or to acknowledge a write or an invalidation.
    /// </summary>
    private const int MaxSmallReplyLength = 64 - FrameHeader.HeaderLength;

    /// <summary>
    /// How long a large reply may wait for free memory in the message budget, if the request does not specify a wait
    /// time.
    /// </summary>
    private static readonly TimeSpan DefaultBudgetTimeout = TimeSpan.FromSeconds(5);

    private readonly PeerPortContext _context;
    private readonly Stream _stream;
    private readonly ITimer _handshakeTimer;
    private readonly FrameReader _reader = new();
    private readonly FrameWriter _writer;
    private readonly WriteCoalescer _coalescer = new();
    private readonly PeerRequestLimiter _requestLimiter;
    // The key that identifies this connection in the DeferredReplyStore. The connection itself is not the key, because
    // a stored reply can outlive the connection and would keep its buffers in memory.
    private readonly object _connectionKey = new();
    private readonly ConcurrentDictionary<uint, CancellationTokenSource> _pendingLoads = [];
    private readonly CancellationTokenSource _closing = new();
    private CancellationTokenSource? _spareCancellation;
    private long _reportedBytes;
    private int _isClosed;
    private int _isCheckingPool;

    /// <summary>Creates the protocol state for an accepted connection, and starts the handshake timeout.</summary>
    /// <param name="context">The services that all connections of the peer port share.</param>
    /// <param name="stream">The connection's stream, which is disposed with this object.</param>
    public ServerConnection(PeerPortContext context, Stream stream)
    {
        _context = context;
        _stream = stream;
        Runner = new InlineRequestRunner(context.Handler);
        _requestLimiter = new PeerRequestLimiter(context.MaxWaitingRequestBytes);
        _writer = new FrameWriter(OnWriteFailed, context.Time);
        _handshakeTimer = context.Time.CreateTimer(
            static connection =>
                ((ServerConnection)connection!)
                    .Reject($"The client's hello took more than {HandshakeTimeout.TotalSeconds} s."),
            this,
            HandshakeTimeout,
            Timeout.InfiniteTimeSpan);
    }

    public InlineRequestRunner Runner { get; }

    /// <summary>The negotiated protocol version, or zero until the client's hello has arrived.</summary>
    public int Version { get; private set; }

    /// <summary>Whether the client's hello addressed this node by its name, as the hello of a member does.</summary>
    public bool IsAddressedByName { get; private set; }

    /// <summary>
    /// The free buffer space into which the socket reader must put the next received bytes before it calls
    /// <see cref="Receive"/>. Never empty.
    /// </summary>
    public Memory<byte> ReceiveBuffer => _reader.ReceiveBuffer;

    /// <summary>
    /// Processes the <paramref name="count"/> bytes that have just been read from the socket into
    /// <see cref="ReceiveBuffer"/>, and handles each complete request.
    /// </summary>
    /// <returns>False if the connection has closed, or another thread has taken over the reading.</returns>
    public bool Receive(int count)
    {
        _reader.Advance(count);
        if (count > 0) return ProcessReceived();
        Dispose();
        return false;
    }

    /// <summary>Handles the complete frames that have been received but not yet handled.</summary>
    /// <inheritdoc cref="Receive" path="/returns"/>
    public bool ProcessReceived()
    {
        if (Version > 0 || TryCompleteHandshake())
        {
            FrameReadStatus read = ProcessFrames();
            if (Volatile.Read(ref _isClosed) != 0 || Runner.IsThreadReplaced) return false;
            if (read is FrameReadStatus.Invalid) Close("The client sent a frame that exceeds the maximum size.");
            ReportMemoryUsage();
        }

        return Volatile.Read(ref _isClosed) == 0;
    }

    /// <summary>Closes the connection because of a fault, which is logged and counted.</summary>
    public void Close(string reason)
    {
        if (Volatile.Read(ref _isClosed) == 0)
        {
            PeerConnectionLog.ConnectionClosed(_context.Logger, reason);
            _context.Closed.Add(1);
        }

        Dispose();
    }

    /// <summary>Closes the connection and cancels its in-progress requests.</summary>
    public void Dispose()
    {
        if (Interlocked.Exchange(ref _isClosed, 1) == 0)
        {
            _handshakeTimer.Dispose();
            _context.Memory.Report(this, 0);
            _closing.Cancel();
            _stream.Dispose();
        }
    }

    /// <summary>
    /// Releases the receive buffer. Only the reading thread may call this method, after its last read.
    /// </summary>
    public void ReleaseBuffer() => _reader.Release();

    private bool TryCompleteHandshake()
    {
        FrameReadStatus read = _reader.ReadHello(out HelloMessage? hello);
        if (read is FrameReadStatus.Invalid) Close("The client does not speak the peer protocol.");
        if (read is not FrameReadStatus.Complete) return false;

        PeerHello self = _context.Handler.Hello;
        HelloMessage answer = _context.Verifier.AnswerClient(self, hello!);
        if (answer.RejectionReason.Length > 0)
        {
            _context.Tasks.Observe(RejectHandshakeAsync(answer, isLogged: false));
            return false;
        }

        if (HelloMessage.NegotiateVersion(self, hello!.Peer) is { } version)
        {
            _handshakeTimer.Dispose();
            Version = version;
            IsAddressedByName = hello.RecipientName.Length > 0;
            _writer.Open(_stream, answer.ToBytes(), _context.Handler.Watermarks);
            return true;
        }

        Reject($"The client speaks versions {hello.Peer.MinVersion} to {hello.Peer.MaxVersion} of the protocol, "
            + $"the server {self.MinVersion} to {self.MaxVersion}.");
        return false;
    }

    private FrameReadStatus ProcessFrames()
    {
        Runner.BeginBatch();
        _coalescer.Begin();
        try
        {
            while (true)
            {
                FrameReadStatus read = _reader.Read(out FrameHeader frame, out ReadOnlyMemory<byte> message);
                if (read is not FrameReadStatus.Complete || Volatile.Read(ref _isClosed) != 0) return read;
                ProcessFrame(frame, message);
                if (Runner.IsThreadReplaced) return read;
            }
        }
        finally
        {
            _coalescer.Flush();
        }
    }

    private void ProcessFrame(FrameHeader frame, ReadOnlyMemory<byte> message)
    {
        switch (frame.Type)
        {
            case FrameType.Request when _context.ThreadPool.IsBlocked:
                _context.Rejected.Add(1);
                Reject(frame.RequestId, RejectionCode.PoolBlocked, "The thread pool is blocked.");
                break;
            case FrameType.Request:
                ProcessRequest(frame.RequestId, message);
                break;
            case FrameType.Ping:
                _writer.Add(frame.RequestId, FrameType.Pong);
                break;
            case FrameType.PoolCheck:
                _context.Tasks.Observe(SendPoolStatusAsync());
                break;
            case FrameType.Cancel:
                _context.Tasks.Observe(CancelAsync(frame.RequestId));
                break;
            case FrameType.Watermarks
                when WatermarksCodec.Read(message, out GroupWatermarks? watermarks) is ProtocolError.None:
                _context.Handler.OnWatermarksReceived(watermarks!);
                break;
            case FrameType.Groups
                when AnnouncementCodec.Read(message, out GroupAnnouncement? announcement) is ProtocolError.None:
                ExchangeGroups(announcement!);
                break;
            case FrameType.Gossip:
                _context.Gossip?.Invoke(message);
                break;
            default:
                string reason = $"A frame of type {(byte)frame.Type} is unsupported or malformed.";
                Reject(frame.RequestId, RejectionCode.Unsupported, reason);
                break;
        }

        if (_writer.QueuedBytes > 2 * MaxUnreadBytes) Close("The client does not read its replies.");
    }

    private void ExchangeGroups(GroupAnnouncement announcement)
    {
        if (_context.Handler.Groups is not { } groups) return;
        groups.Receive(announcement);
        _writer.TryAdd(0, FrameType.Groups, groups.Announcement, AnnouncementCodec.Write);
    }

    private void ProcessRequest(uint requestId, ReadOnlyMemory<byte> message)
    {
        // 1. Decode the request. The message is copied, because the request holds slices of it and the receive buffer
        //    is reused.
        ProtocolError error = RequestCodec.Read(message.ToArray(), out PeerRequest? request);
        if (error is not ProtocolError.None)
        {
            Reject(requestId, RejectionCode.Invalid, ProtocolErrorMessages.Describe(error));
            return;
        }

        // 2. Reject the request as busy if too many requests of its category (urgent, load or other) are in progress.
        //    The check comes before the handler runs, so a rejected request has no effect.
        PeerOperation operation = request!.Operation;
        if (!_requestLimiter.HasPermit(operation))
        {
            _context.Rejected.Add(1);
            Reject(requestId, RejectionCode.Busy, "Too many requests of this kind are in progress.");
            return;
        }

        // 3. Run the handler. Most requests complete synchronously and are answered here.
        long wait = request.Header.WaitMilliseconds;
        request.BudgetTimeout = wait > 0
            ? Deadline.GetQueueTimeout(TimeSpan.FromMilliseconds(Math.Min(wait, int.MaxValue)))
            : DefaultBudgetTimeout;
        CancellationTokenSource? loadCancellation = operation.WaitsForLoads() ? RentCancellationSource() : null;
        ValueTask<PeerReply> replyTask = Runner.RunAsync(request, loadCancellation?.Token ?? _closing.Token);
        if (replyTask.IsCompletedSuccessfully)
        {
            SendReply(requestId, replyTask.Result);
            if (loadCancellation is not null) ReturnCancellationSource(loadCancellation);
            return;
        }

        // 4. The handler is still running. Count the request as in progress, and send its reply when it completes,
        //    so that this thread can continue reading.
        _requestLimiter.Acquire(operation, message.Length);
        if (loadCancellation is not null && !_pendingLoads.TryAdd(requestId, loadCancellation))
        {
            Close("The peer sent a duplicate request ID.");
        }

        _ = ReplyWhenCompletedAsync(requestId, operation, message.Length, replyTask, loadCancellation);
    }

    /// <summary>
    /// Returns a token source for one load request, which is cancelled if the client cancels that request or the
    /// connection closes. To avoid an allocation, reuses the source of an earlier request that was not cancelled.
    /// </summary>
    private CancellationTokenSource RentCancellationSource() =>
        Interlocked.Exchange(ref _spareCancellation, null)
        ?? CancellationTokenSource.CreateLinkedTokenSource(_closing.Token);

    private void ReturnCancellationSource(CancellationTokenSource loadCancellation) =>
        Interlocked.Exchange(ref _spareCancellation, loadCancellation)?.Dispose();

    private async Task ReplyWhenCompletedAsync(
        uint requestId,
        PeerOperation operation,
        int messageBytes,
        ValueTask<PeerReply> replyTask,
        CancellationTokenSource? loadCancellation)
    {
        try
        {
            PeerReply reply = await replyTask;
            if (reply.LoadScheduler is { } scheduler && _requestLimiter.HasMultipleInProgress(operation))
            {
                _writer.CoalesceUntilNextTask(scheduler);
            }

            SendReply(requestId, reply);
        }
        catch (Exception error)
        {
            if (!_closing.IsCancellationRequested && loadCancellation is not { IsCancellationRequested: true })
            {
                PeerConnectionLog.HandlerFailed(_context.Logger, operation, error);
                Reject(requestId, RejectionCode.Failed, "The member failed to handle the request; see its log.");
            }
        }
        finally
        {
            _requestLimiter.Release(operation, messageBytes);
            if (loadCancellation is not null && _pendingLoads.TryRemove(new(requestId, loadCancellation)))
            {
                ReturnCancellationSource(loadCancellation);
            }
        }
    }

    /// <summary>
    /// Cancels the in-progress load request with the given ID, after the client has sent a cancel frame.
    /// </summary>
    private async Task CancelAsync(uint requestId)
    {
        if (!_pendingLoads.TryRemove(requestId, out CancellationTokenSource? loadCancellation)) return;
        await Task.Yield(); // Leave the reading thread first, because cancellation callbacks may block.
        try
        {
            loadCancellation.Cancel();
            loadCancellation.Dispose();
        }
        catch (AggregateException error)
        {
            PeerConnectionLog.HandlerFailed(_context.Logger, PeerOperation.Load, error);
        }
    }

    /// <summary>Checks the thread pool and sends the result. Repeated checks share one response.</summary>
    private async Task SendPoolStatusAsync()
    {
        Task<bool> check = _context.ThreadPool.CheckAsync();
        if (Interlocked.Exchange(ref _isCheckingPool, 1) == 1) return;
        byte status = await check ? (byte)1 : (byte)0;
        Volatile.Write(ref _isCheckingPool, 0);
        _writer.TryAdd(0, FrameType.PoolStatus, status, static (value, writer) => writer.Write([value]));
    }

    private void SendReply(uint requestId, PeerReply reply)
    {
        int maxLength = _writer.QueuedBytes > MaxUnreadBytes ? MaxSmallReplyLength : FrameHeader.MaxReplyLength;
        long length = LengthOf(reply);
        if (length <= maxLength
            && !reply.IsStreamed
            && _writer.TryAdd(requestId, FrameType.Reply, reply, ReplyCodec.Write, maxLength))
        {
            reply.Dispose();
            ReportMemoryUsage();
            return;
        }

        // The reply is too large for this connection, or the client reads too slowly. Store the reply and send only its
        // ID, with which the client fetches it over the bulk connection.
        ulong replyId = _context.DeferredReplies.Add(reply, _connectionKey);
        if (replyId == 0)
        {
            Reject(requestId, RejectionCode.ReplyLost, "Too many deferred replies are waiting to be fetched.");
            return;
        }

        _writer.TryAdd(requestId, FrameType.DeferredReply, (Id: replyId, Length: length), static (deferred, writer) =>
        {
            Span<byte> bytes = writer.GetSpan(2 * sizeof(ulong));
            BinaryPrimitives.WriteUInt64LittleEndian(bytes, deferred.Id);
            BinaryPrimitives.WriteInt64LittleEndian(bytes[sizeof(ulong)..], deferred.Length);
            writer.Advance(2 * sizeof(ulong));
        });
    }

    /// <summary>Returns a lower bound for the encoded size of a reply, in bytes.</summary>
    private static long LengthOf(PeerReply reply)
    {
        long bytes = 0;
        for (int i = 0; i < reply.Results.Length; i++) bytes += reply.Results[i].Bytes;
        return bytes;
    }

    private void Reject(uint requestId, RejectionCode code, string reason) => _writer.TryAdd(
        requestId, FrameType.Rejection, (Code: code, Text: reason), static (message, writer) =>
        {
            writer.Write([(byte)message.Code]);
            Encoding.UTF8.GetBytes(message.Text, writer);
        });

    /// <summary>
    /// Rejects the handshake by sending a hello message with the reason, and then closes the connection. Does nothing
    /// if the handshake has already completed.
    /// </summary>
    private void Reject(string reason)
    {
        if (Version > 0) return;
        HelloMessage rejection = _context.Verifier.CreateRejection(_context.Handler.Hello, reason);
        _context.Tasks.Observe(RejectHandshakeAsync(rejection, isLogged: true));
    }

    private async Task RejectHandshakeAsync(HelloMessage rejection, bool isLogged)
    {
        try
        {
            await _stream.WriteAsync(rejection.ToBytes());
        }
        catch (Exception error) when (error is IOException or ObjectDisposedException)
        {
            // Ignore the failed write: the client has already disconnected.
        }

        if (isLogged) Close(rejection.RejectionReason);
        else Dispose();
    }

    private void OnWriteFailed(Exception error)
    {
        if (error is TimeoutException) Close("The client does not read its replies.");
        else Dispose();
    }

    /// <summary>
    /// Reports this connection's buffer usage to the port's memory limiter if it has changed by at least 64 KB. If the
    /// total exceeds the limit, closes the connection that uses the most.
    /// </summary>
    private void ReportMemoryUsage()
    {
        long bytes = _reader.BufferSize + _writer.BufferedBytes;
        if (Math.Abs(bytes - Volatile.Read(ref _reportedBytes)) < ConnectionMemoryLimiter.MinReportedChange) return;
        Volatile.Write(ref _reportedBytes, bytes);
        ServerConnection? largest = _context.Memory.Report(this, bytes);
        largest?.Close("Peer connections exceeded their total buffer limit, and this one used the most memory.");
        if (Volatile.Read(ref _isClosed) != 0) _context.Memory.Report(this, 0);
    }
}
