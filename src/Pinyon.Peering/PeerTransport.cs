using System.Collections.Concurrent;
using System.Security.Cryptography;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Membership.Gossip;
using Pinyon.Membership.Gossip.Messages;
using Pinyon.Messages;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Connections.Sockets;
using Pinyon.Peering.Gossip;

namespace Pinyon.Peering;

/// <summary>
/// The network transport for requests to other cluster members. It opens one peer connection to each member.
/// </summary>
/// <remarks>
/// A peer connection with pending requests is pinged after 0.5 seconds without incoming data, and closed if nothing
/// arrives for another second. Requests to a frozen or partitioned member therefore fail within 1.5 seconds, regardless
/// of their own deadlines, unless there is a <see cref="IPeerObserver.GracePeriod"/>.
/// </remarks>
internal sealed class PeerTransport : IPeerTransport, IMemberProbe, IMemberIntroducer, IAddressProbe, IDisposable
{
    private static readonly TimeSpan KeepAlive = TimeSpan.FromSeconds(1);

    private readonly PeeringOptions _options;
    private readonly PeerConnectionOptions _connectionOptions;
    private readonly ConcurrentDictionary<Peer, bool> _peers = [];
    private readonly GossipTransport _gossip;

    /// <summary>Creates a transport. Connections are opened on demand.</summary>
    /// <param name="options">The limits, credentials and clock.</param>
    /// <exception cref="ArgumentOutOfRangeException">
    /// A limit is zero or negative, or <see cref="PeeringOptions.ConnectTimeout"/> exceeds one day.
    /// </exception>
    public PeerTransport(PeeringOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(options.ConnectTimeout, TimeSpan.Zero, nameof(options));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(options.ConnectTimeout, TimeSpan.FromDays(1), nameof(options));
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(options.MaxMessageBytes, nameof(options));
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(options.MaxInFlightBytes, nameof(options));

        var memory = new MemoryBudget(options.MemoryPlan.RequestBytes);
        Budgets = new MessageBudgets(options.MaxInFlightBytes, options.TimeProvider, memory);
        _options = options;
        _gossip = new GossipTransport(options, FindPeer);
        _connectionOptions = new PeerConnectionOptions
        {
            ConnectTimeout = options.ConnectTimeout,
            Limits = options.CreateLimits(Budgets),
            KeepAliveTimeout = KeepAlive,
            Identity = options.Identity,
            Tunnel = options.Tunnel,
            Verifier = options.Verifier,
            Resolver = options.Resolver,
            CoalescesRequests = options.CoalescesRequests,
            Threads = options.Threads,
            Time = options.TimeProvider,
        };
    }

    /// <summary>The limits on the memory that this process uses for large messages, both sent and received.</summary>
    internal MessageBudgets Budgets { get; }

    /// <inheritdoc/>
    MessageBudgets IPeerTransport.Budgets => Budgets;

    /// <summary>
    /// The number of <see cref="Peer"/> clients that this transport has created and that have not been disposed yet.
    /// </summary>
    internal int PeerCount => _peers.Count;

    /// <summary>Creates a membership provider that discovers members by gossiping over their peer ports.</summary>
    /// <remarks>
    /// Assign the result to <see cref="PinyonNodeOptions.Membership"/>. The node's <see cref="PeerServer"/> then passes
    /// incoming gossip to the provider.
    /// </remarks>
    /// <param name="gossip">This node's identity and the seed addresses.</param>
    /// <param name="loggers">Receives log messages about gossip problems. Null disables logging.</param>
    public GossipMembership Join(GossipOptions gossip, ILoggerFactory? loggers = null)
    {
        ArgumentNullException.ThrowIfNull(gossip);
        ILogger logger = (loggers ?? NullLoggerFactory.Instance).CreateLogger<GossipMembership>();
        ulong runId = BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong)));
        return new GossipMembership(
            gossip with { Self = gossip.Self with { RunId = runId } },
            _gossip,
            _options.TimeProvider,
            logger,
            _options.Verifier.ForeignNodes);
    }

    /// <summary>Closes all connections. Pending requests fail as unreachable.</summary>
    public void Dispose()
    {
        foreach (Peer peer in _peers.Keys) peer.Dispose();
    }

    /// <inheritdoc/>
    public ValueTask<Member?> ProbeAsync(HostPort address, CancellationToken cancellationToken) =>
        new HelloProbe(_connectionOptions).ProbeAsync(address, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<IntroductionReply?> IntroduceAsync(
        Member self, HostPort address, CancellationToken cancellationToken) =>
        new HelloProbe(_connectionOptions).IntroduceAsync(self, address, cancellationToken);

    /// <summary>Creates a probe with a condition of its own. See <see cref="HelloProbe.Admit"/>.</summary>
    internal HelloProbe CreateProbe(Func<HostPort, Stream, Predicate<HelloMessage>?> admit) =>
        new(_connectionOptions) { Admit = admit };

    /// <inheritdoc/>
    public Task<ProbedAddress[]> ProbeAddressesAsync(
        HostPort self,
        IEnumerable<HostPort> addresses,
        IEnumerable<HostPort> skipped,
        CancellationToken cancellationToken) =>
        new AddressProbe(_connectionOptions).ProbeAddressesAsync(self, addresses, skipped, cancellationToken);

    /// <inheritdoc/>
    IPeer IPeerTransport.Connect(Member member, IPeerObserver? observer)
    {
        Action<OutboundConnection> startConnection = connection =>
            new OutboundConnectionDriver(connection, member, _connectionOptions).Start();
        var peer = new Peer(
            member,
            _connectionOptions,
            startConnection,
            observer,
            RemovePeer);
        _peers[peer] = true;
        return peer;
    }

    private Peer? FindPeer(GossipPeer receiver)
    {
        foreach ((Peer peer, _) in _peers)
        {
            if (peer.IsClientFor(receiver)) return peer;
        }

        return null;
    }

    private void RemovePeer(Peer peer) => _peers.TryRemove(peer, out _);
}
