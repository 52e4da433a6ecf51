using Pinyon.Store;

namespace Pinyon.Entries;

/// <summary>
/// Decides how often a key that is read continuously is reported again to the other members that store it. Each key is
/// reported once per period. Not thread-safe.
/// </summary>
/// <param name="store">The group's store on this node.</param>
internal sealed class ReadReportPeriod(EntryStore store)
{
    // A report protects a copy from eviction only until newer entries have displaced it, so reports must be repeated as
    // fast as the cache's content changes. A period therefore ends when a quarter of the local entries have been
    // replaced, which ties the cost of the reports to the cost of the writes.
    //
    // Another member's cache may change faster than the local one, so a period also ends after a time. That time grows
    // with the number of reports, which keeps a read-only workload at about 250 reports per second, up to
    // the maximum length of a period.

    private const long MinMilliseconds = 1_000;
    private const long MaxMilliseconds = 30_000;
    private const long MillisecondsPerReport = 4;
    private const int ReplacedEntriesDivisor = 4;

    private long _reports;
    private long _startedAt = -MaxMilliseconds;
    private long _turnoverAtStart;

    /// <summary>Counts keys that were reported in the current period.</summary>
    public void CountReports(int count) => _reports += count;

    /// <summary>Starts the next period if the current period is over, and returns whether it was.</summary>
    public bool TryStartNext(long now)
    {
        // Average the added and the evicted entries. Their numbers differ while the cache fills or value sizes change.
        StoreStatistics statistics = store.Statistics;
        long turnover = (statistics.Writes - statistics.Replaced + statistics.Evicted) / 2;
        bool hasChanged = turnover - _turnoverAtStart > statistics.Entries / ReplacedEntriesDivisor;
        long duration = Math.Clamp(_reports * MillisecondsPerReport, MinMilliseconds, MaxMilliseconds);
        if (!hasChanged && now - _startedAt < duration) return false;

        _reports = 0;
        _startedAt = now;
        _turnoverAtStart = turnover;
        return true;
    }
}
