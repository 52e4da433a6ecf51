using Pinyon.Cluster;
using Pinyon.Diagnostics;
using Pinyon.Messages;
using Pinyon.Store;

namespace Pinyon.Replication;

/// <summary>
/// Counts and reports the unevictable entries of one group that other members have replicated or migrated to this node,
/// and for which this node had no space.
/// </summary>
/// <param name="options">The group's options.</param>
/// <param name="node">The node's clock and logger.</param>
internal sealed class UnstoredCopyCounter(GroupOptions options, NodeContext node)
{
    /// <summary>How long the health check reports a problem after the last unstored entry, in milliseconds.</summary>
    public const long ProblemDuration = 600_000;

    private readonly Lock _lock = new();
    private readonly ThrottledCounterLog _log = new(count => NodeLog.CopiesNotStored(node.Logger, count, options.Name));
    private long _total;
    private long? _lastCountedAt;

    /// <summary>The number of unstored entries since this node started.</summary>
    public long Total => Interlocked.Read(ref _total);

    /// <summary>A health message if an entry has recently not been stored, or null.</summary>
    public string? Problem
    {
        get
        {
            lock (_lock)
            {
                if (_lastCountedAt is not { } last || node.Time.Now - last >= ProblemDuration) return null;
                return $"This node had no space for {_total:N0} replicated or migrated entries of the group "
                    + $"'{options.Name}' that may not be evicted. They are lost, or have fewer replicas. Add memory or "
                    + "nodes, or delete entries.";
            }
        }
    }

    /// <summary>Counts an entry that this node could not store, unless the entry may be evicted anyway.</summary>
    public void Count(in PeerItem item)
    {
        if (options.EvictionScope.Includes(item.TimeToLive, item.TimeToIdle)) return;
        lock (_lock)
        {
            long now = node.Time.Now;
            _lastCountedAt = now;
            _log.LogIfDue(Interlocked.Increment(ref _total), now);
        }
    }
}
