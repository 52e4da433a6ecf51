using Microsoft.Extensions.Logging;
using Pinyon.Cluster.Floors;
using Pinyon.Cluster.Slots;
using Pinyon.Observation;
using Pinyon.Peers.Details;
using Pinyon.Versions;

namespace Pinyon.Cluster;

/// <summary>What all parts of one node share: its clocks, counters, meter and log, and how others know it.</summary>
/// <param name="TimeProvider">Where time comes from, for waiting.</param>
/// <param name="Meter">Measures requests while something listens.</param>
/// <param name="Logger">Where it logs.</param>
internal sealed record NodeContext(TimeProvider TimeProvider, NodeMeter Meter, ILogger Logger)
{
    private readonly ulong _start = (ulong)TimeProvider.GetUtcNow().UtcTicks;

    /// <summary>The clock that issues versions (R2).</summary>
    public HybridClock Clock { get; } = new(TimeProvider);

    /// <summary>The clock by which entries expire.</summary>
    public MonotonicTime Time { get; } = new(TimeProvider);

    public NodeCounters Counters { get; } = new();

    /// <summary>What was cleared.</summary>
    public NodeFloors Floors { get; } = new();

    /// <summary>This node as the source of members names it; null before there is a view.</summary>
    public Member? Self { get; set; }

    /// <summary>Which instance of this node it is (<see cref="Member.Instance"/>); the time of its start if the source
    /// of members names none.</summary>
    public ulong Instance => Self is { Instance: not 0 and var named } ? named : _start;

    /// <summary>How fast whole slots are brought to other members.</summary>
    public Pace Handoff { get; init; } = new(bytesPerSecond: 0, TimeProvider);

    /// <summary>Whether this node is leaving: it gives its slots away and takes none. That it cannot reach others is no
    /// failure then, since they may be leaving too.</summary>
    public bool IsLeaving { get; set; }

    /// <summary>What this node says of itself when it connects to a member.</summary>
    public PeerHello Hello => new(Self?.Name ?? "", Instance, Clock.Now);
}
