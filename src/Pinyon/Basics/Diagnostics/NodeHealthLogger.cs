using Microsoft.Extensions.Logging;

namespace Pinyon.Diagnostics;

/// <summary>
/// Logs a warning when one of the node's error counters increases, at most once per minute for each counter. Also logs
/// progress while the node is importing slots.
/// </summary>
internal sealed class NodeHealthLogger(
    ILogger logger, INodeStatisticsSource statistics, Func<string, string> describeOption)
{
    private const int ChecksPerProgressLine = 5;

    /// <summary>
    /// The progress of importing slots from other members is checked once per second, and is first logged at the check
    /// with this number. An import that finishes within a second is therefore not logged.
    /// </summary>
    private const int FirstLoggedCheck = 2;

    private readonly ThrottledCounterLog _peerErrors = new(count => NodeLog.PeerErrors(logger, count));
    private readonly ThrottledCounterLog _writesPastDeadline = new(count => NodeLog.WritesPastDeadline(logger, count));
    private readonly ThrottledCounterLog _leasesLost = new(count => NodeLog.ReadLeasesLost(logger, count));
    private readonly ThrottledCounterLog _clocksAhead = new(_ => NodeLog.ClockAhead(logger));
    private readonly ThrottledCounterLog _budgetTimeouts =
        new(count => NodeLog.MessageBudgetTimeouts(logger, count, describeOption("MaxInFlightBytes")));
    private readonly ThrottledCounterLog _ringMismatches = new(_ => NodeLog.RingMismatch(logger));
    private readonly ThrottledCounterLog _entriesDropped =
        new(count => NodeLog.DroppedEntriesAfterOutage(logger, count));
    private readonly RingMismatchDetector _mismatchDetector = new();
    private long _lastMismatchCount;
    private long _checksWithMismatch;
    private int _checksWhileImporting;
    private bool _hasStuckThread;
    private string? _refusedUpdates;

    /// <summary>
    /// Whether other members have reported a different member list than this node's for more than 10 seconds.
    /// </summary>
    public bool HasRingMismatch => _mismatchDetector.IsPersistent;

    /// <summary>
    /// Logs warnings for the error counters that have increased. Call it about once per second, and not concurrently.
    /// </summary>
    /// <param name="node">The node's current statistics.</param>
    /// <param name="ringChecksum">This node's ring checksum.</param>
    /// <param name="sawRingMismatch">
    /// Whether a member has replied with a different ring checksum since the previous call.
    /// </param>
    /// <param name="now">The current monotonic time in milliseconds, greater than 0.</param>
    public void Check(in NodeStatistics node, ulong ringChecksum, bool sawRingMismatch, long now)
    {
        _mismatchDetector.Record(ringChecksum, sawRingMismatch || node.RingMismatches > _lastMismatchCount, now);
        _lastMismatchCount = node.RingMismatches;
        if (HasRingMismatch) _checksWithMismatch++;

        _ringMismatches.LogIfDue(_checksWithMismatch, now);
        _peerErrors.LogIfDue(node.PeerErrors, now);
        _writesPastDeadline.LogIfDue(node.WritesPastDeadline, now);
        _leasesLost.LogIfDue(node.LeasesLost, now);
        _entriesDropped.LogIfDue(node.Migration.EntriesDropped, now);
        _clocksAhead.LogIfDue(node.ClocksAhead, now);
        _budgetTimeouts.LogIfDue(node.Messages.Rejected, now);
    }

    /// <summary>
    /// Logs periodically while <paramref name="importingSlots"/> slots are still being imported, and once more when the
    /// import is complete. Call it about once per second.
    /// </summary>
    public void LogImportProgress(long importingSlots)
    {
        if (importingSlots == 0)
        {
            if (_checksWhileImporting >= FirstLoggedCheck) NodeLog.ImportCompleted(logger, CountEntries());
            _checksWhileImporting = 0;
        }
        else if (++_checksWhileImporting % ChecksPerProgressLine == FirstLoggedCheck)
        {
            NodeLog.ImportProgress(logger, importingSlots, CountEntries());
        }
    }

    /// <summary>Logs a stuck thread once, when it is first found.</summary>
    public void LogStuckThread(string? problem)
    {
        if (problem is not null && !_hasStuckThread) NodeLog.StuckThread(logger, problem);
        _hasStuckThread = problem is not null;
    }

    /// <summary>Logs each change of the reason for refusing updates, which is null while none is refused.</summary>
    public void LogRefusedUpdates(string? problem)
    {
        if (problem == _refusedUpdates) return;
        _refusedUpdates = problem;
        if (problem is null) NodeLog.UpdatesResumed(logger);
        else NodeLog.UpdatesRefused(logger, problem);
    }

    private long CountEntries() => statistics.Groups.Sum(group => group.Value.Store.Entries);
}
