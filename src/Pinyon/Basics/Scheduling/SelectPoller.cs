using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Sockets;

namespace Pinyon.Scheduling;

/// <summary>Polls sockets on any operating system. Each wait takes time in proportion to their number.</summary>
[SuppressMessage("Design", "CA1001", Justification = "A poller lives as long as the process.")]
internal sealed class SelectPoller : ISocketPoller
{
    private readonly OrderedLock _lock = new();
    private readonly Dictionary<Socket, (ISocketListener Listener, SocketEvents Watched)> _sockets = [];
    private readonly List<Socket> _readable = [];
    private readonly List<Socket> _writable = [];

    /// <summary>A loopback UDP socket that is connected to itself. Sending a byte ends the wait.</summary>
    private readonly Socket _wakeSocket = new(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
    private bool _isWaiting;

    public SelectPoller()
    {
        _wakeSocket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        _wakeSocket.Connect(_wakeSocket.LocalEndPoint!);
        _wakeSocket.Blocking = false;
    }

    public void Add(Socket socket, ISocketListener listener)
    {
        using (_lock.Enter()) _sockets[socket] = (listener, SocketEvents.None);
        Watch(socket, SocketEvents.Readable);
    }

    public void Remove(Socket socket)
    {
        using (_lock.Enter())
        {
            if (_sockets.Remove(socket) && _isWaiting) Wake();
        }
    }

    public void Watch(Socket socket, SocketEvents events)
    {
        using (_lock.Enter())
        {
            if (!_sockets.TryGetValue(socket, out var entry)) return;
            _sockets[socket] = entry with { Watched = entry.Watched | events };
            if (_isWaiting) Wake();
        }
    }

    public int Wait(int timeoutMilliseconds)
    {
        CollectWatched();
        try
        {
            Socket.Select(_readable, _writable, checkError: null, TimeSpan.FromMilliseconds(timeoutMilliseconds));
        }
        catch (Exception exception) when (exception is ObjectDisposedException or SocketException)
        {
            // A socket has just been closed. Reporting all of them is harmless.
            CollectWatched();
        }

        using (_lock.Enter()) _isWaiting = false;
        if (_readable.Remove(_wakeSocket)) _wakeSocket.Receive(stackalloc byte[1], SocketFlags.None, out _);
        return _readable.Count + _writable.Count;
    }

    public void NotifyReady()
    {
        foreach (Socket socket in _readable) Notify(socket, SocketEvents.Readable);
        foreach (Socket socket in _writable) Notify(socket, SocketEvents.Writable);
    }

    public void Wake() => _wakeSocket.Send([0], SocketFlags.None, out _);

    private void CollectWatched()
    {
        _readable.Clear();
        _writable.Clear();
        _readable.Add(_wakeSocket);
        using (_lock.Enter())
        {
            _isWaiting = true;
            foreach ((Socket socket, (_, SocketEvents watched)) in _sockets)
            {
                if (watched.HasFlag(SocketEvents.Readable)) _readable.Add(socket);
                if (watched.HasFlag(SocketEvents.Writable)) _writable.Add(socket);
            }
        }
    }

    private void Notify(Socket socket, SocketEvents events)
    {
        (ISocketListener Listener, SocketEvents Watched) entry;
        using (_lock.Enter())
        {
            if (!_sockets.TryGetValue(socket, out entry)) return;
            _sockets[socket] = entry with { Watched = entry.Watched & ~events };
        }

        entry.Listener.OnReady(events);
    }
}
