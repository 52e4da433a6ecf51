using Pinyon.Messages;
using Pinyon.Peering.Codecs;

namespace Pinyon.Peering.Connections.Serving;

/// <summary>
/// The accepting side of a peer connection: performs the handshake, and passes the frames to the
/// <see cref="Multiplexer"/>. A driver reads the stream and calls <see cref="Receive"/>.
/// </summary>
internal sealed class InboundConnection : IPeer
{
    /// <summary>
    /// How long the server waits for the connecting node's hello message before it closes the connection.
    /// </summary>
    public static readonly TimeSpan HandshakeTimeout = TimeSpan.FromSeconds(5);

    private readonly PeerPortContext _context;
    private readonly Stream _stream;
    private readonly ITimer _handshakeTimer;
    private readonly FrameReader _reader = new();
    private readonly FrameWriter _writer;
    private readonly WriteCoalescer _coalescer = new();
    private readonly Responder _responder;
    private readonly CancellationTokenSource _closing = new();
    private IClientNodeSession? _session;
    private IDisposable? _memberRegistration;
    private IDisposable? _loadTracking;
    private ulong _announcedSequence;
    private long _bytesReceived;
    private long _reportedBytes;
    private int _isClosed;

    /// <summary>Creates the protocol state for an accepted connection, and starts the handshake timeout.</summary>
    /// <param name="context">The services that all connections of the peer port share.</param>
    /// <param name="stream">The connection's stream, which is disposed with this object.</param>
    public InboundConnection(PeerPortContext context, Stream stream)
    {
        _context = context;
        _stream = stream;
        _writer = new FrameWriter(OnWriteFailed, context.Time) { OnSent = ReportMemoryUsage };
        Multiplexer = new Multiplexer(_writer, context.Limits.WindowBytes, context.Time);
        Multiplexer.Responder = _responder = new Responder(Multiplexer, context, _closing.Token)
        {
            OnBuffered = ReportMemoryUsage,
            OnViolation = Close,
        };
        _handshakeTimer = context.Time.CreateTimer(
            static connection =>
                ((InboundConnection)connection!)
                    .Reject($"The client's hello took more than {HandshakeTimeout.TotalSeconds} s."),
            this,
            HandshakeTimeout,
            Timeout.InfiniteTimeSpan);
    }

    public Multiplexer Multiplexer { get; }

    /// <summary>The negotiated protocol version, or zero until the connecting node's hello has arrived.</summary>
    public int Version { get; private set; }

    /// <summary>
    /// Whether the connecting node's hello addressed this node by its name, as the hello of a member does.
    /// </summary>
    public bool IsAddressedByName { get; private set; }

    /// <inheritdoc cref="HelloMessage.HasClientRole"/>
    public bool HasClientRole => _session is not null;

    /// <summary>
    /// The free buffer space into which the socket reader must put the next received bytes before it calls
    /// <see cref="Receive"/>. Never empty.
    /// </summary>
    public Memory<byte> ReceiveBuffer => _reader.ReceiveBuffer;

    /// <summary>Whether a time slice has ended, so that <see cref="Resume"/> must precede the next read.</summary>
    public bool IsPaused { get; private set; }

    /// <summary>
    /// Processes the <paramref name="count"/> bytes that have just been read from the socket into
    /// <see cref="ReceiveBuffer"/>, and handles each complete request.
    /// </summary>
    /// <returns>False if the connection has closed.</returns>
    public bool Receive(int count)
    {
        _reader.Advance(count);
        _bytesReceived += count;
        if (count == 0) Dispose();
        else if (Version > 0 || TryCompleteHandshake()) return Resume();
        return Volatile.Read(ref _isClosed) == 0;
    }

    /// <summary>Handles the received requests, on an <see cref="IoThread"/> for one time slice at most.</summary>
    /// <returns>False if the connection has closed.</returns>
    public bool Resume()
    {
        FrameReadStatus read = ProcessFrames();
        if (read is FrameReadStatus.Invalid) Close("The client sent a frame that exceeds the maximum size.");
        ReportMemoryUsage();
        IsPaused = read is FrameReadStatus.Complete;
        return Volatile.Read(ref _isClosed) == 0;
    }

    /// <summary>Sends a request to the other side, which must have the client role.</summary>
    public ValueTask<PeerReply> SendAsync(PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        ReportMemoryUsage();
        return Multiplexer.Requester!.SendAsync(request, timeout, cancellationToken);
    }

    /// <summary>Completes when the large replies that are being sent have arrived or failed. Never fails.</summary>
    public async Task DrainAsync()
    {
        _responder.BeginDraining();
        await Task.WhenAll(_writer.GetTransfers().Select(static transfer => transfer.Ended));
        if (!_writer.MayHaveDataInFlight()) return;
        await Multiplexer.WhenReadAsync()
            .CompletesWithinAsync(FrameWriter.WriteTimeout, _context.Time, CancellationToken.None);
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

            // Close the stream first. The transfers would otherwise be rejected as busy, which prevents a failover.
            _stream.Dispose();
            Multiplexer.Close(new PeerException(PeerFailure.Unreachable, "the connection has closed"));
            EndSession();
        }
    }

    /// <summary>
    /// Releases the receive buffer. Only the driver may call this method, after its last read.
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

        if (hello!.HasClientRole && !TryStartSession(hello.Peer.Name)) return false;
        _handshakeTimer.Dispose();
        Version = HelloMessage.NegotiateVersion(self, hello.Peer)!.Value;
        Multiplexer.IsCurrentProtocol = Version >= ProtocolVersions.Current;
        IsAddressedByName = hello.RecipientName.Length > 0;
        if (!hello.HasClientRole && hello.Peer.Name.Length > 0) RegisterMember(hello.Peer.Name);
        _writer.Open(_stream, answer.ToBytes(), _context.Handler.Watermarks);
        return true;
    }

    private void RegisterMember(string name)
    {
        _responder.SendingMember = name;
        IDisposable? registration = _context.Handler.AcceptMember(name, test: () => _ = Multiplexer.WhenReadAsync());
        Interlocked.Exchange(ref _memberRegistration, registration);
        if (Volatile.Read(ref _isClosed) != 0) EndSession();
    }

    private bool TryStartSession(string name)
    {
        if (!Member.IsValidName(name)) name = "unnamed";
        if (!_context.ClientPermits.TryReserve(1))
        {
            long limit = _context.ClientPermits.MaxBytes;
            _context.OnClientRefused?.Invoke();
            Reject($"This server accepts at most {limit} clients, depending on its limit on open files (ulimit -n).");
            return false;
        }

        var options = new PeerConnectionOptions { Limits = _context.Limits, Time = _context.Time };
        Multiplexer.Requester = new(Multiplexer, Member.ForClient(name), options, observer: null, hasAccepted: true);
        IClientNodeSession session = _context.Handler.AcceptClient(name, this);
        _responder.Handler = session;
        _loadTracking = _context.ClientLoads?.Track(
            "dotnet", () => name, () => new(_responder.DataRequests, _bytesReceived, _writer.BytesSent));
        Interlocked.Exchange(ref _session, session);
        if (Volatile.Read(ref _isClosed) != 0) EndSession();
        return true;
    }

    private void EndSession()
    {
        Interlocked.Exchange(ref _memberRegistration, null)?.Dispose();
        if (Interlocked.Exchange(ref _session, null) is not { } session) return;
        session.Dispose();
        _loadTracking?.Dispose();
        _context.ClientPermits.Release(1);
    }

    private FrameReadStatus ProcessFrames()
    {
        long sliceEndsAt = TimeProvider.System.GetTimestamp() + TimeSlice.GetTicks(TimeProvider.System);
        _coalescer.Begin();
        try
        {
            while (true)
            {
                FrameReadStatus read = _reader.Read(out FrameHeader frame, out ReadOnlyMemory<byte> message);
                if (read is not FrameReadStatus.Complete || Volatile.Read(ref _isClosed) != 0) return read;
                ProcessFrame(frame, message);
                if (_writer.IoThread is not null && TimeProvider.System.GetTimestamp() > sliceEndsAt) return read;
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
                if (_announcedSequence != 0) AnnounceChangedGroups();
                if (!Multiplexer.Dispatch(frame, message)) Close("The client has violated flow control.");
                break;
        }
    }

    private void ExchangeGroups(GroupAnnouncement announcement)
    {
        if (_context.Handler.Groups is not { } groups) return;
        groups.Receive(announcement);
        Announce(groups.Announcement);
    }

    private void AnnounceChangedGroups()
    {
        GroupAnnouncement announcement = _context.Handler.Groups!.Announcement;
        if (announcement.Sequence != _announcedSequence) Announce(announcement);
    }

    private void Announce(GroupAnnouncement announcement)
    {
        _announcedSequence = announcement.Sequence;
        _writer.TryAdd(0, FrameType.Groups, announcement, AnnouncementCodec.Write);
        ReportMemoryUsage();
    }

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
        catch (Exception)
        {
            // The client has already disconnected. A tunnel can report that with any exception.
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
        long bytes = _reader.BufferSize + _responder.BufferedBytes;
        if (Math.Abs(bytes - Volatile.Read(ref _reportedBytes)) < ConnectionMemoryLimiter.MinReportedChange) return;
        Volatile.Write(ref _reportedBytes, bytes);
        InboundConnection? largest = _context.Memory.Report(this, bytes);
        largest?.Close("Peer connections exceeded their total buffer limit, and this one used the most memory.");
        if (Volatile.Read(ref _isClosed) != 0) _context.Memory.Report(this, 0);
    }
}
