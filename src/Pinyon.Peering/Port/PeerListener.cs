using System.Net;
using System.Net.Sockets;
using Pinyon.Peering.Connections.Serving;
using Pinyon.Peering.Connections.Sockets;
using Pinyon.Peering.Identity;

namespace Pinyon.Peering.Port;

/// <summary>Accepts connections on the peer port, authenticates them and passes them to I/O threads.</summary>
/// <remarks>
/// <para>
/// One dedicated thread accepts connections and drives their handshakes, including TLS, until the protocol is known.
/// The thread never blocks on a single connection, so silent clients do not delay others.
/// </para>
/// <para>
/// Any failure on a connection, even running out of file descriptors, closes only that connection.
/// </para>
/// </remarks>
internal sealed class PeerListener : IAsyncDisposable
{
    /// <summary>
    /// The maximum number of connections that the listener accepts in a row before it continues the handshakes of the
    /// connections that it has already accepted.
    /// </summary>
    private const int MaxAcceptBatch = 100;

    /// <summary>How often the timeouts of unfinished handshakes are checked.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>The longest wait for a connection while no handshake is unfinished.</summary>
    private static readonly TimeSpan IdlePollInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// How long the listener pauses between polls of its sockets when many connections are in their handshake. Polling
    /// that many sockets takes about 100 µs, so the pause saves CPU time by letting each poll handle more events.
    /// </summary>
    private static readonly TimeSpan OverloadPause = TimeSpan.FromMilliseconds(5);

    /// <summary>
    /// How long a new connection may take to authenticate and reveal its protocol before it is closed.
    /// </summary>
    private static readonly TimeSpan HandshakeTimeout = TimeSpan.FromSeconds(5);

    // The maximum number of connections that are still in their handshake. Above the limit, the oldest one is closed,
    // and those from a member's address are closed last. Members finish their handshake in milliseconds, so the oldest
    // unfinished handshake is unlikely to be a member's.
    private readonly int _maxPending;
    private readonly Func<EndPoint?, bool> _isMember;
    private readonly PeerPortContext _context;
    private readonly PeeringOptions _options;
    private readonly Socket _listenSocket;
    private readonly OrderedDictionary<Socket, PendingConnection> _pending = [];
    private readonly PeerPortLimiter<InboundConnectionDriver> _peerConnections;
    private readonly TaskCompletionSource _closed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ManualResetEventSlim _closing = new();

    /// <summary>Starts listening and starts the thread that accepts connections.</summary>
    /// <param name="endpoint">The address to listen on.</param>
    /// <param name="context">The services that handle requests on peer connections.</param>
    /// <param name="options">Provides the TLS identity, the tunnel and the connection limit.</param>
    /// <param name="isMember">
    /// Returns whether a remote address belongs to a member, whose connections have priority.
    /// </param>
    /// <param name="listenSocket">A socket that is already listening on the endpoint, or null to create one.</param>
    public PeerListener(
        IPEndPoint endpoint, PeerPortContext context, PeeringOptions options,
        Func<EndPoint?, bool> isMember, Socket? listenSocket = null)
    {
        _context = context;
        _options = options;
        _maxPending = options.Identity is null
            ? options.MaxConnections
            : Math.Min(options.MaxConnections, options.MemoryPlan.PeerTlsHandshakes);
        _isMember = isMember;
        _peerConnections = new PeerPortLimiter<InboundConnectionDriver>(
            options.MaxConnections,
            connection => connection.HasClientRole || isMember(connection.RemoteEndPoint),
            static connection => connection.IsAddressedByName);
        _listenSocket = listenSocket ?? Listen(endpoint);
        _listenSocket.Blocking = false;
        EndPoint = _listenSocket.LocalEndPoint!;
        new Thread(Run) { Name = "pinyon listener", IsBackground = true }.UnsafeStart();
    }

    public EndPoint EndPoint { get; }

    /// <summary>The number of accepted connections whose handshake has not finished.</summary>
    public int PendingConnectionCount => _pending.Count;

    /// <summary>Opens a listening socket. The IPv6 wildcard address accepts IPv4 connections too.</summary>
    /// <exception cref="SocketException">The address is in use, or not available to this process.</exception>
    public static Socket Listen(IPEndPoint endpoint)
    {
        var listener = new Socket(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            if (endpoint.Address.Equals(IPAddress.IPv6Any)) listener.DualMode = true;
            listener.Bind(endpoint);
            listener.Listen();
            return listener;
        }
        catch
        {
            listener.Dispose();
            throw;
        }
    }

    /// <summary>Returns the number of open peer connections that match a condition.</summary>
    public int CountConnections(Func<InboundConnectionDriver, bool> predicate) =>
        _peerConnections.ToArray().Count(predicate);

    /// <summary>Delivers the large replies in progress, and then closes the port and all connections.</summary>
    /// <param name="cancellationToken">Ends the wait for the replies.</param>
    public async Task StopAsync(CancellationToken cancellationToken)
    {
        // Keep listening meanwhile, because a refused connection tells members that no write can be applied any more.
        await Task.WhenAll(_peerConnections.ToArray().Select(static connection => connection.DrainAsync()))
            .WaitAsync(cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        _closing.Set();
        _listenSocket.Dispose(); // Ends the thread's wait for a connection.
        await _closed.Task;
        InboundConnectionDriver[] connections = _peerConnections.ToArray();
        Array.ForEach(connections, static connection => connection.Dispose());
        await Task.WhenAll(connections.Select(static connection => connection.Completion));
    }

    public ValueTask DisposeAsync() => new(StopAsync(new CancellationToken(canceled: true)));

    private void Run()
    {
        while (!_closing.IsSet)
        {
            try
            {
                PollSockets();
                if (_pending.Count > MaxAcceptBatch) _closing.Wait(OverloadPause);
            }
            catch (Exception exception)
            {
                if (_closing.IsSet) break;

                // The process is probably out of file descriptors or memory. Close the oldest pending connection to
                // free some, and retry after a pause.
                IdentityLog.ConnectionRejected(_context.Logger, null, exception.Message);
                if (_pending.Count > 0) Close(_pending.GetAt(0).Value);
                _closing.Wait(PollInterval);
            }
        }

        foreach (PendingConnection pending in _pending.Values) pending.Dispose();
        _closed.TrySetResult();
    }

    private void PollSockets()
    {
        List<Socket> ready = [_listenSocket, .. _pending.Keys];
        Socket.Select(ready, null, null, _pending.Count > 0 ? PollInterval : IdlePollInterval);
        foreach (Socket socket in ready)
        {
            if (socket != _listenSocket) ContinueHandshake(_pending[socket]);
        }

        if (ready.Contains(_listenSocket)) Accept();
        while (_pending.Count > 0 && HasTimedOut(_pending.GetAt(0).Value)) Close(_pending.GetAt(0).Value);
        while (_pending.Count > _maxPending)
        {
            Close(_pending.Values.FirstOrDefault(each => !_isMember(each.RemoteEndPoint)) ?? _pending.GetAt(0).Value);
        }
    }

    private bool HasTimedOut(PendingConnection pending) =>
        _context.Time.GetElapsedTime(pending.AcceptedAt) > HandshakeTimeout;

    private void Accept()
    {
        // A batch must not evict the handshakes that the previous batches have just started.
        int maxCount = Math.Min(MaxAcceptBatch, _maxPending / 4);
        int count = 0;
        do
        {
            Socket socket = _listenSocket.Accept();
            try
            {
                if (TryRefuse(socket)) continue;
                _pending.Add(socket, new PendingConnection(socket, _options, _context.Time.GetTimestamp()));
            }
            catch (SocketException)
            {
                socket.Dispose(); // Drop the connection, because the client has already disconnected.
            }
        }
        while (++count < maxCount && _listenSocket.Poll(TimeSpan.Zero, SelectMode.SelectRead));
    }

    private bool TryRefuse(Socket socket)
    {
        if (socket is not { RemoteEndPoint: IPEndPoint remote, LocalEndPoint: IPEndPoint local }) return false;
        if (_options.FindRefusal?.Invoke(remote.Address, local.Address) is not { } reason) return false;
        IdentityLog.ConnectionRejected(_context.Logger, remote, reason);
        _context.Closed.Add(1);
        socket.Dispose();
        return true;
    }

    private void ContinueHandshake(PendingConnection pending)
    {
        try
        {
            DetectedProtocol protocol = pending.ContinueHandshake();
            if (protocol is DetectedProtocol.Unknown) return;
            if (protocol is DetectedProtocol.Closed) pending.Dispose();
            else OpenPeerConnection(pending, protocol);
        }
        catch (Exception exception)
        {
            bool isRoutine = exception is PeerCertificateException { IsRoutine: true };
            if (isRoutine) IdentityLog.CertificateUnknown(_context.Logger, pending.RemoteEndPoint);
            else IdentityLog.ConnectionRejected(_context.Logger, pending.RemoteEndPoint, exception.Message);
            _context.Closed.Add(1);
            pending.Dispose();
        }

        _pending.Remove(pending.Socket);
    }

    private void OpenPeerConnection(PendingConnection pending, DetectedProtocol protocol)
    {
        var connection = new InboundConnectionDriver(_context, pending.CreateReader(protocol), pending.InitialBytes)
        {
            RemoteEndPoint = pending.RemoteEndPoint,
        };
        if (_peerConnections.Admit(connection) is { } evicted) Close(evicted);
        _context.Tasks.Observe(connection.Completion.ContinueWith(
            _ => _peerConnections.Release(connection),
            CancellationToken.None,
            TaskContinuationOptions.ExecuteSynchronously,
            TaskScheduler.Default));
        try
        {
            connection.Start(_options.Threads().Next());
        }
        catch
        {
            _peerConnections.Release(connection);
            connection.Dispose();
            throw;
        }
    }

    private void Close(InboundConnectionDriver connection)
    {
        _context.Closed.Add(1);
        connection.Dispose();
    }

    private void Close(PendingConnection pending)
    {
        _pending.Remove(pending.Socket);
        _context.Closed.Add(1);
        pending.Dispose();
    }
}
