namespace Pinyon.Peering.Connections.Sockets;

/// <summary>
/// Reads a peer connection on a dedicated thread while the connection is busy, and parks the connection in the
/// <see cref="IdleSocketPoller"/> while it is idle, so that it needs no thread of its own.
/// </summary>
/// <remarks>
/// Only a read can tell whether a TLS stream has buffered data, and a synchronous read cannot be suspended. Reads
/// therefore use the asynchronous method, which blocks for up to <see cref="IdleTimeout"/> and is incomplete only after
/// that. The next thread continues the incomplete read. No step needs the thread pool, except in a tunnel.
/// </remarks>
internal sealed class ConnectionReader
{
    /// <summary>
    /// How long a connection keeps its thread without receiving data. The first message after that costs an additional
    /// thread switch, or the start of a thread.
    /// </summary>
    public static readonly TimeSpan IdleTimeout = TimeSpan.FromMilliseconds(250);

    private readonly PollingSocketStream? _socket;
    private Task<int>? _incompleteRead;

    /// <summary>Takes over the reading of a connection whose TLS handshake, if any, has finished.</summary>
    /// <param name="socket">The connection's socket.</param>
    /// <param name="stream">The TLS stream that wraps <paramref name="socket"/>, or the socket itself.</param>
    public ConnectionReader(PollingSocketStream socket, Stream stream)
    {
        _socket = socket;
        _socket.UsesExternalSignal = true;
        _socket.BlockingTime = IdleTimeout;
        Stream = stream;
    }

    /// <summary>Takes over the reading of a stream of an <see cref="IPeerTunnel"/>.</summary>
    public ConnectionReader(Stream tunneled) => Stream = tunneled;

    /// <summary>Whether the connection runs through an <see cref="IPeerTunnel"/>.</summary>
    public bool IsTunneled => _socket is null;

    /// <summary>The connection's plaintext stream, for writing and closing.</summary>
    public Stream Stream { get; }

    /// <summary>Blocks until data has been read, or the connection has been parked.</summary>
    /// <param name="buffer">Receives the data. The first call after parking must pass the same buffer.</param>
    /// <param name="resume">
    /// Called when the parked connection has data or has closed. Must start a thread that calls this method again, and
    /// must not throw.
    /// </param>
    /// <param name="count">The number of bytes read, or zero if the other side has closed the connection.</param>
    /// <returns>False if the connection has been parked, in which case this thread must stop using it.</returns>
    public bool TryRead(Memory<byte> buffer, Action resume, out int count)
    {
        if (_incompleteRead is null)
        {
            ValueTask<int> read = Stream.ReadAsync(buffer);
            if (read.IsCompleted)
            {
                count = read.Result;
                return true;
            }

            _incompleteRead = read.AsTask();
        }
        else
        {
            _socket?.Signal();
        }

        while (!_incompleteRead.IsCompleted)
        {
            count = 0;
            if (TryPark(_incompleteRead, resume)) return false;
            _socket?.Signal();
        }

        count = _incompleteRead.GetAwaiter().GetResult();
        _incompleteRead = null;
        return true;
    }

    private bool TryPark(Task read, Action resume)
    {
        if (_socket is not null) return IdleSocketPoller.Shared.TryPark(_socket, resume);

        // A tunnel's read does not block, and completes without a signal.
        if (Task.WaitAny([read], IdleTimeout) == 0) return false;
        read.GetAwaiter().UnsafeOnCompleted(resume);
        return true;
    }
}
