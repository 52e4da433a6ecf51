using System.Net;
using System.Net.Security;
using System.Net.Sockets;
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
    //   without TLS:   first byte 'b' or 'P' ─► HTTP/2; the socket is passed on unread
    //                  first byte 'p' ─► peer connection, as soon as its hello is complete

    /// <summary>
    /// The size in bytes of the buffer that collects the client's hello message. A valid hello is smaller. If the
    /// buffer fills anyway, the listener stops waiting and treats the connection as a peer connection.
    /// </summary>
    private const int MaxHelloBytes = 4 << 10;

    private readonly PeerIdentity? _identity;
    private readonly PollingSocketStream _stream;
    private Task<SslStream>? _handshake;
    private byte[] _hello = [];
    private int _length;

    /// <summary>Wraps a newly accepted socket.</summary>
    /// <param name="socket">The connected socket.</param>
    /// <param name="identity">
    /// The credentials for authenticating the client with TLS, or null for no authentication.
    /// </param>
    /// <param name="acceptedAt">The timestamp at which the connection was accepted.</param>
    public PendingConnection(Socket socket, PeerIdentity? identity, long acceptedAt)
    {
        Socket = socket;
        RemoteEndPoint = socket.RemoteEndPoint as IPEndPoint;
        AcceptedAt = acceptedAt;
        _identity = identity;
        _stream = new PollingSocketStream(socket) { UsesExternalSignal = true };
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

    /// <summary>
    /// Whether the connection does not use TLS, so that its socket can be passed directly to Kestrel.
    /// </summary>
    public bool IsPlaintext => _identity is null;

    /// <summary>
    /// Advances the handshake with the bytes that have arrived, and returns the protocol if it is now known.
    /// </summary>
    /// <exception cref="Exception">The client failed to authenticate as a member, or the connection failed.</exception>
    public DetectedProtocol ContinueHandshake() =>
        _identity is null ? ContinuePlaintextHandshake() : ContinueTlsHandshake(_identity);

    /// <summary>Creates the reader for a connection that has been detected as a peer connection.</summary>
    public ConnectionReader CreateReader() => new(_stream, Stream);

    /// <summary>Closes the connection and aborts its handshake.</summary>
    public void Dispose()
    {
        _stream.Dispose();
        _stream.Signal(); // Wake a pending TLS read, so that the handshake fails.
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

            if (first[0] != HelloMessage.Preface[0]) return DetectedProtocol.Http2;
            _hello = new byte[MaxHelloBytes];
        }

        int count = _stream.Read(_hello.AsSpan(_length));
        _length += count;
        if (count == 0) return DetectedProtocol.Closed;

        bool isIncomplete = _length < MaxHelloBytes
            && HelloMessage.Read(InitialBytes.Span, out _, out _) is FrameReadStatus.NeedMoreData;
        return isIncomplete ? DetectedProtocol.Unknown : DetectedProtocol.PeerConnection;
    }

    private DetectedProtocol ContinueTlsHandshake(PeerIdentity identity)
    {
        if (_handshake is null)
        {
            Span<byte> first = stackalloc byte[1];
            if (Socket.Receive(first, SocketFlags.Peek) > 0 && first[0] == HelloMessage.Preface[0])
            {
                throw Refuse(
                    "The client has no secret and no certificate. If it is a member, configure the cluster's secret "
                    + "file or a certificate on it.");
            }

            _handshake = AuthenticateAsync(identity);
        }
        else
        {
            _stream.Signal();
        }

        if (!_handshake.IsCompleted) return DetectedProtocol.Unknown;
        SslStream stream = _handshake.GetAwaiter().GetResult();
        _stream.UsesExternalSignal = false;
        return stream.NegotiatedApplicationProtocol == PeerProtocols.PeerConnection
            ? DetectedProtocol.PeerConnection
            : DetectedProtocol.Http2;
    }

    // Tells the client that only one of the two nodes has credentials. A silent close would look like a node that is
    // down. The client's bytes are read first, because closing with unread bytes resets the connection.
    private IOException Refuse(string reason)
    {
        Socket.Receive(stackalloc byte[MaxHelloBytes], SocketFlags.None, out _);
        Socket.Send(PeerProtocols.HandshakeFailureAlert, SocketFlags.None, out _);
        return new IOException(reason);
    }

    private async Task<SslStream> AuthenticateAsync(PeerIdentity identity)
    {
        var stream = new SslStream(_stream);
        try
        {
            await stream.AuthenticateAsServerAsync(identity.CreateServerOptions(Socket));
            return stream;
        }
        catch
        {
            await stream.DisposeAsync();
            throw;
        }
    }
}
