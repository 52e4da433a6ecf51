using System.Collections.Concurrent;
using Pinyon.Views;

namespace Pinyon.Replication;

/// <summary>The replication state that all groups of a node share.</summary>
internal sealed class ReplicationContext
{
    private readonly LocalNodeState _localState;

    public ReplicationContext(PinyonNodeOptions options, LocalNodeState localState, NodeContext node)
    {
        _localState = localState;
        MemoryPlan = options.MemoryPlan;
        RateLimiter = new ByteRateLimiter(options.MigrationBytesPerSecond, node.TimeProvider);
        Outages = new OutageHistory(Streams.Select(static each => each.Value), node);
        Scans = new ScanActivity(node.Time);
        Patches = new PatchLog(MemoryPlan.QueueBytes);
    }

    /// <summary>
    /// The stream to each member, by name. A stream outlives its member's link, which can be replaced.
    /// </summary>
    public ConcurrentDictionary<string, ReplicationStream> Streams { get; } = new(StringComparer.Ordinal);

    public OutageHistory Outages { get; }

    public ScanActivity Scans { get; }

    public PatchLog Patches { get; }

    public ReplicaDisplacer Displacer { get; } = new();

    /// <summary>The limits of the queues and messages.</summary>
    public MemoryPlan MemoryPlan { get; }

    /// <summary>Limits the bytes per second that this node sends for slot migration and replica resync.</summary>
    public ByteRateLimiter RateLimiter { get; }

    /// <inheritdoc cref="LocalNodeState.IsLeaving"/>
    public bool IsLeaving => _localState.IsLeaving;
}
