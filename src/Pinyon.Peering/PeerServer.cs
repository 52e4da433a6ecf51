using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Pinyon.Membership.Gossip;
using Pinyon.Observation;
using Pinyon.Peering.Bulk;
using Pinyon.Peering.Identity;
using Pinyon.Peering.Lanes.Serving;
using Pinyon.Peering.Port;
using Pinyon.Peers;
using Pinyon.Peers.Budget;

namespace Pinyon.Peering;

/// <summary>The port on which a node answers its peers: lanes, and HTTP/2.</summary>
/// <remarks>
/// It is a server of its own beside the application's, if there is one. So no other endpoint of the process reaches the
/// peer service, whatever protocol it speaks; the application keeps the addresses, limits and middleware that it has;
/// and a process without a web server can be a member too.
/// </remarks>
internal sealed class PeerServer : IAsyncDisposable
{
    // Windows of 1 MB a stream and 8 MB a connection let one large value travel without stops and a thousand small
    // requests share a connection; more would raise what a peer can make this node hold before anything reads it.
    // Members hold one or a few connections to each other; beyond the limit, the oldest are closed, strangers' first.

    /// <summary>Calls of all connections together; each takes 25 KB, whatever it asks.</summary>
    private const int MaxCalls = 2_000;

    private readonly LanePort _port;
    private readonly PeeringOptions _options;
    private readonly KnownAddresses _members;
    private readonly Places<ConnectionContext> _places;
    private readonly CallPlaces _calls = new(MaxCalls);
    private readonly PeerApplication _application;
    private readonly KestrelServer _kestrel;
    private PeerDoor? _door;

    /// <summary>Prepares the port; nothing listens yet.</summary>
    /// <param name="node">The node that answers.</param>
    /// <param name="endpoint">Where to listen; port 0 takes a free one.</param>
    /// <param name="options">Limits of messages, the same as the transport's.</param>
    /// <param name="loggers">Where connections that were ended are logged; null: nowhere.</param>
    public PeerServer(
        PinyonNode node, IPEndPoint endpoint, PeeringOptions? options = null, ILoggerFactory? loggers = null)
        : this(
            HandlerOf(node),
            node.Budgets,
            endpoint,
            options ?? new(),
            loggers ?? NullLoggerFactory.Instance,
            node.Membership as GossipMembership)
    {
        Members = () => node.Members;
        node.ReadPort = () => Statistics;
    }

    internal PeerServer(
        IPeerHandler handler,
        MessageBudgets budgets,
        IPEndPoint endpoint,
        PeeringOptions options,
        ILoggerFactory loggers,
        GossipMembership? gossip = null)
    {
        ArgumentNullException.ThrowIfNull(endpoint);
        Parked = new ParkedReplies(options.TimeProvider);
        var logger = new QuietLogger(loggers.CreateLogger<PeerDoor>());   // an exception would end the door's thread
        _port = new LanePort(handler, Parked, logger, options.TimeProvider)
        {
            Gossip = gossip is null ? null : message => gossip.Receive(message.Span),
        };
        _options = options;
        _members = new KnownAddresses(() => Members(), options.TimeProvider);
        _places = new Places<ConnectionContext>(
            options.MaxConnections, connection => IsMember(connection.RemoteEndPoint));
        _application = new PeerApplication(
            new BulkService(handler, Parked, budgets, options, loggers.CreateLogger<BulkService>()),
            loggers);
        _kestrel = new KestrelServer(Options.Create(OptionsFor(endpoint)), new Doors(this), loggers);
        EndPoint = endpoint;
    }

    /// <summary>Where it listens; with a port other than 0 once it was started.</summary>
    public IPEndPoint EndPoint { get; private set; }

    /// <summary>What others have of it.</summary>
    public PortStatistics Statistics => new()
    {
        Arriving = _door?.Arriving ?? 0,
        Lanes = _door?.Lanes ?? 0,
        Connections = _places.Count,
        Closed = _port.Closed.Value,
        Refused = _port.Refused.Value,
        ParkedReplies = Parked.Count,
        LaneBytes = _port.Memory.Bytes,
    };

    /// <summary>Replies that were too long for their lanes.</summary>
    internal ParkedReplies Parked { get; }

    /// <summary>Lists the members, for whose addresses places are kept if there is no identity.</summary>
    internal Func<IEnumerable<Member>> Members { get; init; } = static () => [];

    /// <summary>A socket that listens at the endpoint already; null: the start makes one.</summary>
    internal Socket? Listener { get; init; }

    /// <summary>Begins to listen.</summary>
    /// <exception cref="IOException">The address is in use.</exception>
    /// <exception cref="InvalidOperationException">
    /// Non-members could connect, and neither <see cref="PeeringOptions.Identity"/> nor
    /// <see cref="PeeringOptions.InsecurePeers"/> is set.
    /// </exception>
    public Task StartAsync(CancellationToken cancellationToken = default)
    {
        if (_options.Identity is null && !IPAddress.IsLoopback(EndPoint.Address))
        {
            if (!_options.InsecurePeers)
            {
                throw new InvalidOperationException($"Everyone who can connect to {EndPoint} could read and write all "
                    + "entries: give all members a secret file or certificates, or allow it with "
                    + $"{nameof(PeeringOptions.InsecurePeers)}.");
            }

            IdentityLog.Insecure(_port.Logger, EndPoint);
        }

        _members.Refresh();
        return _kestrel.StartAsync(_application, cancellationToken);
    }

    /// <summary>Takes no new connections, and waits for the requests under way.</summary>
    /// <param name="cancellationToken">Ends the wait; then the connections are closed.</param>
    public Task StopAsync(CancellationToken cancellationToken = default)
    {
        _application.StopApplication();
        return _kestrel.StopAsync(cancellationToken);
    }

    /// <summary>Closes the port and all its connections.</summary>
    public async ValueTask DisposeAsync()
    {
        await StopAsync(new CancellationToken(canceled: true));
        _kestrel.Dispose();
        await _application.DisposeAsync();
        Parked.Dispose();
    }

    private static IPeerHandler HandlerOf(PinyonNode node)
    {
        ArgumentNullException.ThrowIfNull(node);
        return node.Handler;
    }

    private KestrelServerOptions OptionsFor(IPEndPoint endpoint)
    {
        var options = new KestrelServerOptions
        {
            AddServerHeader = false,
            AllowAlternateSchemes = true,   // it cannot see whether there is TLS
            ApplicationServices = _application.Services,
        };
        options.Limits.Http2.MaxStreamsPerConnection = CallPlaces.MostOfOne;
        options.Limits.Http2.InitialConnectionWindowSize = BulkClient.ConnectionWindow;
        options.Limits.Http2.InitialStreamWindowSize = BulkClient.StreamWindow;
        options.Listen(endpoint, listen =>
        {
            listen.Protocols = HttpProtocols.Http2;
            listen.Use(next => connection => AdmitAsync(next, connection));
        });
        return options;
    }

    private async Task AdmitAsync(ConnectionDelegate next, ConnectionContext connection)
    {
        using CallPlaces.Part calls = _calls.Open();
        var cancelled = new CancelledCalls(connection);
        connection.Features.Set(calls);
        connection.Features.Set(cancelled);
        connection.Transport = new WatchedTransport(connection.Transport, calls, cancelled);
        if (_places.Take(connection) is { } leaving)
        {
            _port.Closed.Add(1);
            leaving.Abort(new ConnectionAbortedException("There are too many connections."));
        }

        try
        {
            await next(connection);
        }
        finally
        {
            _places.GiveBack(connection);
        }
    }

    /// <summary>Whether places are kept for a connection: for those that proved who they are, else for the addresses of
    /// members.</summary>
    private bool IsMember(EndPoint? from) => _options.Identity is not null || _members.Contains(from);

    /// <summary>Has Kestrel take the connections that a <see cref="PeerDoor"/> leaves to it.</summary>
    private sealed class Doors(PeerServer server) : IConnectionListenerFactory
    {
        public ValueTask<IConnectionListener> BindAsync(
            EndPoint endpoint, CancellationToken cancellationToken = default)
        {
            var door = new PeerDoor(
                (IPEndPoint)endpoint, server._port, server._options, server.IsMember, server.Listener);
            server._door = door;
            server.EndPoint = (IPEndPoint)door.EndPoint;
            return new(door);
        }
    }
}
