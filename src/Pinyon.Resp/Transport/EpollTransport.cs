using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Transport;

/// <summary>A non-blocking Linux socket on an <see cref="IoThread"/> that uses epoll.</summary>
internal sealed partial class EpollTransport : IConnectionTransport, ISocketListener
{
    private const int WouldBlock = 11; // EAGAIN
    private const int NoSignal = 0x4000; // MSG_NOSIGNAL

    private readonly Socket _socket;
    private readonly IoThread _thread;
    private readonly int _descriptor;
    private ConnectionSignal? _signal;
    private volatile bool _isReadable;

    /// <summary>Whether the input may end after the bytes that have arrived. No further event announces that.</summary>
    private volatile bool _mayHaveEnded;

    public EpollTransport(Socket socket, IoThread thread)
    {
        _socket = socket;
        _thread = thread;
        _descriptor = (int)socket.SafeHandle.DangerousGetHandle();
        socket.Blocking = false;
        RemoteEndPoint = socket.RemoteEndPoint;
        LocalEndPoint = socket.LocalEndPoint;
    }

    public EndPoint? RemoteEndPoint { get; }

    public EndPoint? LocalEndPoint { get; }

    public bool CanReceive => _isReadable;

    public void Start(ConnectionSignal signal)
    {
        _signal = signal;
        _thread.Poller.Add(_socket, this);
    }

    /// <summary>Runs the connection on the I/O thread, unless it is already running elsewhere.</summary>
    public void OnReady(SocketEvents events)
    {
        if (events.HasFlag(SocketEvents.Ended))
        {
            _mayHaveEnded = true;
            _signal!.OnInputEnded?.Invoke();
        }

        if (events.HasFlag(SocketEvents.Readable)) _isReadable = true;
        _signal!.SetAndRun();
    }

    public int Receive(Span<byte> buffer)
    {
        // Clear the flag before reading, so that an event during the read is not lost. A read that does not fill the
        // buffer has emptied the socket, which saves a second read that would only report that.
        _isReadable = false;
        int received = (int)ReceiveBytes(_descriptor, buffer, buffer.Length, flags: 0);
        if (received == 0) return IConnectionTransport.Ended;
        if (received < 0) return GetFailureResult();
        if (received == buffer.Length || _mayHaveEnded) _isReadable = true;
        return received;
    }

    public int Send(ReadOnlySpan<byte> bytes)
    {
        int sent = (int)SendBytes(_descriptor, bytes, bytes.Length, NoSignal);
        return sent < 0 ? GetFailureResult() : sent;
    }

    // Replies that are sent in a burst cost less than scattered ones, because their receiver is woken less often.
    public bool TryDeferSend()
    {
        if (!_thread.IsRunningSeveral) return false;
        _thread.Post(static signal => ((ConnectionSignal)signal!).SetAndRun(), _signal);
        return true;
    }

    public void EndSending()
    {
        try
        {
            _socket.Shutdown(SocketShutdown.Send);
        }
        catch (SocketException)
        {
            // The client has reset the connection, which the next read reports.
        }
    }

    public void Dispose()
    {
        _thread.Poller.Remove(_socket);
        _socket.Dispose();
    }

    // A call on a non-blocking socket never sleeps, so it is never interrupted.
    private static int GetFailureResult() =>
        Marshal.GetLastPInvokeError() == WouldBlock ? 0 : IConnectionTransport.Ended;

    [LibraryImport("libc", EntryPoint = "recv", SetLastError = true)]
    private static partial nint ReceiveBytes(int socket, Span<byte> buffer, nint length, int flags);

    [LibraryImport("libc", EntryPoint = "send", SetLastError = true)]
    private static partial nint SendBytes(int socket, ReadOnlySpan<byte> bytes, nint length, int flags);
}
