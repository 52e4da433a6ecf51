using System.Collections.Concurrent;
using System.Security.Cryptography;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Membership;
using Pinyon.Membership.Gossip;
using Pinyon.Membership.Gossip.Messages;
using Pinyon.Peering.Bulk;
using Pinyon.Peering.Gossip;
using Pinyon.Peering.Lanes;
using Pinyon.Peering.Lanes.Sockets;
using Pinyon.Peers;
using Pinyon.Peers.Budget;

namespace Pinyon.Peering;

/// <summary>Reaches peers by a lane and over gRPC, one or a few connections to each.</summary>
/// <remarks>
/// A lane with calls on it is pinged after half a second of silence, and given up when a second passes without an
/// answer, so a frozen or cut-off peer fails its calls within one and a half seconds, whatever their own deadlines
/// (R6).
/// </remarks>
internal sealed class PeerTransport : IPeerTransport, IMemberProbe, IDisposable
{
    private static readonly TimeSpan KeepAlive = TimeSpan.FromSeconds(1);

    private readonly PeeringOptions _options;
    private readonly LaneOptions _lanes;
    // The system's clock, whatever the options say: it measures how long threads are blocked, not how long calls take.
    private readonly LaneWatch _watch = new(TimeProvider.System);
    private readonly ConcurrentDictionary<Peer, bool> _peers = [];
    private readonly GossipClient _gossip;

    /// <summary>Makes a transport without any connection yet.</summary>
    /// <param name="options">Limits and clock.</param>
    /// <exception cref="ArgumentOutOfRangeException">
    /// A limit that is zero or negative, a connect timeout of more than a day, or less room for all messages than for
    /// one.
    /// </exception>
    public PeerTransport(PeeringOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(options.ConnectTimeout, TimeSpan.Zero, nameof(options));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(options.ConnectTimeout, TimeSpan.FromDays(1), nameof(options));
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(options.MaxMessageBytes, nameof(options));
        if (options.MaxInFlightBytes < options.MaxMessageBytes)
        {
            throw new ArgumentOutOfRangeException(
                nameof(options),
                options.MaxInFlightBytes,
                $"{nameof(options.MaxInFlightBytes)} must have room for one message of "
                    + $"{nameof(options.MaxMessageBytes)}, {options.MaxMessageBytes} bytes.");
        }

        Budgets = new MessageBudgets(options.MaxInFlightBytes, options.TimeProvider);
        _options = options;
        _gossip = new GossipClient(options, FindPeer);
        _lanes = new LaneOptions
        {
            ConnectTimeout = options.ConnectTimeout,
            MaxMessageBytes = options.MaxMessageBytes,
            KeepAlive = KeepAlive,
            Identity = options.Identity,
            Time = options.TimeProvider,
        };
    }

    /// <summary>The bound on the messages of this process, both ways.</summary>
    internal MessageBudgets Budgets { get; }

    /// <inheritdoc/>
    MessageBudgets IPeerTransport.Budgets => Budgets;

    /// <summary>Members that this transport has a way to now.</summary>
    internal int Peers => _peers.Count;

    /// <summary>Finds the members by gossip, over their ports.</summary>
    /// <remarks>
    /// Give it to the node as its <see cref="PinyonNodeOptions.Membership"/>: the node's <see cref="PeerServer"/> hands
    /// on what others send.
    /// </remarks>
    /// <param name="gossip">This node, and where others may be.</param>
    /// <param name="loggers">Where trouble is logged; null: nowhere.</param>
    public GossipMembership Join(GossipOptions gossip, ILoggerFactory? loggers = null)
    {
        ArgumentNullException.ThrowIfNull(gossip);
        ILogger logger = (loggers ?? NullLoggerFactory.Instance).CreateLogger<GossipMembership>();
        ulong instance = BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong)));
        return new GossipMembership(
            gossip with { Self = gossip.Self with { Instance = instance } }, _gossip, _options.TimeProvider, logger);
    }

    /// <summary>Closes all connections; calls on them end as unreachable.</summary>
    public void Dispose()
    {
        foreach (Peer peer in _peers.Keys) peer.Dispose();
        _watch.Dispose();
    }

    /// <inheritdoc/>
    public ValueTask<Member?> AskAsync(HostPort address, CancellationToken cancellationToken) =>
        new HelloProbe(_lanes).AskAsync(address, cancellationToken);

    /// <inheritdoc/>
    IPeer IPeerTransport.Connect(Member member, IPeerObserver? observer)
    {
        Action<LaneClient> carry = lane => new LaneReader(lane, member, _lanes, _watch).Start();
        var peer = new Peer(member, _lanes, carry, new BulkClient(member, _options, Budgets), observer, Forget);
        _peers[peer] = true;
        return peer;
    }

    private Peer? FindPeer(GossipPeer receiver)
    {
        foreach ((Peer peer, _) in _peers)
        {
            if (peer.Serves(receiver)) return peer;
        }

        return null;
    }

    private void Forget(Peer peer) => _peers.TryRemove(peer, out _);
}
