using System.Net;
using Pinyon.Configuration;
using Pinyon.Messages;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Transfers;

namespace Pinyon.Peering;

/// <summary>Timeouts, limits and credentials for the connections between cluster members.</summary>
internal sealed record PeeringOptions
{
    /// <summary>The lowest message budget that can be configured, in bytes.</summary>
    public const long MinInFlightBytes = 1 << 20;

    /// <summary>
    /// The timeout for establishing a TCP connection to another member. The default is 1 second and the maximum is one
    /// day. A higher value tolerates slower networks, but detects a dead host later.
    /// </summary>
    public TimeSpan ConnectTimeout { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The maximum size of a sent or received message, in bytes. The default fits the largest collection (512 MB)
    /// and its metadata. Use the same value on all members, so that each accepts whatever the others send.
    /// </summary>
    public int MaxMessageBytes { get; init; } = 520 << 20;

    /// <summary>
    /// The message budget: the maximum total size, in bytes, of the messages larger than 64 KB that this process holds
    /// in memory. The default is 128 MB.
    /// </summary>
    /// <remarks>
    /// Ordinary requests, urgent requests, sent replies and received replies each get a quarter. A message
    /// waits until its quarter has enough free bytes; if the request's deadline passes first, the request fails as
    /// busy. A message that is larger than a whole quarter waits until that quarter is unused. A higher value allows
    /// more concurrent large transfers, but uses more memory in addition to the memory for cache entries. A message
    /// needs up to twice its length while it is encoded or decoded.
    /// </remarks>
    public long MaxInFlightBytes { get; init; } = MemoryPlan.Largest.MessageBytes;

    /// <summary>
    /// The division of the process's memory limit. The peer port takes four limits from it: the buffers of all peer
    /// connections, the number of TLS handshakes, and one connection's waiting requests and flow-control window.
    /// </summary>
    public MemoryPlan MemoryPlan { get; init; } = MemoryPlan.Largest;

    /// <summary>
    /// The credentials with which members authenticate each other and encrypt their traffic. Set this on all members or
    /// on none. If null (the default), traffic is unauthenticated and the node may listen only on loopback addresses,
    /// unless <see cref="InsecurePeers"/> is set.
    /// </summary>
    public PeerIdentity? Identity { get; init; }

    /// <summary>Carries the connections with members that have the same tunnel. Null selects TCP for all.</summary>
    public IPeerTunnel? Tunnel { get; init; }

    /// <summary>Verifies that the other side of each connection is the intended member of this cluster.</summary>
    public ClusterVerifier Verifier { get; init; } = new();

    /// <summary>Resolves the host names of seeds and members.</summary>
    public HostResolver Resolver { get; init; } = new(TimeProvider.System);

    /// <summary>
    /// Allows a node without an <see cref="Identity"/> to listen on non-loopback addresses. Anyone who can connect to
    /// the node can then read and write all entries.
    /// </summary>
    public bool InsecurePeers { get; init; }

    /// <summary>
    /// Receives the remote and the local address of each connection to the peer port, before any of its bytes is read.
    /// Returns the reason for refusing the connection, or null.
    /// </summary>
    public Func<IPAddress, IPAddress, string?>? FindRefusal { get; set; }

    /// <summary>
    /// The maximum number of open connections on the peer port, applied separately to peer connections and to
    /// connections that are still in their handshake. The default is 1,000, and each member needs only a few. A higher
    /// value supports larger clusters, but lets non-members consume more file descriptors.
    /// </summary>
    public int MaxConnections { get; init; } = 1_000;

    /// <summary>The part of <see cref="MaxConnections"/> that clients may use. The rest is left to members.</summary>
    public int MaxClients => MaxConnections * 3 / 4;

    /// <summary>
    /// Whether a request may wait for the thread pool's pending work, so that concurrent requests share one socket
    /// write. Only the standalone server enables this: an application may block its thread pool, and its requests must
    /// still be sent.
    /// </summary>
    public bool CoalescesRequests { get; init; }

    /// <summary>Returns the threads that serve the connections. They start when they are first needed.</summary>
    public Func<IoThreadGroup> Threads { get; init; } = static () => IoThreadGroup.Peers;

    /// <summary>The clock for request deadlines and timeouts. Defaults to the system clock.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <summary>Returns the limits on the large messages of a node that has <paramref name="budgets"/>.</summary>
    public TransferLimits CreateLimits(MessageBudgets budgets) =>
        new(budgets, MaxMessageBytes, MemoryPlan.PeerWindowBytes);
}
