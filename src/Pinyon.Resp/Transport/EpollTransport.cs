using System.Buffers;
using System.Net;
using System.Net.Sockets;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Transport;

/// <summary>Runs a Redis connection on the <see cref="IoThread"/> of its <see cref="EpollSocket"/>.</summary>
internal sealed class EpollTransport(Socket socket, IoThread thread) : IConnectionTransport, ISocketListener
{
    private readonly EpollSocket _socket = new(socket, thread);
    private ConnectionSignal? _signal;

    public EndPoint? RemoteEndPoint { get; } = socket.RemoteEndPoint;

    public EndPoint? LocalEndPoint { get; } = socket.LocalEndPoint;

    public bool CanReceive => _socket.CanReceive;

    public void Start(ConnectionSignal signal)
    {
        _signal = signal;
        _socket.Start(this);
    }

    /// <summary>Runs the connection on the I/O thread, unless it is already running elsewhere.</summary>
    public void OnReady(SocketEvents events)
    {
        _socket.Record(events);
        if (events.HasFlag(SocketEvents.Ended)) _signal!.OnInputEnded?.Invoke();
        _signal!.SetAndRun();
    }

    public int Receive(Span<byte> buffer) => _socket.Receive(buffer);

    public int Send(ReadOnlySpan<byte> bytes) => _socket.Send(bytes);

    public int SendSegments(ReadOnlySpan<byte> head, in ReadOnlySequence<byte> value) =>
        _socket.SendSegments(head, value);

    // Replies that are sent in a burst cost less than scattered ones, because their receiver is woken less often.
    public bool TryDeferSend()
    {
        if (!_socket.Thread.IsRunningSeveral) return false;
        _socket.Thread.Post(static signal => ((ConnectionSignal)signal!).SetAndRun(), _signal);
        return true;
    }

    public void EndSending() => _socket.EndSending();

    public void Dispose() => _socket.Dispose();
}
