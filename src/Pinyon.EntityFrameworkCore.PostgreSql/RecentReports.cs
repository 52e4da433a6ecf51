using Pinyon.EntityFrameworkCore.Accounting;

namespace Pinyon.EntityFrameworkCore.PostgreSql;

/// <summary>The latest reports of one database's commits, whose removals have completed. Thread-safe.</summary>
/// <param name="database">The <see cref="CommitReport.Database"/>.</param>
internal sealed class RecentReports(ulong database)
{
    /// <summary>The most reports that are kept. A listener that is further behind repeats the older removals.</summary>
    private const int Capacity = 4 * LogFollower.MaxQueuedTransactions;

    private readonly OrderedLock _lock = new();

    // The log has the low 32 bits of each transaction's ID.
    private readonly Dictionary<uint, CommitReport> _reports = [];
    private readonly Queue<uint> _order = [];

    public void Add(CommitReport report)
    {
        if (report.Database != database) return;

        using (_lock.Enter())
        {
            _reports[(uint)report.Transaction] = report;
            _order.Enqueue((uint)report.Transaction);
            if (_order.Count > Capacity) _reports.Remove(_order.Dequeue());
        }
    }

    /// <summary>Returns and forgets the report of a transaction, or returns null if it has not arrived.</summary>
    public CommitReport? Take(uint transaction)
    {
        using (_lock.Enter()) return _reports.Remove(transaction, out CommitReport? report) ? report : null;
    }
}
