using System.Collections.Concurrent;
using System.Text;
using Microsoft.Extensions.Logging;
using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Connections;

/// <summary>
/// The Redis front end of one node: its connections, their shared limits and counters, and the state that command
/// families share. Listeners pass it the connections that they accept.
/// </summary>
internal sealed class RespServer : IAsyncDisposable
{
    /// <summary>
    /// The version of Redis that the server reports to clients. The replies are those of Redis 7.0, but redis-py
    /// refuses client-side caching with a version below 7.4.
    /// </summary>
    public const string RedisVersion = "7.4.0";

    /// <summary>
    /// The size of the commands that pipelines forward at one time, however much memory there is. More would only
    /// lengthen the queues to other members, where they delay pings and replication.
    /// </summary>
    public const int MaxForwardedBytes = 3 << 20;

    /// <summary>The highest size of <see cref="TransitMemory"/>, for the same reason.</summary>
    private const int MaxTransitBytes = 6 << 20;

    /// <summary>The number of evicted connections that may still be closing while their successors are open.</summary>
    private const int MaxEvictionsInProgress = 8;

    /// <summary>The part of the budget's spare that a buffer needs beyond the largest command or value.</summary>
    private const int SpareMarginBytes = 128 << 10;

    private static readonly TimeSpan DisposeTimeout = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<long, RespConnection> _connections = new();
    private readonly Func<RespSession, ICommandExecutor> _createExecutor;
    private readonly TaskCompletionSource _drained = new();
    private readonly OrderedLock _lock = new(LockRank.Service);
    private readonly InputQueue _mediumInputs = new();
    private readonly InputQueue _largeInputs = new();
    private readonly ITimer _watchdogTimer;
    private readonly long _startedAt;

    /// <summary>The server's own counters, and the sums of the connections that have closed.</summary>
    private RespStatistics _totals = new();
    private long _nextSessionId;
    private long _limitDisconnections;
    private long _lastRefusals;
    private bool _isCheckingTimeouts;
    private volatile bool _isStopping;

    public RespServer(
        PinyonNode node,
        RespOptions options,
        TimeProvider time,
        ILogger logger,
        CommandTable commands,
        Func<RespSession, ICommandExecutor> createExecutor)
    {
        Node = node;
        Options = options;
        Time = time;
        Logger = logger;
        Commands = commands;
        _createExecutor = createExecutor;
        MemoryBudget memory = node.Api.RequestMemory;
        Buffers = new MemoryBudget(options.BufferBytes, time, memory, share: 1.0 / 4)
        {
            // The spare only borrows, so that each release of it also wakes the connections that wait for buffers.
            Spare = new MemoryBudget(options.MaxCommandBytes + SpareMarginBytes, time, memory, share: 0),
        };
        KeyMemory = new MemoryBudget(options.BufferBytes / 4, time, memory);
        ValueMemory = new MemoryBudget(options.BufferBytes / 2, time, memory);
        TransitMemory = new(Math.Min(options.BufferBytes / 4, MaxTransitBytes), time, memory, share: 1.0 / 8);
        SubscriptionMemory = new MemoryBudget(options.BufferBytes / 2, time, memory, share: 1.0 / 32);
        ConnectionPermits = new MemoryBudget(options.MaxConnections);
        _nextSessionId = options.FirstSessionId;
        _startedAt = time.GetTimestamp();
        TimeSpan interval = ConnectionWatchdog.Interval;
        _watchdogTimer = time.CreateTimer(_ => CheckTimeouts(), state: null, interval, interval);
    }

    public PinyonNode Node { get; }

    public RespOptions Options { get; }

    public TimeProvider Time { get; }

    public ILogger Logger { get; }

    public CommandTable Commands { get; }

    /// <summary>The memory that all connections share.</summary>
    public MemoryBudget Buffers { get; }

    /// <summary>The memory for running commands with many keys. See <see cref="CommandMemory"/>.</summary>
    public MemoryBudget KeyMemory { get; }

    /// <summary>The memory for running commands that copy large values. See <see cref="CommandMemory"/>.</summary>
    public MemoryBudget ValueMemory { get; }

    /// <summary>
    /// The memory for commands and values that no pipeline's reservation covers, while they travel to or from their
    /// owners. Unlike <see cref="ValueMemory"/>, it is released before the reply is written, so a slow client cannot
    /// hold it.
    /// </summary>
    public MemoryBudget TransitMemory { get; }

    /// <summary>Counts the commands of pipelines against <see cref="MaxForwardedBytes"/>.</summary>
    public MemoryBudget ForwardedBytes { get; } = new(MaxForwardedBytes);

    /// <summary>The memory for the subscriptions of all clients.</summary>
    public MemoryBudget SubscriptionMemory { get; }

    /// <summary>Counts the connections that have sent a token.</summary>
    public MemoryBudget ConnectionPermits { get; }

    /// <summary>Whether unsent replies use so much memory that clients that do not read must be closed.</summary>
    public bool IsOverdrawn => ExcessBytes > 0;

    /// <summary>The objects that the sessions of a command family share. They are disposed with the server.</summary>
    public FeatureSet Features { get; } = new();

    public TimeSpan Uptime => Time.GetElapsedTime(_startedAt);

    /// <summary>A snapshot of the open sessions, oldest first.</summary>
    public IReadOnlyCollection<RespSession> Sessions =>
        [.. Connections.Where(each => each.IsOpen).Select(each => each.Session).OrderBy(session => session.Id)];

    public RespStatistics Statistics
    {
        get
        {
            using (_lock.Enter())
            {
                RespConnection[] connections = [.. Connections];
                return Add(_totals, connections) with
                {
                    ConnectedClients = connections.Count(connection => connection.IsOpen),
                    LimitDisconnections = Interlocked.Read(ref _limitDisconnections),
                    BufferBytes = Buffers.UsedBytes,
                };
            }
        }
    }

    /// <summary>The buffer memory beyond one and a half times its budget, or a negative number.</summary>
    private long ExcessBytes => Buffers.UsedBytes - Buffers.MaxBytes - (Buffers.MaxBytes / 2);

    private IEnumerable<RespConnection> Connections => _connections.Select(pair => pair.Value);

    /// <summary>Returns the open session with an ID, or null.</summary>
    public RespSession? FindSession(long id) =>
        _connections.TryGetValue(id, out RespConnection? connection) && connection.IsOpen ? connection.Session : null;

    /// <summary>Starts to serve a new connection. The server disposes the transport, also if it refuses it.</summary>
    /// <returns>The connection's session, or null if the connection was refused.</returns>
    public RespSession? Accept(IConnectionTransport transport, bool isClusterMode)
    {
        if (Options.FindDenial?.Invoke(transport.RemoteEndPoint, transport.LocalEndPoint) is { } denial)
        {
            // The log has the reason too, because a client of a port with TLS only sees its connection close.
            ConnectionLog.Denied(Logger, transport.RemoteEndPoint, denial);
            transport.Send(Encoding.UTF8.GetBytes($"-DENIED {denial}\r\n"));
            transport.Dispose();
            return null;
        }

        RespConnection? connection = null;
        IDisposable? permit = null;
        bool isAdmitted;
        using (_lock.Enter()) isAdmitted = TryCountClientLocked();

        // Acquiring a permit can close a connection of another port, so it happens outside the lock.
        if (isAdmitted) permit = Options.AcquirePermit?.Invoke();
        bool hasPermit = permit is not null || Options.AcquirePermit is null;
        using (_lock.Enter())
        {
            if (isAdmitted && hasPermit && !_isStopping)
            {
                long id = _nextSessionId++;
                connection = new RespConnection(this, transport, id, isClusterMode);
                _connections[id] = connection;
                _totals = _totals with { ConnectionsReceived = _totals.ConnectionsReceived + 1 };
            }
            else
            {
                _totals = _totals with
                {
                    ConnectionsRejected = _totals.ConnectionsRejected + 1,
                    ConnectedClients = _totals.ConnectedClients - (isAdmitted ? 1 : 0),
                };
            }
        }

        if (connection is null) Refuse(transport, permit);
        else _ = ServeAsync(connection, permit);
        return connection?.Session;
    }

    public ICommandExecutor CreateExecutor(RespSession session) => _createExecutor(session);

    /// <summary>Counts and logs a connection that is closed for exceeding a limit.</summary>
    public void OnLimitExceeded(RespSession session, string reason)
    {
        Interlocked.Increment(ref _limitDisconnections);
        ConnectionLog.LimitExceeded(Logger, session.RemoteEndPoint, reason);
    }

    /// <summary>Returns whether so little buffer memory is used that some may be spent on speed.</summary>
    public bool HasSpareMemory(long addedBytes = 0) => Buffers.UsedBytes + addedBytes < Buffers.MaxBytes / 4;

    /// <summary>
    /// Reserves buffer memory for work that can do without it. Such work uses only half of the budget, so that it never
    /// makes a command wait.
    /// </summary>
    public bool TryReserveForSpeed(long bytes) =>
        Buffers.UsedBytes + bytes <= Buffers.MaxBytes / 2 && Buffers.TryReserve(bytes);

    /// <summary>Returns the queue for a command's size. Medium commands do not wait behind large ones.</summary>
    public InputQueue GetInputQueue(long bytes) => bytes <= ByteBuffer.MaxMediumBytes ? _mediumInputs : _largeInputs;

    /// <summary>
    /// Frees the <see cref="ExcessBytes"/> by closing the clients that have not read for the longest time.
    /// </summary>
    public void CloseStalledReadersIfOverdrawn()
    {
        long excessBytes = ExcessBytes;
        if (excessBytes <= 0) return;

        // Connections that are already closed are included, because they are about to release their memory.
        IEnumerable<RespConnection> stalled = Connections.Where(each => each.IsStalled).OrderBy(each => each.StalledAt);
        foreach (RespConnection connection in stalled)
        {
            excessBytes -= connection.ReservedBytes;
            connection.CloseStalledReader();
            if (excessBytes <= 0) return;
        }
    }

    /// <summary>
    /// Refuses new connections, and closes each open one when it has answered the commands in progress.
    /// </summary>
    /// <param name="cancellationToken">Ends the wait for the connections, without an exception.</param>
    public async Task StopAsync(CancellationToken cancellationToken)
    {
        using (_lock.Enter()) _isStopping = true;
        if (_connections.IsEmpty) return;
        foreach (RespConnection connection in Connections) connection.CloseAfterReply();
        const ConfigureAwaitOptions Quietly =
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext;
        await _drained.Task.WaitAsync(cancellationToken).ConfigureAwait(Quietly);
    }

    /// <summary>Closes all connections at once, and disposes the <see cref="Features"/>.</summary>
    public async ValueTask DisposeAsync()
    {
        using var timeout = new CancellationTokenSource(DisposeTimeout, Time);
        Task stopped = StopAsync(timeout.Token);
        foreach (RespConnection connection in Connections) connection.Close();
        await stopped;
        await _watchdogTimer.DisposeAsync();
        Features.DisposeAll();
    }

    private static RespStatistics Add(RespStatistics totals, RespConnection[] connections) => totals with
    {
        Commands = totals.Commands + connections.Sum(connection => connection.Session.CommandCount),
        ErrorReplies = totals.ErrorReplies + connections.Sum(connection => connection.Output.ErrorCount),
        BytesReceived = totals.BytesReceived + connections.Sum(connection => connection.BytesReceived),
        BytesSent = totals.BytesSent + connections.Sum(connection => connection.BytesSent),
    };

    private bool TryCountClientLocked()
    {
        if (_isStopping) return false;
        int excess = _totals.ConnectedClients - Options.MaxConnections;
        if (excess >= MaxEvictionsInProgress) return false;
        if (excess >= 0 && !TryEvictUnauthenticated()) return false;
        _totals = _totals with { ConnectedClients = _totals.ConnectedClients + 1 };
        return true;
    }

    /// <summary>Closes the oldest connection without a valid token, so that such clients lock nobody out.</summary>
    private bool TryEvictUnauthenticated()
    {
        if (Options.Authenticator is null) return false;
        RespConnection? oldest = Connections
            .Where(connection => connection.IsOpen && connection.Session.Grant is null)
            .MinBy(connection => connection.Session.Id);
        oldest?.Close();
        return oldest is not null;
    }

    private void Refuse(IConnectionTransport transport, IDisposable? permit)
    {
        permit?.Dispose();
        if (!_isStopping)
        {
            ConnectionLog.Refused(Logger);
            Node.Api.Health.Refusals.OnConnectionRefused();
            transport.Send("-ERR max number of clients reached\r\n"u8);
        }

        transport.Dispose();
    }

    private async Task ServeAsync(RespConnection connection, IDisposable? permit)
    {
        try
        {
            using (connection) await connection.RunAsync();
        }
        finally
        {
            permit?.Dispose();
            using (_lock.Enter())
            {
                _connections.TryRemove(connection.Session.Id, out _);
                _totals = Add(_totals, [connection]) with { ConnectedClients = _totals.ConnectedClients - 1 };
            }

            if (_isStopping && _connections.IsEmpty) _drained.TrySetResult();
        }
    }

    private void CheckTimeouts()
    {
        if (Interlocked.Exchange(ref _isCheckingTimeouts, true)) return;
        long refusals = Buffers.Statistics.Rejected;
        bool isMemoryContended = refusals != _lastRefusals;
        _lastRefusals = refusals;
        foreach (RespConnection connection in Connections) connection.Watchdog.Check(isMemoryContended);
        Volatile.Write(ref _isCheckingTimeouts, false);
    }
}

/// <summary>The counters of a <see cref="RespServer"/> since it was started.</summary>
internal sealed record RespStatistics
{
    /// <summary>The number of open connections.</summary>
    public int ConnectedClients { get; init; }

    /// <summary>The number of connections that were accepted.</summary>
    public long ConnectionsReceived { get; init; }

    /// <summary>The number of connections that were refused at the connection limit.</summary>
    public long ConnectionsRejected { get; init; }

    /// <summary>The number of connections that were closed for exceeding a timeout or a buffer limit.</summary>
    public long LimitDisconnections { get; init; }

    /// <summary>The number of commands that were accepted for execution.</summary>
    public long Commands { get; init; }

    /// <summary>The number of error replies that this node has produced for its own clients.</summary>
    public long ErrorReplies { get; init; }

    public long BytesReceived { get; init; }

    public long BytesSent { get; init; }

    /// <summary>The used part of <see cref="RespOptions.BufferBytes"/>.</summary>
    public long BufferBytes { get; init; }
}
