using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Pinyon.Peering.Identity;
using Pinyon.Peering.Lanes.Serving;
using Pinyon.Peering.Lanes.Sockets;

namespace Pinyon.Peering.Port;

/// <summary>
/// Accepts connections on the peer port and detects their protocol. It serves framed peer connections itself, and
/// passes HTTP/2 connections to Kestrel.
/// </summary>
/// <remarks>
/// <para>
/// One dedicated thread accepts connections and drives their handshakes, including TLS, until the protocol is known.
/// The thread never blocks on a single connection, so silent clients do not delay others.
/// </para>
/// <para>
/// Any failure on a connection, even running out of threads or file descriptors, closes only that connection.
/// </para>
/// </remarks>
internal sealed class PeerDoor : IConnectionListener
{
    /// <summary>
    /// The maximum number of connections that are accepted in a row before the pending handshakes are serviced again.
    /// </summary>
    private const int MaxAcceptedTogether = 100;

    /// <summary>
    /// The maximum number of attempts to start a thread for a member's connection. Each retry first closes an
    /// unauthenticated connection, but other code may take the thread that this frees.
    /// </summary>
    private const int MostThreadTries = 5;

    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// How long the listener pauses between polls when many connections are pending. Each poll then costs about 100 µs,
    /// so it pays to let events accumulate.
    /// </summary>
    private static readonly TimeSpan CrowdedPause = TimeSpan.FromMilliseconds(5);

    /// <summary>
    /// How long a new connection may take to authenticate and reveal its protocol before it is closed.
    /// </summary>
    private static readonly TimeSpan ArrivalTime = TimeSpan.FromSeconds(5);

    // The limit for peer connections and, separately, for pending connections. Exceeding it closes the oldest one. A
    // member completes its handshake in milliseconds, so its pending connection is never the oldest.
    private readonly int _most;
    private readonly Func<EndPoint?, bool> _isMember;
    private readonly LanePort _port;
    private readonly PeerIdentity? _identity;
    private readonly Socket _listener;
    private readonly SocketConnectionContextFactory _contexts;
    private readonly OrderedDictionary<Socket, Arrival> _arrivals = [];
    private readonly Places<LaneSession> _lanes;
    private readonly Channel<ConnectionContext> _others;
    private readonly TaskCompletionSource _closed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ManualResetEventSlim _closing = new();

    /// <summary>Starts listening and starts the thread that accepts connections.</summary>
    /// <param name="endpoint">The address to listen on.</param>
    /// <param name="port">The services that handle requests on peer connections.</param>
    /// <param name="options">Provides the TLS identity and the connection limit.</param>
    /// <param name="isMember">
    /// Returns whether a remote address belongs to a member, whose connections have priority.
    /// </param>
    /// <param name="bound">A socket that is already listening on the endpoint, or null to create one.</param>
    public PeerDoor(
        IPEndPoint endpoint, LanePort port, PeeringOptions options,
        Func<EndPoint?, bool> isMember, Socket? bound = null)
    {
        _port = port;
        _identity = options.Identity;
        _most = options.MaxConnections;
        _isMember = isMember;
        _lanes = new Places<LaneSession>(_most, lane => isMember(lane.From));
        _others = Channel.CreateBounded<ConnectionContext>(_most);
        _listener = bound ?? Listen(endpoint);
        _listener.Blocking = false;
        _contexts = new SocketConnectionContextFactory(new SocketConnectionFactoryOptions(), port.Logger);
        EndPoint = _listener.LocalEndPoint!;
        new Thread(Run) { Name = "pinyon listener", IsBackground = true }.UnsafeStart();
    }

    public EndPoint EndPoint { get; }

    /// <summary>The number of accepted connections whose handshake has not finished.</summary>
    public int Arriving => _arrivals.Count;

    /// <summary>The number of open peer connections.</summary>
    public int Lanes => _lanes.Count;

    /// <summary>
    /// The function that starts a peer connection's reading thread. It throws if the system cannot create another
    /// thread.
    /// </summary>
    public Action<Action, Action<Exception>> StartThread { get; init; } = LaneThread.Start;

    public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
    {
        while (await _others.Reader.WaitToReadAsync(cancellationToken))
        {
            if (_others.Reader.TryRead(out ConnectionContext? other))
            {
                return other;
            }
        }

        return null;
    }

    /// <summary>
    /// Stops accepting connections, closes all peer connections and waits for their threads to finish.
    /// </summary>
    public async ValueTask UnbindAsync(CancellationToken cancellationToken = default)
    {
        _closing.Set();
        await _closed.Task;
        LaneSession[] lanes = _lanes.ToArray();
        Array.ForEach(lanes, static lane => lane.Dispose());
        await Task.WhenAll(lanes.Select(static lane => lane.Ended));
    }

    public async ValueTask DisposeAsync()
    {
        await UnbindAsync();
        _contexts.Dispose();
    }

    private static Socket Listen(IPEndPoint endpoint)
    {
        try
        {
            Socket listener = SocketTransportOptions.CreateDefaultBoundListenSocket(endpoint);
            listener.Listen();
            return listener;
        }
        catch (SocketException fault) when (fault.SocketErrorCode is SocketError.AddressAlreadyInUse)
        {
            throw new AddressInUseException(fault.Message, fault);
        }
    }

    private void Run()
    {
        while (!_closing.IsSet)
        {
            try
            {
                Look();
                if (_arrivals.Count > MaxAcceptedTogether) _closing.Wait(CrowdedPause);
            }
            catch (Exception fault)
            {
                // The process is probably out of file descriptors or memory. Close the oldest pending connection to
                // free some, and retry after a pause.
                IdentityLog.Refused(_port.Logger, null, fault.Message);
                if (_arrivals.Count > 0) Close(_arrivals.GetAt(0).Value);
                _closing.Wait(LookInterval);
            }
        }

        _listener.Dispose();
        foreach (Arrival arrival in _arrivals.Values) arrival.Dispose();
        _others.Writer.TryComplete();
        _closed.TrySetResult();
    }

    private void Look()
    {
        List<Socket> ready = [_listener, .. _arrivals.Keys];
        Socket.Select(ready, null, null, LookInterval);
        foreach (Socket socket in ready)
        {
            if (socket != _listener) Read(_arrivals[socket]);
        }

        if (ready.Contains(_listener)) Accept();
        while (_arrivals.Count > 0 && IsOver(_arrivals.GetAt(0).Value)) Close(_arrivals.GetAt(0).Value);
    }

    private bool IsOver(Arrival oldest) =>
        _arrivals.Count > _most || _port.Time.GetElapsedTime(oldest.Since) > ArrivalTime;

    private void Accept()
    {
        int count = 0;
        do
        {
            Socket socket = _listener.Accept();
            try
            {
                _arrivals.Add(socket, new Arrival(socket, _identity, _port.Time.GetTimestamp()));
            }
            catch (SocketException)
            {
                socket.Dispose(); // The client has already disconnected.
            }
        }
        while (++count < MaxAcceptedTogether && _listener.Poll(TimeSpan.Zero, SelectMode.SelectRead));
    }

    private void Read(Arrival arrival)
    {
        try
        {
            ArrivalKind kind = arrival.Read();
            if (kind is ArrivalKind.Unknown) return;
            if (kind is ArrivalKind.Lane) OpenLane(arrival);
            if (kind is ArrivalKind.Http2) HandOver(arrival);
            if (kind is ArrivalKind.Closed) arrival.Dispose();
        }
        catch (Exception fault)
        {
            IdentityLog.Refused(_port.Logger, arrival.From, fault.Message);
            _port.Closed.Add(1);
            arrival.Dispose();
        }

        _arrivals.Remove(arrival.Socket);
    }

    private void OpenLane(Arrival arrival)
    {
        var lane = new LaneSession(_port, arrival.Stream, arrival.Begin) { From = arrival.From };
        if (_lanes.Take(lane) is { } leaving) Close(leaving);
        _ = lane.Ended.ContinueWith(
            _ => _lanes.GiveBack(lane),
            CancellationToken.None,
            TaskContinuationOptions.ExecuteSynchronously,
            TaskScheduler.Default);
        Start(lane);
    }

    /// <summary>
    /// Starts a connection's reading thread. If no thread can be created for a member's connection, closes
    /// unauthenticated connections to free theirs.
    /// </summary>
    private void Start(LaneSession lane)
    {
        for (int tries = 1; ; tries++)
        {
            try
            {
                lane.Start(StartThread);
                return;
            }
            catch
            {
                bool mayHave = tries < MostThreadTries && _isMember(lane.From);
                if (mayHave && _lanes.TakeStrangers() is { } stranger)
                {
                    Close(stranger);
                    _closing.Wait(CrowdedPause); // Give the closed connection's thread time to exit.
                    continue;
                }

                _lanes.GiveBack(lane);
                lane.Dispose();
                throw;
            }
        }
    }

    private void HandOver(Arrival arrival)
    {
        arrival.Socket.NoDelay = true;
        ConnectionContext other = arrival.IsPlain
            ? _contexts.Create(arrival.Socket)
            : new StreamConnection(arrival.Stream, arrival.From);
        if (_others.Writer.TryWrite(other)) return;
        _port.Closed.Add(1);
        arrival.Dispose();
    }

    private void Close(LaneSession lane)
    {
        _port.Closed.Add(1);
        lane.Dispose();
    }

    private void Close(Arrival arrival)
    {
        _arrivals.Remove(arrival.Socket);
        _port.Closed.Add(1);
        arrival.Dispose();
    }
}
