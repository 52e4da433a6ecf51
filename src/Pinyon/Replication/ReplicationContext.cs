using System.Collections.Concurrent;
using Pinyon.Cluster;

namespace Pinyon.Replication;

/// <summary>The replication state that all groups of a node share.</summary>
/// <param name="node">The shared services of this node.</param>
internal sealed class ReplicationContext(NodeContext node)
{
    /// <summary>
    /// The stream to each member, by name. A stream outlives its member's link, which can be replaced.
    /// </summary>
    public ConcurrentDictionary<string, ReplicationStream> Streams { get; } = new(StringComparer.Ordinal);

    public OutageHistory Outages { get; } = new(node);

    public ScanActivity Scans { get; } = new(node.Time);

    public PatchLog Patches { get; } = new(node.MemoryPlan.QueueBytes);
}
