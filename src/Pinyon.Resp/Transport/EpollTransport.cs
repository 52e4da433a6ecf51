using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Transport;

/// <summary>A non-blocking Linux socket whose readiness an <see cref="EpollLoop"/> reports.</summary>
internal sealed class EpollTransport : IConnectionTransport
{
    private const uint EndEvents = Libc.EpollReadHangUp | Libc.EpollHangUp | Libc.EpollError;

    private readonly Socket _socket;
    private readonly EpollLoop _loop;
    private readonly int _descriptor;
    private ConnectionSignal? _signal;
    private volatile bool _isReadable;

    /// <summary>Whether the input may end after the bytes that have arrived. No further event announces that.</summary>
    private volatile bool _mayHaveEnded;

    public EpollTransport(Socket socket, EpollLoop loop)
    {
        _socket = socket;
        _loop = loop;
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
        _loop.Add(_descriptor, this);
    }

    /// <summary>Runs the connection on the loop's thread, unless it is already running elsewhere.</summary>
    public void OnReady(uint events)
    {
        if ((events & EndEvents) != 0) _mayHaveEnded = true;
        if ((events & (Libc.EpollIn | EndEvents)) != 0) _isReadable = true;
        _signal!.SetAndRun();
    }

    public int Receive(Span<byte> buffer)
    {
        // Clear the flag before reading, so that an event during the read is not lost. A read that does not fill the
        // buffer has emptied the socket, which saves a second read that would only report that.
        _isReadable = false;
        int received = (int)Libc.Receive(_descriptor, buffer, buffer.Length, flags: 0);
        if (received == 0) return IConnectionTransport.Ended;
        if (received < 0) return GetFailureResult();
        if (received == buffer.Length || _mayHaveEnded) _isReadable = true;
        return received;
    }

    public int Send(ReadOnlySpan<byte> bytes)
    {
        int sent = (int)Libc.Send(_descriptor, bytes, bytes.Length, Libc.NoSignal);
        return sent < 0 ? GetFailureResult() : sent;
    }

    public bool TryDeferSend() => _loop.TryDefer(_signal!);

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
        _loop.Remove(_descriptor);
        _socket.Dispose();
    }

    // A call on a non-blocking socket never sleeps, so it is never interrupted.
    private static int GetFailureResult() =>
        Marshal.GetLastPInvokeError() == Libc.WouldBlock ? 0 : IConnectionTransport.Ended;
}
