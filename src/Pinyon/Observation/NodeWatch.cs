using Microsoft.Extensions.Logging;

namespace Pinyon.Observation;

/// <summary>Logs what goes wrong between members: each kind of trouble at most once a minute, with a count. Also
/// logs progress while the node awaits slots.</summary>
internal sealed class NodeWatch(ILogger logger, NodeCounters counters, IObservedNode observed)
{
    private const int LooksPerProgressLine = 5;

    /// <summary>Slots that arrive within a second are not worth a line.</summary>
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

    /// <summary>Whether other members have seen other members than this node does for more than 10 s.</summary>
    public bool Disagrees => _rings.IsLasting;

    /// <summary>Compares with the last look. One caller at a time, about once a second.</summary>
    /// <param name="node">What the node has counted.</param>
    /// <param name="ring">Its ring.</param>
    /// <param name="isOtherRingSeen">Whether a member has answered with another ring since the last look.</param>
    /// <param name="now">Milliseconds, above 0.</param>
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

    /// <summary>Logs that slots are still awaited, or have arrived. Called about once a second.</summary>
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
