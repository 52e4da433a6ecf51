namespace Pinyon.Diagnostics;

/// <summary>Reports in the health check that this node has dropped entries in the merge after an outage.</summary>
internal sealed class DroppedEntryMonitor
{
    /// <summary>How long the health check reports a problem after the last dropped entry, in milliseconds.</summary>
    private const long ProblemDuration = 600_000;

    private long _total;
    private long _totalBeforeProblem;
    private long _problemEndsAt;
    private volatile string? _problem;

    /// <summary>A health message if entries have recently been dropped, or null.</summary>
    public string? Problem => _problem;

    /// <summary>Updates <see cref="Problem"/>. Call it about once per second, and not concurrently.</summary>
    /// <param name="total">The number of entries that this node has dropped since it started.</param>
    /// <param name="now">The current monotonic time, in milliseconds.</param>
    public void Check(long total, long now)
    {
        if (total > _total)
        {
            _total = total;
            _problemEndsAt = now + ProblemDuration;
            _problem = $"Entries dropped after a member's outage: {total - _totalBeforeProblem:N0}. They may have "
                + "been deleted during the outage. Write the missing keys again, unless a loader restores them.";
        }
        else if (now >= _problemEndsAt)
        {
            _totalBeforeProblem = total;
            _problem = null;
        }
    }
}
