using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Microsoft.Extensions.Logging;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Transport;

/// <summary>
/// The portable transport, with optional TLS. It keeps at most one read and one write of a .NET stream in progress,
/// each with a pooled buffer. An idle connection waits with an empty read, and holds no buffer.
/// </summary>
internal sealed class StreamTransport : IConnectionTransport
{
    /// <summary>Keeps a client that never finishes its TLS handshake from holding a connection.</summary>
    public static readonly TimeSpan HandshakeTimeout = TimeSpan.FromSeconds(10);

    private const int BufferBytes = 16 << 10;
    private const int InProgress = 0;

    private readonly Socket _socket;
    private readonly Stream _stream;
    private readonly SslServerAuthenticationOptions? _tls;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private ConnectionSignal? _signal;
    private byte[] _readBuffer = [];
    private int _readOffset;

    /// <summary>The number of bytes that the last read returned, or <see cref="InProgress"/>, or the end.</summary>
    private volatile int _readResult;

    /// <summary>The number of bytes that the last write sent, or <see cref="InProgress"/>, or the end.</summary>
    private volatile int _writeResult;
    private bool _isWriteStarted;
    private volatile bool _isEstablished;

    /// <summary>Wraps an accepted socket, which the transport then owns.</summary>
    /// <param name="socket">The client's socket.</param>
    /// <param name="tls">The TLS settings, or null for an unencrypted connection.</param>
    /// <param name="time">The clock for the handshake timeout.</param>
    /// <param name="logger">Receives a warning if the handshake fails.</param>
    public StreamTransport(Socket socket, SslServerAuthenticationOptions? tls, TimeProvider time, ILogger logger)
    {
        _socket = socket;
        _tls = tls;
        _time = time;
        _logger = logger;
        RemoteEndPoint = socket.RemoteEndPoint;
        LocalEndPoint = socket.LocalEndPoint;
        var network = new NetworkStream(socket, ownsSocket: true);
        _stream = tls is null ? network : new SslStream(network, leaveInnerStreamOpen: false);
        _isEstablished = tls is null;
    }

    public EndPoint? RemoteEndPoint { get; }

    public EndPoint? LocalEndPoint { get; }

    public bool CanReceive => _readResult != InProgress;

    public void Start(ConnectionSignal signal)
    {
        _signal = signal;
        _ = ReadAsync();
    }

    public int Receive(Span<byte> buffer)
    {
        int available = _readResult;
        if (available <= 0) return available;
        int count = Math.Min(buffer.Length, available - _readOffset);
        _readBuffer.AsSpan(_readOffset, count).CopyTo(buffer);
        _readOffset += count;
        if (_readOffset < available) return count;

        BytePool.Shared.Return(_readBuffer);
        _readBuffer = [];
        _readOffset = 0;
        _readResult = InProgress;
        _ = ReadAsync();
        return count;
    }

    public int Send(ReadOnlySpan<byte> bytes)
    {
        if (!_isEstablished) return IConnectionTransport.Ended;
        if (!_isWriteStarted)
        {
            int count = Math.Min(bytes.Length, BufferBytes);
            byte[] buffer = BytePool.Shared.Rent(count);
            bytes[..count].CopyTo(buffer);
            _writeResult = InProgress;
            _ = WriteAsync(buffer, count);
        }

        int result = _writeResult;
        _isWriteStarted = result <= 0;
        return result;
    }

    public void EndSending() => _ = EndSendingAsync();

    public void Dispose()
    {
        // Disposing the socket first ends a read or handshake in progress, which the TLS stream would not.
        _socket.Dispose();
        _stream.Dispose();
    }

    private async Task ReadAsync()
    {
        int received = 0;
        try
        {
            if (!_isEstablished) await AuthenticateAsync();
            _ = await _stream.ReadAsync(Memory<byte>.Empty);
            _readBuffer = BytePool.Shared.Rent(BufferBytes);
            received = await _stream.ReadAsync(_readBuffer.AsMemory());
        }
        catch (AuthenticationException exception)
        {
            // A client without TLS sees only a closed connection, so the log has to explain the cause.
            ConnectionLog.HandshakeFailed(_logger, RemoteEndPoint, exception.GetBaseException().Message);
        }
        catch (Exception)
        {
            // A reset, a handshake that was abandoned and a disposed stream all end the input.
        }

        _readResult = received > 0 ? received : IConnectionTransport.Ended;
        if (received <= 0) _signal!.OnInputEnded?.Invoke();
        _signal!.SetAndRun();
    }

    private async Task AuthenticateAsync()
    {
        // Leave the accepting thread, because a handshake takes about a millisecond of processor time.
        await Task.Yield();
        using var timeout = new CancellationTokenSource(HandshakeTimeout, _time);
        await ((SslStream)_stream).AuthenticateAsServerAsync(_tls!, timeout.Token);
        _isEstablished = true;
    }

    private async Task WriteAsync(byte[] buffer, int count)
    {
        int result = count;
        bool hasWaited = false;
        try
        {
            ValueTask write = _stream.WriteAsync(buffer.AsMemory(0, count));
            hasWaited = !write.IsCompleted;
            await write;
        }
        catch (Exception)
        {
            result = IConnectionTransport.Ended;
        }

        BytePool.Shared.Return(buffer);
        _writeResult = result;
        if (hasWaited) _signal?.SetAndRun();
    }

    private async Task EndSendingAsync()
    {
        try
        {
            if (_isEstablished && _stream is SslStream tls) await tls.ShutdownAsync();
            _socket.Shutdown(SocketShutdown.Send);
        }
        catch (Exception)
        {
            // The client has reset the connection, or it has been disposed meanwhile.
        }
    }
}
