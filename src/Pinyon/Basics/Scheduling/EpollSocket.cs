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
    public const int Ended = -1;

    private const int WouldBlock = 11; // EAGAIN
    private const int NoSignal = 0x4000; // MSG_NOSIGNAL

    [ThreadStatic]
    private static List<ArraySegment<byte>>? _segments;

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
            if (received < 0) return GetFailureResult();
            if (received == buffer.Length || _mayHaveEnded) _isReadable = true;
            return received;
        }
        catch (ObjectDisposedException)
        {
            return Ended;
        }
    }

    /// <summary>Sends the first bytes. Returns their number, which may be 0, or <see cref="Ended"/>.</summary>
    public int Send(ReadOnlySpan<byte> bytes)
    {
        try
        {
            int sent = (int)SendBytes(_handle, bytes, bytes.Length, NoSignal);
            return sent < 0 ? GetFailureResult() : sent;
        }
        catch (ObjectDisposedException)
        {
            return Ended;
        }
    }

    /// <summary>Sends several parts of arrays in one system call, as <see cref="Send"/> sends one.</summary>
    public int SendSegments(in ReadOnlySequence<byte> bytes)
    {
        if (bytes.IsSingleSegment) return Send(bytes.FirstSpan);

        List<ArraySegment<byte>> segments = _segments ??= [];
        try
        {
            foreach (ReadOnlyMemory<byte> part in bytes)
            {
                bool isArray = MemoryMarshal.TryGetArray(part, out ArraySegment<byte> segment);
                Invariant.Assert(isArray, "A socket sends the segments of arrays.");
                segments.Add(segment);
            }

            int sent = Socket.Send(segments, SocketFlags.None, out SocketError error);
            return error is SocketError.Success or SocketError.WouldBlock ? sent : Ended;
        }
        catch (ObjectDisposedException)
        {
            return Ended;
        }
        finally
        {
            segments.Clear();
        }
    }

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

    // A call on a non-blocking socket never sleeps, so it is never interrupted.
    private static int GetFailureResult() => Marshal.GetLastPInvokeError() == WouldBlock ? 0 : Ended;

    [LibraryImport("libc", EntryPoint = "recv", SetLastError = true)]
    private static partial nint ReceiveBytes(SafeHandle socket, Span<byte> buffer, nint length, int flags);

    [LibraryImport("libc", EntryPoint = "send", SetLastError = true)]
    private static partial nint SendBytes(SafeHandle socket, ReadOnlySpan<byte> bytes, nint length, int flags);
}
