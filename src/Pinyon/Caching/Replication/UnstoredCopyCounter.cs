using Pinyon.Diagnostics;
using Pinyon.Messages;
using Pinyon.Store;

namespace Pinyon.Replication;

/// <summary>
/// Counts and reports the entries of one group that other members have replicated or migrated to this node, and that
/// were too large for it, or were unevictable and found no space.
/// </summary>
/// <param name="options">The group's options.</param>
/// <param name="node">The node's clock and logger.</param>
internal sealed class UnstoredCopyCounter(GroupOptions options, NodeContext node)
{
    /// <summary>How long the health check reports a problem after the last unstored entry, in milliseconds.</summary>
    public const long ProblemDuration = 600_000;

    private readonly OrderedLock _lock = new();

    // An entry is counted under its key's lock, so the log is written later.
    private readonly Cause _noSpace =
        new(count => node.Tasks.Defer(() => NodeLog.CopiesNotStored(node.Logger, count, options.Name)));

    private readonly Cause _tooLarge =
        new(count => node.Tasks.Defer(() => NodeLog.CopiesTooLarge(node.Logger, count, options.Name)));

    private long _total;

    /// <summary>The number of unstored entries since this node started.</summary>
    public long Total => Interlocked.Read(ref _total);

    /// <summary>A health message if an entry has recently not been stored, or null.</summary>
    public string? Problem
    {
        get
        {
            using (_lock.Enter())
            {
                long now = node.Time.Now;
                if (_noSpace.IsRecent(now))
                {
                    return $"This node had no space for replicated or migrated entries of the group '{options.Name}' "
                        + $"that may not be evicted (count: {_noSpace.Total:N0}). They are lost, or have fewer "
                        + "replicas. Add memory, or delete entries.";
                }

                if (!_tooLarge.IsRecent(now)) return null;
                return $"This node refused replicated or migrated entries of the group '{options.Name}' that are too "
                    + $"large for its memory (count: {_tooLarge.Total:N0}). They are lost, or have fewer replicas. "
                    + "Give it as much memory as the other members, or divide large values among several keys.";
            }
        }
    }

    /// <summary>Counts an entry that this node could not store, unless that is no worse than an eviction.</summary>
    /// <param name="item">The entry.</param>
    /// <param name="isTooLarge">Whether the entry was refused for its size, so that writing it again is futile.</param>
    public void Count(in PeerItem item, bool isTooLarge)
    {
        if (!isTooLarge && options.EvictionScope.Includes(item.TimeToLive, item.TimeToIdle)) return;
        Interlocked.Increment(ref _total);
        using (_lock.Enter()) (isTooLarge ? _tooLarge : _noSpace).Count(node.Time.Now);
    }

    /// <summary>Logs the entries that were counted since the last log line, at most once per minute.</summary>
    public void Tick()
    {
        using (_lock.Enter())
        {
            _noSpace.LogIfDue(node.Time.Now);
            _tooLarge.LogIfDue(node.Time.Now);
        }
    }

    /// <summary>Counts and logs the entries that were not stored for one reason. Not thread-safe.</summary>
    private sealed class Cause(Action<long> log)
    {
        private readonly ThrottledCounterLog _log = new(log);
        private long _lastCountedAt;

        public long Total { get; private set; }

        public bool IsRecent(long now) => Total > 0 && now - _lastCountedAt < ProblemDuration;

        public void LogIfDue(long now) => _log.LogIfDue(Total, now);

        public void Count(long now)
        {
            _lastCountedAt = now;
            _log.LogIfDue(++Total, now);
        }
    }
}
