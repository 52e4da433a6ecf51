using System.Buffers;
using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace Pinyon.Scheduling;

/// <summary>
/// A client's non-blocking Linux socket, whose readiness an <see cref="IoThread"/> reports. One thread at a time may
/// receive, one may send, and any thread may close the socket.
/// </summary>
internal sealed partial class EpollSocket : IDisposable
{
    /// <summary>The result of a receive or a send when that direction has ended.</summary>
    public const int Ended = VectoredIo.Ended;

    private const int NoSignal = 0x4000; // MSG_NOSIGNAL

    private readonly SafeSocketHandle _handle;
    private volatile bool _isReadable;

    /// <summary>Whether the input may end after the bytes that have arrived. No further event announces that.</summary>
    private volatile bool _mayHaveEnded;
    private bool _isClosed;

    /// <summary>Takes ownership of a connected socket, and switches it to non-blocking mode.</summary>
    public EpollSocket(Socket socket, IoThread thread)
    {
        Socket = socket;
        Thread = thread;
        _handle = socket.SafeHandle;
        socket.Blocking = false;
    }

    public Socket Socket { get; }

    public IoThread Thread { get; }

    /// <summary>False if <see cref="Receive"/> would return 0, so that it needs no buffer and no system call.</summary>
    public bool CanReceive => _isReadable;

    /// <summary>The number of bytes that the kernel has for <see cref="Receive"/>.</summary>
    public int Available
    {
        get
        {
            try
            {
                return Socket.Available;
            }
            catch (Exception exception) when (exception is SocketException or ObjectDisposedException)
            {
                return 0;
            }
        }
    }

    /// <summary>Starts to report events to a listener, which must pass them to <see cref="Record"/>.</summary>
    public void Start(ISocketListener listener) => Thread.Poller.Add(Socket, listener);

    /// <summary>Updates <see cref="CanReceive"/> from the socket's events.</summary>
    public void Record(SocketEvents events)
    {
        if (events.HasFlag(SocketEvents.Ended)) _mayHaveEnded = true;
        if (events.HasFlag(SocketEvents.Readable)) _isReadable = true;
    }

    /// <summary>Copies received bytes. Returns their number, which may be 0, or <see cref="Ended"/>.</summary>
    public int Receive(Span<byte> buffer)
    {
        // Clear the flag before reading, so that an event during the read is not lost. A read that does not fill the
        // buffer has emptied the socket, which saves a second read that would only report that.
        _isReadable = false;
        try
        {
            int received = (int)ReceiveBytes(_handle, buffer, buffer.Length, flags: 0);
            if (received == 0) return Ended;
            if (received < 0) return VectoredIo.GetFailureResult();
            if (received == buffer.Length || _mayHaveEnded) _isReadable = true;
            return received;
        }
        catch (ObjectDisposedException)
        {
            return Ended;
        }
    }

    /// <summary>Receives into several ranges of writable memory, as <see cref="Receive"/> does into one.</summary>
    public int ReceiveSegments(in ReadOnlySequence<byte> destination)
    {
        _isReadable = false;
        int received = VectoredIo.Receive(_handle, destination);
        if (received != 0) _isReadable = true;
        return received;
    }

    /// <summary>Sends the first bytes. Returns their number, which may be 0, or <see cref="Ended"/>.</summary>
    public int Send(ReadOnlySpan<byte> bytes)
    {
        try
        {
            int sent = (int)SendBytes(_handle, bytes, bytes.Length, NoSignal);
            return sent < 0 ? VectoredIo.GetFailureResult() : sent;
        }
        catch (ObjectDisposedException)
        {
            return Ended;
        }
    }

    /// <summary>Sends a head and several ranges of memory in one system call, as <see cref="Send"/> does.</summary>
    public int SendSegments(ReadOnlySpan<byte> head, in ReadOnlySequence<byte> bytes) =>
        head.IsEmpty && bytes.IsSingleSegment ? Send(bytes.FirstSpan) : VectoredIo.Send(_handle, head, bytes);

    /// <summary>Tells the client that no more bytes follow. Receiving remains possible.</summary>
    public void EndSending()
    {
        try
        {
            Socket.Shutdown(SocketShutdown.Send);
        }
        catch (Exception exception) when (exception is SocketException or ObjectDisposedException)
        {
            // The connection has been reset or closed, which the next read reports.
        }
    }

    /// <summary>Closes the socket with a reset, so that the client cannot take a partial reply as complete.</summary>
    public void Reset() => Close(isReset: true);

    /// <summary>Closes the socket. The kernel still sends the bytes that it has accepted.</summary>
    public void Dispose() => Close(isReset: false);

    private void Close(bool isReset)
    {
        // A second removal could affect another socket that has been given the same descriptor.
        if (Interlocked.Exchange(ref _isClosed, true)) return;
        Thread.Poller.Remove(Socket);
        if (isReset) Socket.Close(timeout: 0);
        else Socket.Dispose();
    }

    [LibraryImport("libc", EntryPoint = "recv", SetLastError = true)]
    private static partial nint ReceiveBytes(SafeHandle socket, Span<byte> buffer, nint length, int flags);

    [LibraryImport("libc", EntryPoint = "send", SetLastError = true)]
    private static partial nint SendBytes(SafeHandle socket, ReadOnlySpan<byte> bytes, nint length, int flags);
}
