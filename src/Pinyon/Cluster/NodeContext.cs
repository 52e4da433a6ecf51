using Microsoft.Extensions.Logging;
using Pinyon.Cluster.Watermarks;
using Pinyon.Diagnostics;
using Pinyon.Messages;
using Pinyon.Timing;

namespace Pinyon.Cluster;

/// <summary>
/// The services and state that all components of one node share: clocks, counters, metrics, logger and the node's
/// identity.
/// </summary>
/// <param name="TimeProvider">The source of time for clocks, timers and delays.</param>
/// <param name="Meter">Records request durations and traces while a listener is attached.</param>
/// <param name="Logger">The node's logger.</param>
internal sealed record NodeContext(TimeProvider TimeProvider, NodeMeter Meter, ILogger Logger)
{
    private readonly ulong _startTicks = (ulong)TimeProvider.GetUtcNow().UtcTicks;

    /// <summary>The hybrid logical clock that issues entry versions.</summary>
    public HybridClock Clock { get; } = new(TimeProvider);

    /// <summary>The monotonic clock, in milliseconds, that is used for entry expiration and leases.</summary>
    public MonotonicTime Time { get; } = new(TimeProvider);

    public NodeCounters Counters { get; } = new();

    /// <summary>
    /// The invalidation watermarks of all groups on this node: the versions at or below which entries count as removed.
    /// </summary>
    public WatermarkRegistry Watermarks { get; } = new();

    /// <summary>
    /// This node's own entry in the member list, or null until the first cluster view has been created.
    /// </summary>
    public Member? Self { get; set; }

    /// <summary>
    /// This node's run ID (<see cref="Member.RunId"/>). If the membership provider assigns none, the node's start
    /// time in UTC ticks is used.
    /// </summary>
    public ulong RunId => Self is { RunId: not 0 and var assigned } ? assigned : _startTicks;

    /// <summary>Limits the bytes per second that this node sends for slot migration and replica resync.</summary>
    public ByteRateLimiter MigrationRateLimiter { get; init; } = new(bytesPerSecond: 0, TimeProvider);

    /// <summary>
    /// Whether this node is leaving the cluster. A leaving node migrates its slots away and imports none. It does not
    /// report unreachable members as failures, because they may be shutting down too.
    /// </summary>
    public bool IsLeaving { get; set; }

    /// <summary>
    /// The handshake message that this node sends when it connects to a member: its name, run ID, clock and zone.
    /// </summary>
    public PeerHello Hello => new(Self?.Name ?? "", RunId, Clock.Now) { Zone = Self?.Zone ?? "" };
}
