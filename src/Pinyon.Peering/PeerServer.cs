using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Diagnostics;
using Pinyon.Membership.Gossip;
using Pinyon.Messages;
using Pinyon.Peering.Connections.Serving;
using Pinyon.Peering.Identity;
using Pinyon.Peering.Port;

namespace Pinyon.Peering;

/// <summary>Listens on the peer port and serves requests from other cluster members.</summary>
/// <remarks>
/// The server is separate from the application's own web server. As a result, no other endpoint of the process exposes
/// the peer service, the application's addresses, limits and middleware are unaffected, and a process without a web
/// server can be a member.
/// </remarks>
internal sealed class PeerServer : IAsyncDisposable
{
    private readonly PeerPortContext _context;
    private readonly PeeringOptions _options;
    private readonly MemberAddressCache _memberAddresses;
    private PeerListener? _listener;

    /// <summary>Creates the server. Call <see cref="StartAsync"/> to start listening.</summary>
    /// <param name="node">The node that handles the requests.</param>
    /// <param name="endpoint">The address to listen on. Port 0 selects a free port.</param>
    /// <param name="options">
    /// The limits and credentials. Use the same options as for the <see cref="PeerTransport"/>.
    /// </param>
    /// <param name="loggers">
    /// Receives log messages about rejected and closed connections. Null disables logging.
    /// </param>
    public PeerServer(
        PinyonNode node, IPEndPoint endpoint, PeeringOptions? options = null, ILoggerFactory? loggers = null)
        : this(
            GetHandler(node),
            node.Budgets,
            endpoint,
            options ?? new(),
            loggers ?? NullLoggerFactory.Instance,
            node.Api.Membership as GossipMembership)
    {
        Members = () => node.Members;
        node.StatisticsSource.ReadPeerPort = () => Statistics;
        bool dependsOnOpenFiles = _options.MaxClients < new PeeringOptions().MaxClients;
        _context.OnClientRefused =
            () => node.Api.Health.Refusals.OnDotnetClientRefused(_options.MaxClients, dependsOnOpenFiles);
        _context.ClientLoads = node.Reporter.ClientLoads;
        node.Api.Health.Threads.Watch(_options.Threads());
        node.Api.Health.ForeignNodes = _options.Verifier.ForeignNodes;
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
        // Wrap the logger so that it never throws. An exception from the logger would terminate the thread that accepts
        // connections.
        var logger = new NonThrowingLogger(loggers.CreateLogger<PeerListener>());
        _context = new PeerPortContext(handler, logger, options.TimeProvider)
        {
            Memory = new ConnectionMemoryLimiter(options.MemoryPlan.PeerBufferBytes),
            MaxWaitingRequestBytes = options.MemoryPlan.WaitingRequestBytes,
            Gossip = gossip is null ? null : message => gossip.Receive(message.Span),
            ClientPermits = new MemoryBudget(options.MaxClients),
            Verifier = options.Verifier,
            Limits = options.CreateLimits(budgets),
        };
        _options = options;
        _memberAddresses = new MemberAddressCache(() => Members(), options.TimeProvider, _context.Tasks);
        EndPoint = endpoint;
    }

    /// <summary>
    /// The address that the server listens on. If port 0 was requested, this has the actual port once the server has
    /// started.
    /// </summary>
    public IPEndPoint EndPoint { get; private set; }

    /// <summary>
    /// The current connection counts and memory usage of the peer port, and the totals of closed connections and
    /// rejected requests.
    /// </summary>
    public PeerPortStatistics Statistics => new()
    {
        PendingConnections = _listener?.PendingConnectionCount ?? 0,
        PeerConnections = _listener?.CountConnections(each => !each.IsTunneled && !each.HasClientRole) ?? 0,
        TunneledConnections = _listener?.CountConnections(each => each.IsTunneled && !each.HasClientRole) ?? 0,
        ClientConnections = _listener?.CountConnections(each => each.HasClientRole) ?? 0,
        Closed = _context.Closed.Value,
        Rejected = _context.Rejected.Value,
        ForeignContacts = _options.Verifier.ForeignNodes.Count,
        BufferedBytes = _context.Memory.Bytes,
    };

    /// <summary>
    /// A function that returns the cluster's current members. Without TLS, the server recognizes members by their
    /// addresses, and closes other connections first when it reaches its connection limit.
    /// </summary>
    internal Func<IEnumerable<Member>> Members { get; init; } = static () => [];

    /// <summary>
    /// A socket that is already listening on the endpoint, or null to create one when the server starts.
    /// </summary>
    internal Socket? ListenSocket { get; init; }

    /// <summary>Starts listening for connections from other members.</summary>
    /// <exception cref="SocketException">The address is already in use.</exception>
    /// <exception cref="InvalidOperationException">
    /// The address is not a loopback address, and neither <see cref="PeeringOptions.Identity"/> nor
    /// <see cref="PeeringOptions.InsecurePeers"/> is set.
    /// </exception>
    public async Task StartAsync(CancellationToken cancellationToken = default)
    {
        if (_options.Identity is null && !IPAddress.IsLoopback(EndPoint.Address))
        {
            if (!_options.InsecurePeers)
            {
                throw new InvalidOperationException($"Everyone who can connect to {EndPoint} could read and write all "
                    + "entries. Configure a secret file or certificates on all members, or accept the risk with "
                    + $"{nameof(PeeringOptions.InsecurePeers)}.");
            }

            IdentityLog.Insecure(_context.Logger, EndPoint);
        }

        _memberAddresses.Refresh();
        if (_options.Tunnel is { } tunnel) await tunnel.StartAsync(cancellationToken);
        _listener = new PeerListener(EndPoint, _context, _options, IsMember, ListenSocket);
        EndPoint = (IPEndPoint)_listener.EndPoint;
    }

    /// <inheritdoc cref="PeerListener.StopAsync"/>
    public Task StopAsync(CancellationToken cancellationToken = default) =>
        _listener?.StopAsync(cancellationToken) ?? Task.CompletedTask;

    /// <summary>Stops listening and closes all connections immediately.</summary>
    public ValueTask DisposeAsync() => _listener?.DisposeAsync() ?? default;

    private static IPeerHandler GetHandler(PinyonNode node)
    {
        ArgumentNullException.ThrowIfNull(node);
        return node.Handler;
    }

    /// <summary>
    /// Returns whether a connection comes from a cluster member, which gives it priority when the connection limit is
    /// reached. With TLS this is always true, because only members can complete the handshake. Without TLS, the remote
    /// address must be a member's address.
    /// </summary>
    private bool IsMember(EndPoint? remoteEndPoint) =>
        _options.Identity is not null || _memberAddresses.Contains(remoteEndPoint);
}
