using Microsoft.Extensions.Logging;

namespace Pinyon.Observation;

/// <summary>
/// Logs a warning when one of the node's error counters increases, at most once per minute for each counter. Also logs
/// progress while the node is importing slots.
/// </summary>
internal sealed class NodeWatch(ILogger logger, NodeCounters counters, IObservedNode observed)
{
    private const int LooksPerProgressLine = 5;

    /// <summary>
    /// The number of one-second checks after which a slot import is first logged. Imports that finish within a second
    /// are not logged.
    /// </summary>
    private const int FirstLoggedLook = 2;

    private readonly MinuteLog _peerErrors = new(count => NodeLog.PeerErrors(logger, count));
    private readonly MinuteLog _late = new(count => NodeLog.Late(logger, count));
    private readonly MinuteLog _leasesLost = new(count => NodeLog.LeasesLost(logger, count));
    private readonly MinuteLog _clocksAhead = new(_ => NodeLog.ClockAhead(logger));
    private readonly MinuteLog _refused = new(count => NodeLog.NoRoom(logger, count));
    private readonly MinuteLog _disagreements = new(_ => NodeLog.OtherRings(logger));
    private readonly MinuteLog _groups = new(count => NodeLog.GroupMissing(logger, count, counters.LastMissingGroup));
    private readonly Disagreement _rings = new();
    private long _otherRings;
    private long _disagreed;
    private int _looksWhileAwaiting;

    /// <summary>
    /// Whether other members have reported a different member list than this node's for more than 10 seconds.
    /// </summary>
    public bool Disagrees => _rings.IsLasting;

    /// <summary>
    /// Logs warnings for the error counters that have increased. Call it about once per second, and not concurrently.
    /// </summary>
    /// <param name="node">The node's current statistics.</param>
    /// <param name="ring">This node's ring checksum.</param>
    /// <param name="isOtherRingSeen">
    /// Whether a member has replied with a different ring checksum since the previous call.
    /// </param>
    /// <param name="now">The current monotonic time in milliseconds, greater than 0.</param>
    public void Look(in NodeStatistics node, ulong ring, bool isOtherRingSeen, long now)
    {
        _rings.Note(ring, isOtherRingSeen || node.OtherRings > _otherRings, now);
        _otherRings = node.OtherRings;
        if (Disagrees) _disagreed++;

        _disagreements.Look(_disagreed, now);
        _peerErrors.Look(node.PeerErrors, now);
        _late.Look(node.Late, now);
        _leasesLost.Look(node.LeasesLost, now);
        _clocksAhead.Look(node.ClocksAhead, now);
        _refused.Look(node.Messages.Refused, now);
        _groups.Look(counters.MissingGroups.Value, now);
    }

    /// <summary>
    /// Logs periodically while <paramref name="awaited"/> slots are still being imported, and once more when the import
    /// is complete. Call it about once per second.
    /// </summary>
    public void LogProgress(long awaited)
    {
        if (awaited == 0)
        {
            if (_looksWhileAwaiting >= FirstLoggedLook) NodeLog.SlotsReceived(logger, CountEntries());
            _looksWhileAwaiting = 0;
        }
        else if (++_looksWhileAwaiting % LooksPerProgressLine == FirstLoggedLook)
        {
            NodeLog.StillWaiting(logger, awaited, CountEntries());
        }
    }

    private long CountEntries() => observed.Groups.Sum(group => group.Value.Store.Entries);
}
