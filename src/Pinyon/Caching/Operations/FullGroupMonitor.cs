using Pinyon.Diagnostics;
using Pinyon.Store;

namespace Pinyon.Operations;

/// <summary>Reports in the log and in the health check that a group rejects writes as out of memory.</summary>
/// <param name="group">The group's name.</param>
/// <param name="store">The group's store, which counts the rejected writes.</param>
/// <param name="node">The node's clock and logger.</param>
internal sealed class FullGroupMonitor(string group, EntryStore store, NodeContext node)
{
    /// <summary>How long the health check reports a problem after the last rejected write, in milliseconds.</summary>
    public const long ProblemDuration = 60_000;

    private readonly ThrottledCounterLog _log = new(count => NodeLog.GroupFull(node.Logger, count, group));
    private long _rejectedWrites;
    private long _problemEndsAt = long.MinValue;

    /// <summary>A health message if a write has recently been rejected, or null.</summary>
    public string? Problem => node.Time.Now < Volatile.Read(ref _problemEndsAt)
        ? $"Writes to the group '{group}' have failed in the last minute, because it was full of entries that may not "
            + "be evicted. Such entries can use three quarters of the memory."
        : null;

    /// <summary>Looks for newly rejected writes. Calls must not overlap.</summary>
    public void Tick()
    {
        long now = node.Time.Now;
        long total = store.OutOfMemoryWrites;
        if (total > _rejectedWrites) Volatile.Write(ref _problemEndsAt, now + ProblemDuration);
        _rejectedWrites = total;
        _log.LogIfDue(total, now);
    }
}
