using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Pinyon.Peering.Identity;
using Pinyon.Peering.Lanes.Serving;
using Pinyon.Peering.Lanes.Sockets;

namespace Pinyon.Peering.Port;

/// <summary>Takes the connections of peers: lanes are kept here, and all others are handed to Kestrel.</summary>
/// <remarks>
/// <para>
/// One port serves both. A thread of its own accepts connections and follows them until it is known what they are, TLS
/// handshake included. It never waits for one of them, so those that say nothing delay no others.
/// </para>
/// <para>
/// What goes wrong with a connection, even that there is no thread or descriptor for it, ends that connection only.
/// </para>
/// </remarks>
internal sealed class PeerDoor : IConnectionListener
{
    /// <summary>Connections that are accepted before those that are there are looked after again.</summary>
    private const int MaxAcceptedTogether = 100;

    /// <summary>How often a thread is tried for a member's lane: others may take those of strangers that have ended.
    /// </summary>
    private const int MostThreadTries = 5;

    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>How long the door waits for more to happen when it has many arrivals: each look at them costs 100 µs.
    /// </summary>
    private static readonly TimeSpan CrowdedPause = TimeSpan.FromMilliseconds(5);

    /// <summary>How long a connection may take to show what it is, and who.</summary>
    private static readonly TimeSpan ArrivalTime = TimeSpan.FromSeconds(5);

    // Lanes, and connections that take their time to show what they are: one more closes the oldest. A member takes
    // milliseconds, so it is never the oldest.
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

    /// <param name="endpoint">Where to listen.</param>
    /// <param name="port">Answers what comes by lane.</param>
    /// <param name="options">Who may connect, and how many at once.</param>
    /// <param name="isMember">Whether places are kept for connections from an address.</param>
    /// <param name="bound">A socket that listens there already.</param>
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
        new Thread(Run) { Name = "pinyon peer door", IsBackground = true }.UnsafeStart();
    }

    public EndPoint EndPoint { get; }

    /// <summary>Connections that have not shown yet what they are.</summary>
    public int Arriving => _arrivals.Count;

    /// <summary>Open lanes.</summary>
    public int Lanes => _lanes.Count;

    /// <summary>Starts the thread of a lane; throws if the system has no other one.</summary>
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

    /// <summary>Closes the door, and ends what came in by it as a lane.</summary>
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
                // No descriptor or no memory is left, so far.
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
                socket.Dispose();   // the client has left already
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

    /// <summary>Starts a lane. When the system has no thread for that of a member, strangers lose theirs.</summary>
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
                    _closing.Wait(CrowdedPause);   // until its thread has ended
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
