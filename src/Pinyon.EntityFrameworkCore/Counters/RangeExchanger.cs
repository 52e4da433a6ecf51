using Pinyon.EntityFrameworkCore.Accounting;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>Merges the ranges of one database's ledger with the cluster's <see cref="SharedRanges"/>.</summary>
/// <param name="host">Provides the group that stores the ranges, and the channel to the other instances.</param>
/// <param name="ledger">The ledger.</param>
/// <param name="ledgerLock">The lock that protects the ledger, and the state of this class.</param>
internal sealed class RangeExchanger(MonitorHost host, ChangeLedger ledger, OrderedLock ledgerLock)
{
    private const int MaxAttempts = 3;

    private static readonly TimeSpan Timeout = TimeSpan.FromMilliseconds(ReadingSchedule.Interval);

    private long _joinsUntil = long.MaxValue;

    /// <summary>Whether this instance may still receive the ranges from before its first reading.</summary>
    public bool IsJoining => host.Now < _joinsUntil;

    /// <summary>Exchanges ranges, and returns the changes that this instance is the first to have found.</summary>
    /// <param name="database">The <see cref="CounterReading.Database"/>.</param>
    /// <param name="changes">The changes that the ledger has just found.</param>
    /// <param name="isAwaited">Whether a joining instance is waiting for the ranges.</param>
    public async Task<UnexplainedChange[]> ExchangeAsync(ulong database, UnexplainedChange[] changes, bool isAwaited)
    {
        // A loader's group has only the loader's keys, and no instance confirms the values that another has loaded.
        if (host.Group.Api.HasLoader)
        {
            using (ledgerLock.Enter()) _joinsUntil = 0;
            return changes;
        }

        using var timeout = new CancellationTokenSource(Timeout, host.Time);
        var shared = new SharedRanges(host.Group, database);
        try
        {
            int maxAttempts = changes.Length > 0 || isAwaited ? MaxAttempts : 1;
            for (int attempt = 1; attempt <= maxAttempts; attempt++)
            {
                await shared.ReadAsync(timeout.Token);
                Dictionary<ulong, AccountedRange> merged;
                using (ledgerLock.Enter())
                {
                    changes = Array.FindAll(changes, change => !ledger.IsKnown(change, shared.Ranges));
                    merged = ledger.Merge(shared.Ranges);
                    RequestEarlierRanges(database, shared.Ranges, merged);
                }

                if (await shared.TryWriteAsync(merged, timeout.Token)) break;
            }
        }
        catch (Exception exception) when (exception is CacheException or OperationCanceledException)
        {
            // The node reports its own failures, and this instance's own ranges suffice for freshness.
            using (ledgerLock.Enter()) _joinsUntil = Math.Min(_joinsUntil, host.Now);
        }

        return changes;
    }

    // The cluster's range of a busy table ends before this instance's first reading, until an instance reads again.
    private void RequestEarlierRanges(
        ulong database, Dictionary<ulong, AccountedRange> shared, Dictionary<ulong, AccountedRange> merged)
    {
        if (_joinsUntil != long.MaxValue) return;

        bool hasGap = merged.Any(
            own => shared.TryGetValue(own.Key, out AccountedRange other) && other.To < own.Value.From);
        _joinsUntil = hasGap ? host.Now + ReadingSchedule.Interval : 0;
        if (hasGap) host.Tasks.Defer(() => host.Reports.Send(new CommitReport(database, Transaction: 0, Tables: [])));
    }
}
