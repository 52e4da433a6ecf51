using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using Pinyon.Peering.Identity;
using Pinyon.Peering.Lanes;
using Pinyon.Peering.Lanes.Sockets;

namespace Pinyon.Peering.Port;

/// <summary>A connection that has not shown yet what it is. It takes memory, but no thread waits for it.</summary>
/// <remarks>Only the thread of <see cref="PeerDoor"/> uses it.</remarks>
internal sealed class Arrival : IDisposable
{
    // With an identity:     TLS handshake ─► ALPN says which
    // without:              first byte 'P' ─► HTTP/2, with the socket as it is
    //                       first byte 'p' ─► a lane, as soon as its hello is complete

    /// <summary>More than a hello needs; one that is longer counts as complete.</summary>
    private const int MaxHello = 4 << 10;

    private readonly PeerIdentity? _identity;
    private readonly LaneStream _stream;
    private Task<SslStream>? _handshake;
    private byte[] _hello = [];
    private int _length;

    /// <param name="socket">Connected.</param>
    /// <param name="identity">Checks who it is; null = no check.</param>
    /// <param name="since">When it came.</param>
    public Arrival(Socket socket, PeerIdentity? identity, long since)
    {
        Socket = socket;
        From = socket.RemoteEndPoint as IPEndPoint;
        Since = since;
        _identity = identity;
        _stream = new LaneStream(socket) { IsSignalled = true };
    }

    public Socket Socket { get; }

    public IPEndPoint? From { get; }

    public long Since { get; }

    /// <summary>The connection without TLS, once it is known what it is.</summary>
    public Stream Stream => _handshake?.Result ?? (Stream)_stream;

    /// <summary>What was read from <see cref="Stream"/> already.</summary>
    public ReadOnlyMemory<byte> Begin => _hello.AsMemory(0, _length);

    /// <summary>Whether Kestrel can have the socket itself.</summary>
    public bool IsPlain => _identity is null;

    /// <summary>Takes what has arrived.</summary>
    /// <exception cref="Exception">It is no member's.</exception>
    public ArrivalKind Read() => _identity is null ? ReadPlain() : ReadEncrypted(_identity);

    /// <summary>Closes the connection.</summary>
    public void Dispose()
    {
        _stream.Dispose();
        _stream.Signal();   // ends the handshake
    }

    private ArrivalKind ReadPlain()
    {
        Span<byte> first = stackalloc byte[1];
        if (_length == 0)
        {
            if (Socket.Receive(first, SocketFlags.Peek) == 0) return ArrivalKind.Closed;
            if (first[0] != LaneHello.Preface[0]) return ArrivalKind.Http2;
            _hello = new byte[MaxHello];
        }

        int count = _stream.Read(_hello.AsSpan(_length));
        _length += count;
        return count == 0 ? ArrivalKind.Closed
            : _length < MaxHello && LaneHello.Read(Begin.Span, out _, out _) is LaneRead.More ? ArrivalKind.Unknown
            : ArrivalKind.Lane;
    }

    private ArrivalKind ReadEncrypted(PeerIdentity identity)
    {
        if (_handshake is null)
        {
            Span<byte> first = stackalloc byte[1];
            if (Socket.Receive(first, SocketFlags.Peek) > 0 && first[0] == LaneHello.Preface[0])
            {
                throw new IOException("It has no secret and no certificate. If it is a member, give it the cluster's.");
            }

            _handshake = ShakeHandsAsync(identity);
        }
        else
        {
            _stream.Signal();
        }

        if (!_handshake.IsCompleted) return ArrivalKind.Unknown;
        SslStream stream = _handshake.GetAwaiter().GetResult();
        _stream.IsSignalled = false;
        return stream.NegotiatedApplicationProtocol == PeerProtocols.Lane ? ArrivalKind.Lane : ArrivalKind.Http2;
    }

    private async Task<SslStream> ShakeHandsAsync(PeerIdentity identity)
    {
        var stream = new SslStream(_stream);
        try
        {
            await stream.AuthenticateAsServerAsync(identity.ForServer());
            return stream;
        }
        catch
        {
            await stream.DisposeAsync();
            throw;
        }
    }
}
