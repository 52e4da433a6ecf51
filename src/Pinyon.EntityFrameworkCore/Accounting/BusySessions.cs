namespace Pinyon.EntityFrameworkCore.Accounting;

/// <summary>
/// Finds out for how long a database's sessions may have withheld their counts. A state machine without I/O, which is
/// not thread-safe. Times are in milliseconds.
/// </summary>
/// <remarks>
/// PostgreSQL publishes a session's counts only while the session is idle outside a transaction, and up to ten seconds
/// after the commit. A session that becomes busy meanwhile keeps them until it is idle again, so a reading is only as
/// recent as the last moment at which each session was idle. The server shows that moment only for the sessions of the
/// reader's own role. Any other session counts as busy since the last reading that has not found it in a transaction.
/// That also covers a procedure that commits in a loop.
/// </remarks>
internal sealed class BusySessions
{
    private Dictionary<int, long> _busySince = [];
    private long _observedAt = long.MinValue / 2;

    /// <summary>Records the busy sessions, and returns the longest time for which one may have been busy.</summary>
    /// <param name="sessions">The process ID of each session, and the duration of its work if that is known.</param>
    /// <param name="now">A time from before the sessions were listed.</param>
    public long Observe(IEnumerable<(int Process, long? Duration)> sessions, long now)
    {
        _busySince = sessions.ToDictionary(
            session => session.Process,
            session => now - session.Duration ?? _busySince.GetValueOrDefault(session.Process, _observedAt));
        _observedAt = now;
        return now - _busySince.Values.Append(now).Min();
    }
}
