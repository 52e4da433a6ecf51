using System.Collections.Concurrent;
using Pinyon.Cluster;

namespace Pinyon.Replication;

/// <summary>The replication state that all groups of a node share.</summary>
internal sealed class ReplicationContext
{
    public ReplicationContext(NodeContext node)
    {
        Outages = new OutageHistory(Streams.Select(static each => each.Value), node);
        Scans = new ScanActivity(node.Time);
        Patches = new PatchLog(node.MemoryPlan.QueueBytes);
    }

    /// <summary>
    /// The stream to each member, by name. A stream outlives its member's link, which can be replaced.
    /// </summary>
    public ConcurrentDictionary<string, ReplicationStream> Streams { get; } = new(StringComparer.Ordinal);

    public OutageHistory Outages { get; }

    public ScanActivity Scans { get; }

    public PatchLog Patches { get; }
}
