using System.Buffers;
using System.Net.Sockets;
using System.Threading.Tasks.Sources;

namespace Pinyon.Peering.Connections.Sockets;

/// <summary>
/// A TCP stream whose asynchronous operations complete on an <see cref="IoThread"/> instead of the thread pool, which
/// an application may have blocked. With TLS, the <see cref="System.Net.Security.SslStream"/> wraps this stream.
/// </summary>
/// <remarks>
/// Any thread may write, one at a time. Only the thread that calls <see cref="OnReady"/> may read asynchronously: the
/// listener's thread during the handshake, and the I/O thread afterwards. The blocking methods are for the handshake
/// of an outgoing connection.
/// </remarks>
internal sealed class PeerSocketStream : Stream, ISocketListener, IValueTaskSource<int>
{
    private const int NoData = -1;

    /// <summary>The number of bytes that the kernel may queue in addition to those in flight.</summary>
    private const int MaxUnsentBytes = 256 << 10;

    private readonly Socket _socket;
    private readonly OrderedLock _lock = new(LockRank.Connection);
    private volatile IoThread? _thread;
    private ManualResetValueTaskSourceCore<int> _read;

    /// <summary>The buffer of the read that waits for data, or null.</summary>
    private Memory<byte>? _readBuffer;
    private volatile PendingWrite? _write;

    /// <summary>False after a read has emptied the socket, which saves a system call that would only say so.</summary>
    private bool _mayHaveData = true;
    private bool _mayHaveEnded;
    private bool _isDisposed;

    /// <summary>Wraps a socket and switches it to non-blocking mode.</summary>
    /// <param name="socket">A connected socket, which is disposed with this stream.</param>
    public PeerSocketStream(Socket socket)
    {
        _socket = socket;
        _socket.NoDelay = true;
        _socket.Blocking = false;
        LimitUnsentBytes(socket);
    }

    /// <summary>Whether the stream carries a tunnel, which uses the socket's own asynchronous methods.</summary>
    public bool IsForTunnel { get; set; }

    public Socket Socket => _socket;

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <summary>Lets a thread complete the reads and writes from now on.</summary>
    public void Attach(IoThread thread)
    {
        using (_lock.Enter())
        {
            _mayHaveData = true;
            if (_isDisposed) return;
            _thread = thread;
            thread.Poller.Add(_socket, this);
        }
    }

    /// <summary>Continues the read and the write that are waiting for the socket.</summary>
    public void OnReady(SocketEvents events)
    {
        // On a synchronization context, the runtime would move the continuations of a TLS stream to the thread pool.
        SynchronizationContext? context = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(null);
        _mayHaveEnded |= events.HasFlag(SocketEvents.Ended);
        if (events.HasFlag(SocketEvents.Readable)) ContinueRead();
        if (events.HasFlag(SocketEvents.Writable)) ContinueWrite();
        SynchronizationContext.SetSynchronizationContext(context);
    }

    /// <summary>Blocks until data is available, and reads it into <paramref name="buffer"/>.</summary>
    /// <returns>The number of bytes read, or zero if the other side has closed the connection.</returns>
    /// <exception cref="SocketException">The connection failed.</exception>
    /// <exception cref="ObjectDisposedException">This side has closed the connection.</exception>
    public override int Read(Span<byte> buffer)
    {
        int count;
        while ((count = TryReceive(buffer)) == NoData) _socket.Poll(Timeout.InfiniteTimeSpan, SelectMode.SelectRead);
        return count;
    }

    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    /// <inheritdoc cref="Read(Span{byte})"/>
    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        if (IsForTunnel) return _socket.ReceiveAsync(buffer, cancellationToken);
        Invariant.Assert(_readBuffer is null, "A socket has one read at a time.");
        int count = _mayHaveData ? TryReceive(buffer.Span) : NoData;
        if (count != NoData) return new(count);

        _read.Reset();
        _readBuffer = buffer;
        _thread?.Poller.Watch(_socket, SocketEvents.Readable);
        return new(this, _read.Version);
    }

    public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override Task WriteAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        WriteAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    /// <summary>
    /// Sends all bytes of <paramref name="buffer"/>. Completes synchronously unless the socket's send buffer is full.
    /// </summary>
    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        Invariant.Assert(_write is null, "A socket has one write at a time.");
        if (TrySend(ref buffer)) return default;
        if (IsForTunnel) return new(_socket.SendAsync(buffer, cancellationToken).AsTask());
        if (_thread is not { } thread) throw new IOException("The other side does not read the handshake.");

        // The socket may have become writable already, so the thread tries once more before it waits.
        PendingWrite write = _write = new PendingWrite { Bytes = buffer };
        thread.Post(static stream => ((PeerSocketStream)stream!).OnReady(SocketEvents.Writable), this);
        return new(write.Task);
    }

    /// <summary>Sends what the socket accepts now of a head and its data. A later write reports a failure.</summary>
    /// <returns>The number of bytes sent, which is always 0 on other platforms than Linux.</returns>
    public int TrySend(ReadOnlySpan<byte> head, in ReadOnlySequence<byte> data)
    {
        Invariant.Assert(_write is null, "A socket has one write at a time.");
        return OperatingSystem.IsLinux() ? Math.Max(VectoredIo.Send(_socket.SafeHandle, head, data), 0) : 0;
    }

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        while (!buffer.IsEmpty)
        {
            int sent = _socket.Send(buffer, SocketFlags.None, out SocketError error);
            if (error is SocketError.WouldBlock)
            {
                _socket.Poll(Timeout.InfiniteTimeSpan, SelectMode.SelectWrite);
            }
            else if (error is not SocketError.Success)
            {
                throw new SocketException((int)error);
            }

            buffer = buffer[sent..];
        }
    }

    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    /// <summary>Does nothing, because writes are not buffered.</summary>
    public override void Flush()
    {
    }

    public override Task FlushAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    int IValueTaskSource<int>.GetResult(short token) => _read.GetResult(token);

    ValueTaskSourceStatus IValueTaskSource<int>.GetStatus(short token) => _read.GetStatus(token);

    void IValueTaskSource<int>.OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _read.OnCompleted(continuation, state, token, flags);

    protected override void Dispose(bool disposing)
    {
        using (_lock.Enter())
        {
            if (_isDisposed) return;
            _isDisposed = true;
            _thread?.Poller.Remove(_socket);
        }

        // The waiting operations fail when they try the socket again.
        const SocketEvents All = SocketEvents.Readable | SocketEvents.Writable | SocketEvents.Ended;
        _socket.Dispose();
        _thread?.Post(static stream => ((PeerSocketStream)stream!).OnReady(All), this);
        base.Dispose(disposing);
    }

    // Keeps the data frames of large messages from piling up in the kernel, where later pings would wait behind them.
    // Windows has no such option, but sizes its send buffer to the connection's speed.
    private static void LimitUnsentBytes(Socket socket)
    {
        if (!OperatingSystem.IsLinux() && !OperatingSystem.IsMacOS()) return;
        int notSentLowWater = OperatingSystem.IsLinux() ? 25 : 0x201; // TCP_NOTSENT_LOWAT
        try
        {
            socket.SetRawSocketOption((int)ProtocolType.Tcp, notSentLowWater, BitConverter.GetBytes(MaxUnsentBytes));
        }
        catch (SocketException)
        {
            // Some sandboxes lack the option, and the connection works without it.
        }
    }

    private void ContinueRead()
    {
        _mayHaveData = true;
        if (_readBuffer is not { } buffer) return;
        _readBuffer = null;
        int count;
        try
        {
            count = TryReceive(buffer.Span);
        }
        catch (Exception exception) when (exception is SocketException or ObjectDisposedException)
        {
            _read.SetException(exception);
            return;
        }

        if (count != NoData)
        {
            _read.SetResult(count);
            return;
        }

        _readBuffer = buffer;
        _thread?.Poller.Watch(_socket, SocketEvents.Readable);
    }

    private void ContinueWrite()
    {
        if (_write is not { } write) return;
        try
        {
            if (!TrySend(ref write.Bytes))
            {
                _thread!.Poller.Watch(_socket, SocketEvents.Writable);
                return;
            }

            _write = null;
            write.SetResult();
        }
        catch (Exception exception) when (exception is SocketException or ObjectDisposedException)
        {
            _write = null;
            write.SetException(exception);
        }
    }

    private int TryReceive(Span<byte> destination)
    {
        int count = _socket.Receive(destination, SocketFlags.None, out SocketError error);
        _mayHaveData = error is SocketError.Success && (count == destination.Length || count == 0 || _mayHaveEnded);
        return error switch
        {
            SocketError.Success => count,
            SocketError.WouldBlock => NoData,
            _ => throw new SocketException((int)error),
        };
    }

    // Removes the bytes that the socket accepts from the buffer, and returns whether that was all of them.
    private bool TrySend(ref ReadOnlyMemory<byte> buffer)
    {
        while (!buffer.IsEmpty)
        {
            int sent = _socket.Send(buffer.Span, SocketFlags.None, out SocketError error);
            if (error is SocketError.WouldBlock) return false;
            if (error is not SocketError.Success) throw new SocketException((int)error);
            buffer = buffer[sent..];
        }

        return true;
    }

    private sealed class PendingWrite : TaskCompletionSource
    {
        public ReadOnlyMemory<byte> Bytes;
    }
}
