using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Text;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Connections.Sockets;
using Pinyon.Peering.Identity;

namespace Pinyon.Peering.Port;

/// <summary>
/// An accepted connection whose handshake has not finished, so that its protocol is still unknown. It uses memory but
/// no thread.
/// </summary>
/// <remarks>Not thread-safe. Only the thread of <see cref="PeerListener"/> uses it.</remarks>
internal sealed class PendingConnection : IDisposable
{
    // How the protocol is detected:
    //   with TLS:      ALPN selects it during the handshake
    //   without TLS:   first byte 'p'          ─► peer connection, as soon as its hello is complete
    //                  first byte '?'          ─► the client only asks which tunnel this node has
    //                  the tunnel's first byte ─► tunnel; the socket is passed on unread

    /// <summary>
    /// The size in bytes of the buffer that collects the client's hello message. A valid hello is smaller. If the
    /// buffer fills anyway, the listener stops waiting and treats the connection as a peer connection.
    /// </summary>
    private const int MaxHelloBytes = 4 << 10;

    private readonly PeerIdentity? _identity;
    private readonly IPeerTunnel? _tunnel;
    private readonly PeerSocketStream _stream;
    private Task<SslStream>? _handshake;
    private byte[] _hello = [];
    private int _length;

    /// <summary>Wraps a newly accepted socket.</summary>
    /// <param name="socket">The connected socket.</param>
    /// <param name="options">Provides the TLS identity and the tunnel.</param>
    /// <param name="acceptedAt">The timestamp at which the connection was accepted.</param>
    public PendingConnection(Socket socket, PeeringOptions options, long acceptedAt)
    {
        Socket = socket;
        RemoteEndPoint = socket.RemoteEndPoint as IPEndPoint;
        AcceptedAt = acceptedAt;
        _identity = options.Identity;
        _tunnel = options.Tunnel;
        _stream = new PeerSocketStream(socket);
    }

    public Socket Socket { get; }

    public IPEndPoint? RemoteEndPoint { get; }

    public long AcceptedAt { get; }

    /// <summary>
    /// The connection's plaintext stream, which decrypts TLS if it is in use. Valid once the protocol has been
    /// detected.
    /// </summary>
    public Stream Stream => _handshake?.Result ?? (Stream)_stream;

    /// <summary>The bytes that have already been read from <see cref="Stream"/> to detect the protocol.</summary>
    public ReadOnlyMemory<byte> InitialBytes => _hello.AsMemory(0, _length);

    /// <summary>The answer to a client without TLS that speaks another protocol, which is usually HTTP.</summary>
    private static ReadOnlySpan<byte> WrongPortResponse =>
        "HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n"u8
        + "This is the peer port of a Pinyon node. Send requests to the node's --http port.\n"u8;

    /// <summary>
    /// Advances the handshake with the bytes that have arrived, and returns the protocol if it is now known.
    /// </summary>
    /// <exception cref="Exception">The client failed to authenticate as a member.</exception>
    public DetectedProtocol ContinueHandshake()
    {
        try
        {
            return _identity is null ? ContinuePlaintextHandshake() : ContinueTlsHandshake(_identity);
        }
        catch (Exception exception) when (exception is IOException or SocketException)
        {
            // The client has given up, as a stopping member or a TCP health check does.
            return DetectedProtocol.Closed;
        }
    }

    /// <summary>Creates the reader for a connection whose protocol has been detected.</summary>
    public ConnectionReader CreateReader(DetectedProtocol protocol)
    {
        if (protocol is DetectedProtocol.PeerConnection) return new ConnectionReader(Stream, _stream);
        _stream.IsForTunnel = true;
        return new ConnectionReader(_tunnel!.Accept(Stream), socket: null);
    }

    /// <summary>Closes the connection and aborts its handshake.</summary>
    public void Dispose()
    {
        _stream.Dispose();
        _stream.OnReady(SocketEvents.Readable); // Wake a pending TLS read, so that the handshake fails.
    }

    private DetectedProtocol ContinuePlaintextHandshake()
    {
        Span<byte> first = stackalloc byte[1];
        if (_length == 0)
        {
            if (Socket.Receive(first, SocketFlags.Peek) == 0) return DetectedProtocol.Closed;
            if (first[0] == PeerProtocols.TlsHandshakeRecord)
            {
                throw Refuse("The client uses TLS, but this node has no secret and no certificate.");
            }

            if (first[0] != PeerProtocols.HelloStart) return HandleOtherProtocol(first[0]);
            _hello = new byte[MaxHelloBytes];
        }

        int count = _stream.Read(_hello.AsSpan(_length));
        _length += count;
        if (count == 0) return DetectedProtocol.Closed;

        bool isIncomplete = _length < MaxHelloBytes
            && HelloMessage.Read(InitialBytes.Span, out _, out _) is FrameReadStatus.NeedMoreData;
        return isIncomplete ? DetectedProtocol.Unknown : DetectedProtocol.PeerConnection;
    }

    private DetectedProtocol HandleOtherProtocol(byte first)
    {
        if (first == _tunnel?.FirstByte) return DetectedProtocol.Tunnel;
        byte[] tunnelAnswer = _tunnel is null ? [0] : Encoding.UTF8.GetBytes(_tunnel.Protocol);
        Answer(first == PeerProtocols.TunnelQuery ? tunnelAnswer : WrongPortResponse);
        return DetectedProtocol.Closed;
    }

    private DetectedProtocol ContinueTlsHandshake(PeerIdentity identity)
    {
        if (_handshake is null)
        {
            Span<byte> first = stackalloc byte[1];
            bool hasData = Socket.Receive(first, SocketFlags.Peek) > 0;
            if (hasData && (first[0] == PeerProtocols.HelloStart || first[0] == PeerProtocols.TunnelQuery))
            {
                throw Refuse(
                    "The client has no secret and no certificate. If it is a member, configure the cluster's secret "
                    + "file or a certificate on it.");
            }

            _handshake = AuthenticateAsync(identity);
        }
        else
        {
            _stream.OnReady(SocketEvents.Readable);
        }

        if (!_handshake.IsCompleted) return DetectedProtocol.Unknown;
        SslStream stream = _handshake.GetAwaiter().GetResult();
        return PeerProtocols.HasSelected(stream, _tunnel) ? DetectedProtocol.Tunnel : DetectedProtocol.PeerConnection;
    }

    // Tells the client that only one of the two nodes has credentials. A silent close would look like a node that is
    // down.
    private AuthenticationException Refuse(string reason)
    {
        Answer(PeerProtocols.HandshakeFailureAlert);
        return new AuthenticationException(reason);
    }

    // The client's bytes are read first, because closing with unread bytes resets the connection.
    private void Answer(ReadOnlySpan<byte> lastBytes)
    {
        Socket.Receive(stackalloc byte[MaxHelloBytes], SocketFlags.None, out _);
        Socket.Send(lastBytes, SocketFlags.None, out _);
    }

    private async Task<SslStream> AuthenticateAsync(PeerIdentity identity)
    {
        var stream = new SslStream(_stream);
        try
        {
            await stream.AuthenticateAsServerAsync(identity.CreateServerOptions(Socket, _tunnel));
            return stream;
        }
        catch (Exception failure)
        {
            await stream.DisposeAsync();
            identity.ThrowIfRefused(failure);
            throw;
        }
    }
}

/// <summary>The result of detecting the protocol of a new connection to the peer port.</summary>
internal enum DetectedProtocol
{
    /// <summary>The protocol is not known yet; more bytes must arrive.</summary>
    Unknown,

    /// <summary>A peer connection directly over TCP or TLS.</summary>
    PeerConnection,

    /// <summary>A peer connection inside an <see cref="IPeerTunnel"/>.</summary>
    Tunnel,

    /// <summary>The client has closed the connection, or has received its only answer.</summary>
    Closed,
}
