using System.Buffers;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Messages;
using Pinyon.Peering.Codecs;
using Pinyon.Peering.Connections.Serving;
using Pinyon.Peering.Identity;
using Pinyon.Views;

namespace Pinyon.Peering.Connections;

/// <summary>
/// The opening side of a peer connection: performs the handshake, detects an unresponsive member, and passes the frames
/// to the <see cref="Multiplexer"/>.
/// </summary>
/// <remarks>
/// This class writes to a stream but never reads from it. A driver receives bytes into <see cref="ReceiveBuffer"/> and
/// calls <see cref="Receive"/>. The driver is <see cref="Peering.Connections.Sockets.OutboundConnectionDriver"/> in
/// production, and a loop in virtual time in tests.
/// </remarks>
internal sealed class OutboundConnection
{
    // Requests are queued until the member's hello arrives. If the connection fails before that, no request has been
    // sent.

    private readonly Member _member;
    private readonly PeerConnectionOptions _options;
    private readonly IPeerObserver? _observer;
    private readonly IGroupExchange? _groups;
    private readonly Requester _requester;
    private readonly FrameReader _reader = new();
    private readonly KeepAliveMonitor _keepAlive;
    private Stream? _stream;
    private HelloMessage? _localHello;
    private OutboundConnection? _testConnection;
    private PeerException? _closeException;
    private volatile GroupAnnouncement? _sentAnnouncement;
    private volatile int _version;
    private long _connectedAt;

    /// <summary>Creates the protocol state for a connection that is not open yet.</summary>
    /// <param name="member">The member to send requests to.</param>
    /// <param name="options">The connection's limits, timeouts and clock.</param>
    /// <param name="observer">Notified when the connection opens and when requests complete.</param>
    public OutboundConnection(Member member, PeerConnectionOptions options, IPeerObserver? observer)
    {
        _member = member;
        _options = options;
        _observer = observer;
        _groups = observer?.Groups;
        Writer = new FrameWriter(Close, options.Time)
        {
            TryQueueFlush = options.CoalescesRequests ? FrameWriter.TryQueueBehindPendingWork : null,
        };
        Multiplexer = new Multiplexer(Writer, options.Limits.WindowBytes, options.Time);
        Multiplexer.Requester = _requester = new Requester(Multiplexer, member, options, observer, hasAccepted: false);
        if (observer?.ClientHandler is { } handler)
        {
            var context = new PeerPortContext(handler, NullLogger.Instance, options.Time) { Limits = options.Limits };
            Multiplexer.Responder = new Responder(Multiplexer, context, CancellationToken.None);
        }

        _keepAlive = new KeepAliveMonitor(this, options);
    }

    public bool IsClosed => Volatile.Read(ref _closeException) is not null;

    /// <summary>The negotiated protocol version, or zero until the member's hello has arrived.</summary>
    public int Version => _version;

    /// <inheritdoc cref="IPeer.TimeUntilUnresponsive"/>
    public TimeSpan? TimeUntilUnresponsive => _keepAlive.TimeUntilUnresponsive;

    /// <inheritdoc cref="IPeerObserver.GracePeriod"/>
    public TimeSpan GracePeriod => IsReaderLate ? LocalHealth.MaxGracePeriod : _observer?.GracePeriod ?? TimeSpan.Zero;

    /// <summary>Whether this connection's thread has long been busy, so that an answer may be unread.</summary>
    public bool IsReaderLate => Writer.IoThread?.TurnDuration > _options.KeepAliveTimeout / 4;

    /// <summary>Whether this connection is silent, but the member has answered on a new one.</summary>
    public bool AnswersOnNewConnection => TimeSinceNewConnection is not null;

    /// <summary>How long ago the member has answered on a new connection, or null if it has not.</summary>
    public TimeSpan? TimeSinceNewConnection => Volatile.Read(ref _testConnection) is { Version: > 0 } test
        ? _options.Time.GetElapsedTime(test._connectedAt)
        : null;

    /// <summary>Opens another connection to the same member, for <see cref="TestNewConnection"/>.</summary>
    public Action<OutboundConnection>? StartConnection { private get; init; }

    /// <summary>Whether any request is waiting for its reply, or for the rest of a large reply.</summary>
    public bool HasPendingRequests => _requester.HasPendingRequests || Multiplexer.IsReceiving;

    public Multiplexer Multiplexer { get; }

    public FrameWriter Writer { get; }

    /// <summary>
    /// The free buffer space into which the socket reader must put the next received bytes before it calls
    /// <see cref="Receive"/>. Never empty.
    /// </summary>
    public Memory<byte> ReceiveBuffer => _reader.ReceiveBuffer;

    /// <inheritdoc cref="IPeer.SendAsync"/>
    public ValueTask<PeerReply> SendAsync(PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        AnnounceGroups();
        if (request.NeedsWatermarks) Writer.Add(_observer?.Watermarks ?? []);
        ValueTask<PeerReply> reply = _requester.SendAsync(request, timeout, cancellationToken);
        _keepAlive.OnRequestAdded();
        return reply;
    }

    /// <summary>
    /// Sends a gossip message, which has no reply. The message is dropped if the send queue is full or the connection
    /// closes first.
    /// </summary>
    public void SendGossip(ReadOnlyMemory<byte> message)
    {
        if (Writer.QueuedBytes > Requester.MaxQueuedBytes) return;
        Writer.TryAdd(0, FrameType.Gossip, message, static (bytes, writer) => writer.Write(bytes.Span));
    }

    /// <inheritdoc cref="IPeer.TestNewConnection"/>
    public void TestNewConnection()
    {
        if (Version == 0 || IsClosed || _testConnection is not null) return;
        var test = new OutboundConnection(_member, _options, observer: null);
        if (Interlocked.CompareExchange(ref _testConnection, test, null) is null) StartConnection?.Invoke(test);
        if (IsClosed) CloseTest(test);
    }

    /// <summary>Ends the test of a new connection, and forgets its result.</summary>
    public void EndTest()
    {
        if (_testConnection is not null) CloseTest(Interlocked.Exchange(ref _testConnection, null));
    }

    /// <summary>
    /// Takes ownership of a connected stream, sends the hello message and starts the keep-alive timer.
    /// </summary>
    public void Open(Stream stream)
    {
        Volatile.Write(ref _stream, stream);
        HelloMessage hello = _options.Verifier.CreateClientHello(
            _observer?.Hello ?? PeerHello.Unknown, HelloRecipient.FromMember(_member));
        _localHello = hello with { HasClientRole = _observer?.ClientHandler is not null };
        if (IsClosed) stream.Dispose();
        _ = SendHelloAsync(stream);
        _keepAlive.Start();
    }

    /// <summary>
    /// Processes the bytes that have just been read from the socket into <see cref="ReceiveBuffer"/>.
    /// </summary>
    /// <param name="count">The number of bytes. Zero means that the member has closed the connection.</param>
    /// <returns>False if the connection has closed.</returns>
    public bool Receive(int count)
    {
        if (count == 0) Close(PeerFailure.Unreachable, "it has closed the connection");
        else ProcessReceived(count);
        return !IsClosed;
    }

    /// <summary>
    /// Closes the connection because of an error, and fails all pending requests as unreachable. If this node has run
    /// out of memory, they fail as busy instead, so that the member does not count as down.
    /// </summary>
    public void Close(Exception error)
    {
        if (error.GetBaseException() is OutOfMemoryException own) Close(PeerFailure.Busy, "out of memory", own);
        else Close(PeerFailure.Unreachable, PeerExceptionFactory.Describe(error), error);
    }

    /// <summary>
    /// Closes the connection and fails all pending requests with the given failure. Later calls have no effect.
    /// </summary>
    public void Close(PeerFailure failure, string reason, Exception? inner = null)
    {
        // Without a failure of the reply, "busy" would mean that the member has not executed the requests.
        bool wasNeverSent = Version == 0;
        bool isReplyFailure = failure is PeerFailure.Busy && !wasNeverSent;
        PeerException exception =
            PeerExceptionFactory.Create(failure, _member, reason, inner, wasNeverSent, isReplyFailure);
        if (Interlocked.CompareExchange(ref _closeException, exception, null) is null)
        {
            _keepAlive.Stop();
            CloseTest(Volatile.Read(ref _testConnection));
            Volatile.Read(ref _stream)?.Dispose();
            if (Version > 0) _observer?.OnDisconnected();
            Multiplexer.Close(exception);
        }
    }

    private static void CloseTest(OutboundConnection? test) => test?.Close(PeerFailure.Unreachable, "the test is over");

    private void ProcessReceived(int count)
    {
        EndTest();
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
            else if (!Multiplexer.Dispatch(frame, message))
            {
                Close(PeerFailure.InvalidMessage, "it has violated flow control");
                return;
            }
        }

        // Requests stop at half of this size, so the rest are answers to the member's own frames.
        if (Writer.QueuedBytes > 2 * Requester.MaxQueuedBytes) Close(PeerFailure.Unreachable, "it does not read");
        if (read is FrameReadStatus.Invalid)
        {
            Close(PeerFailure.InvalidMessage, "it sent a frame that exceeds the maximum size");
        }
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
        if (read is FrameReadStatus.Invalid && _reader.Unread.StartsWith(PeerProtocols.HandshakeFailureAlert))
        {
            Close(new PeerCertificateException("it requires a secret or a certificate"));
        }

        if (read is FrameReadStatus.Invalid) Close(PeerFailure.Unreachable, "it does not speak the peer protocol");
        if (read is not FrameReadStatus.Complete) return false;

        PeerHello peer = hello!.Peer;
        if (_options.Verifier.VerifyServer(HelloRecipient.FromMember(_member), _localHello!, hello) is { } foreign)
        {
            Close(foreign);
        }
        else if (hello.RejectionReason.Length > 0)
        {
            // A member that has too many clients counts as down until it accepts this one.
            PeerFailure failure = _localHello!.HasClientRole ? PeerFailure.Unreachable : PeerFailure.InvalidMessage;
            Close(failure, $"it refused the connection: {hello.RejectionReason}");
        }
        else
        {
            _observer?.OnConnected(peer);
            _connectedAt = _options.Time.GetTimestamp();
            _version = HelloMessage.NegotiateVersion(_localHello!.Peer, peer)!.Value;
            Multiplexer.IsCurrentProtocol = _version >= ProtocolVersions.Current;
            Writer.Open(_stream!, hello: default, _observer?.Watermarks ?? []);
        }

        return Version > 0;
    }

    // Queues this node's group definitions unless this connection has already carried them. The announcement is marked
    // as sent only afterwards, so that a concurrent request cannot be queued ahead of it.
    private void AnnounceGroups()
    {
        GroupAnnouncement? announcement = _groups?.Announcement;
        if (announcement is null || !announcement.IsDueAfter(_sentAnnouncement)) return;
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
}
