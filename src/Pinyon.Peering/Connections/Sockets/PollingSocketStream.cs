using System.Net.Sockets;

namespace Pinyon.Peering.Connections.Sockets;

/// <summary>
/// A TCP stream that is optimized for blocking reads on a dedicated thread, and spins briefly before it blocks.
/// </summary>
/// <remarks>
/// <para>
/// Putting a thread to sleep and waking it costs several times more than handling a reply that arrives within
/// microseconds. If the previous read waited only briefly, the thread therefore polls the socket for a while before it
/// sleeps. To limit the CPU cost, the thread yields between polls, polls less often after polling has found nothing,
/// and polls only while at most half of the processors are polling.
/// </para>
/// <para>
/// With TLS, the <see cref="System.Net.Security.SslStream"/> must wrap this stream, because polling needs direct access
/// to the socket.
/// </para>
/// <para>
/// Peer connections must avoid the socket's asynchronous read API. Once that API has been used, .NET wakes an
/// additional thread whenever data arrives. Unless a connection is known to be HTTP/2, <c>ReadAsync</c> therefore waits
/// for a call to <see cref="Signal"/> instead.
/// </para>
/// </remarks>
internal sealed class PollingSocketStream : Stream
{
    private const int NoData = -1;

    /// <summary>The number of bytes that the kernel may queue in addition to those in flight.</summary>
    private const int MaxUnsentBytes = 256 << 10;

    /// <summary>
    /// How long a thread polls the socket before it sleeps, in timestamp ticks (100 µs). That is enough for the round
    /// trip of an encrypted request.
    /// </summary>
    private static readonly long PollDuration = TimeProvider.System.TimestampFrequency / 10_000;

    /// <summary>
    /// If a read waited for less than this many timestamp ticks (200 µs), including the time to wake up, the next read
    /// polls before it sleeps.
    /// </summary>
    private static readonly long ShortWaitThreshold = TimeProvider.System.TimestampFrequency / 5_000;

    /// <summary>
    /// The number of consecutive reads in which polling finds no data before the stream backs off. The stream then
    /// polls only once in every <see cref="BackoffPollInterval"/> opportunities, until polling finds data again.
    /// </summary>
    private const int MaxEmptyPolls = 4;

    private const int BackoffPollInterval = 16;

    private static readonly int MaxPollingThreads = Math.Max(1, Environment.ProcessorCount / 2);
    private static int _pollingThreads;

    private readonly Socket _socket;
    private TaskCompletionSource? _signal;
    private bool _shouldPoll;
    private int _emptyPolls;
    private volatile bool _isDisposed;

    /// <summary>Wraps a socket and switches it to non-blocking mode.</summary>
    /// <param name="socket">A connected socket, which is disposed with this stream.</param>
    public PollingSocketStream(Socket socket)
    {
        _socket = socket;
        _socket.NoDelay = true;
        _socket.Blocking = false;
        LimitUnsentBytes(socket);
    }

    /// <summary>
    /// Whether asynchronous reads wait for a call to <see cref="Signal"/> instead of using the socket's asynchronous
    /// API.
    /// </summary>
    public bool UsesExternalSignal { get; set; }

    /// <summary>How long an asynchronous read blocks its thread before it waits for <see cref="Signal"/>.</summary>
    public TimeSpan BlockingTime { get; set; }

    public Socket Socket => _socket;

    public bool IsDisposed => _isDisposed;

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <summary>Blocks until data is available, and reads it into <paramref name="buffer"/>.</summary>
    /// <returns>The number of bytes read, or zero if the other side has closed the connection.</returns>
    /// <exception cref="SocketException">The connection failed.</exception>
    /// <exception cref="ObjectDisposedException">This side has closed the connection.</exception>
    public override int Read(Span<byte> buffer) => Receive(buffer, Timeout.InfiniteTimeSpan);

    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    /// <inheritdoc cref="Read(Span{byte})"/>
    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        if (!UsesExternalSignal) return await _socket.ReceiveAsync(buffer, cancellationToken);

        int count;
        while ((count = Receive(buffer.Span, BlockingTime)) == NoData)
        {
            var signal = new TaskCompletionSource();
            Volatile.Write(ref _signal, signal);
            await signal.Task;
        }

        return count;
    }

    /// <summary>
    /// Notifies a pending asynchronous read that the socket is readable or closed. The read continues on the current
    /// thread.
    /// </summary>
    public void Signal() => Interlocked.Exchange(ref _signal, null)?.TrySetResult();

    /// <summary>
    /// Sends all bytes of <paramref name="buffer"/>. Completes synchronously unless the socket's send buffer is full.
    /// </summary>
    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        while (!buffer.IsEmpty)
        {
            int sent = _socket.Send(buffer.Span, SocketFlags.None, out SocketError error);
            if (error is SocketError.WouldBlock) return new ValueTask(WriteRestAsync(buffer, cancellationToken));
            if (error is not SocketError.Success) return ValueTask.FromException(new SocketException((int)error));
            buffer = buffer[sent..];
        }

        return default;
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

    protected override void Dispose(bool disposing)
    {
        _isDisposed = true;
        IdleSocketPoller.Shared.OnDisposing(this);
        _socket.Dispose();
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

    // A peer connection waits for its socket on a thread of its own, because the thread pool may be blocked.
    private Task WriteRestAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken)
    {
        if (!UsesExternalSignal) return _socket.SendAsync(buffer, cancellationToken).AsTask();

        var written = new TaskCompletionSource();
        ConnectionThread.Start(
            () =>
            {
                Write(buffer.Span);
                written.SetResult();
            },
            written.SetException);
        return written.Task;
    }

    /// <summary>Returns the number of bytes received, or <see cref="NoData"/> if the timeout has expired.</summary>
    private int Receive(Span<byte> buffer, TimeSpan timeout)
    {
        int count = TryReceive(buffer);
        if (count != NoData || timeout == TimeSpan.Zero)
        {
            return count;
        }

        long startTimestamp = TimeProvider.System.GetTimestamp();
        count = _shouldPoll && IsWorthPolling() ? PollForData(buffer, startTimestamp) : NoData;
        while (count == NoData && _socket.Poll(timeout, SelectMode.SelectRead))
        {
            count = TryReceive(buffer);
        }

        _shouldPoll = TimeProvider.System.GetTimestamp() - startTimestamp < ShortWaitThreshold;
        return count;
    }

    private bool IsWorthPolling() =>
        _emptyPolls < MaxEmptyPolls || ++_emptyPolls % BackoffPollInterval == 0;

    private int PollForData(Span<byte> destination, long startTimestamp)
    {
        if (Interlocked.Increment(ref _pollingThreads) > MaxPollingThreads)
        {
            Interlocked.Decrement(ref _pollingThreads);
            return NoData;
        }

        int count;
        try
        {
            do
            {
                Thread.Yield();
                count = TryReceive(destination);
            }
            while (count == NoData && TimeProvider.System.GetTimestamp() - startTimestamp < PollDuration);

            _emptyPolls = count == NoData ? _emptyPolls + 1 : 0;
        }
        finally
        {
            Interlocked.Decrement(ref _pollingThreads);
        }

        return count;
    }

    private int TryReceive(Span<byte> destination)
    {
        int count = _socket.Receive(destination, SocketFlags.None, out SocketError error);
        return error switch
        {
            SocketError.Success => count,
            SocketError.WouldBlock => NoData,
            _ => throw new SocketException((int)error),
        };
    }
}
