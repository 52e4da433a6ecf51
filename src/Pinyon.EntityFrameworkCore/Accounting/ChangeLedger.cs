using Pinyon.AspNetCore.Hybrid.Freshness;

namespace Pinyon.EntityFrameworkCore.Accounting;

/// <summary>
/// Finds the changes of one PostgreSQL database that have removed no tags, by comparing its counters of changed rows
/// with the reports of the cluster's commits. A state machine without I/O, which is not thread-safe.
/// </summary>
internal sealed class ChangeLedger
{
    // A table's counter only rises, so it serves as the table's clock. A value is stamped with the counter of a reading
    // from before its query, and has thus seen all changes up to that position. Each table has a baseline reading. A
    // later reading confirms the table if its counter is the baseline's plus the rows reported since:
    //
    //   counter     100 ──── +2 reported ──── 102 ──── +1 by psql ──── 103 ──── +5 reported ──── 108
    //   reading     baseline                  confirms                 new baseline              confirms
    //   served      positions from 100 ─────────────────────────────── positions from 103 ──────────────►
    //
    // Snapshots say which reports belong to a reading. A report counts if the reading's first snapshot includes its
    // transaction, and the baseline's second snapshot does not. A commit that races with a reading can thus make the
    // reading fail, but is never counted twice. A confirmation keeps the baseline, because a new one could race again.
    //
    // PostgreSQL publishes a commit's rows an instant after the commit. In that instant, they can mask as many foreign
    // rows for one reading. The next reading finds those, so a range is shared only once it is free of that doubt.
    //
    // A lost or late report, a rolled-back row and a foreign write all look alike, and all only cost hits.

    /// <summary>The time in milliseconds for which a report is remembered. No reading may take that long.</summary>
    public const long ReportRetention = 10_000;

    private readonly Queue<(CommitReport Report, long ReceivedAt)> _recent = [];
    private readonly HashSet<ulong> _recentTransactions = [];
    private readonly List<UnexplainedChange> _changes = [];
    private readonly ChangeHistory _databaseHistory = new();
    private Dictionary<string, TableAccount> _accounts = [];
    private Dictionary<ulong, TableAccount> _byId = [];
    private ILookup<uint, TableAccount> _byTable = Array.Empty<TableAccount>().ToLookup(_ => 0u);

    /// <summary>
    /// The highest transaction that has left <see cref="_recent"/>. A report up to it may be a repeat.
    /// </summary>
    private ulong _forgottenTransaction;

    private long _foldedAt;

    public CounterReading? Latest { get; private set; }

    public IReadOnlyCollection<TableAccount> Accounts => _accounts.Values;

    public TableAccount? Find(ulong id) => _byId.GetValueOrDefault(id);

    /// <summary>Returns the stamps for the queries that begin from now on, by <see cref="TableSet.Key"/>.</summary>
    public Dictionary<string, TableStamp> GetStamps() => _accounts.ToDictionary(
        each => each.Key, each => new TableStamp(each.Value.Id, each.Value.Counter), StringComparer.Ordinal);

    public void AddReport(CommitReport report, long now)
    {
        if (report.Database != Latest?.Database && Latest is not null) return;
        if (report.Transaction <= _forgottenTransaction || !_recentTransactions.Add(report.Transaction)) return;

        _recent.Enqueue((report, now));
        Distribute(report, now, _byTable);
        if (now - _foldedAt >= ReportRetention / 10) Fold(now, before: now - ReportRetention);
    }

    /// <summary>Adds a reading, which must have begun after the previous call of <see cref="Judge"/>.</summary>
    public void AddReading(CounterReading reading, long now)
    {
        if (now - reading.StartedAt >= ReportRetention) return;

        bool isNewGeneration = (reading.Database, reading.Generation) != (Latest?.Database, Latest?.Generation);
        if (isNewGeneration && Latest is not null) AddChange(_databaseHistory, new UnexplainedChange(null, null), now);
        if (reading.Database != Latest?.Database) ForgetOtherDatabases(reading.Database);
        Latest = reading;

        List<TableAccount> created = [];
        foreach (TableSet set in reading.Catalog.Sets)
        {
            (ulong id, long counter) = Sum(reading, set);
            TableAccount? account = _accounts.GetValueOrDefault(set.Key);
            if (account?.Id == id)
            {
                account.AddReading(reading, counter);
                continue;
            }

            created.Add(new TableAccount(id, set, reading, counter)
            {
                IsUsed = account?.IsUsed ?? false,
                History = account?.History ?? new ChangeHistory(),
            });
            if (!isNewGeneration) AddChange(created[^1].History, new UnexplainedChange(created[^1], null), now);
        }

        if (created.Count > 0 || isNewGeneration) Replace(created, keepsOthers: !isNewGeneration);
    }

    /// <summary>
    /// Judges the readings by the reports so far, and returns the changes whose tags should be removed.
    /// </summary>
    public UnexplainedChange[] Judge(long now)
    {
        foreach (TableAccount account in _accounts.Values)
        {
            if (account.Judge(now) is { } confirmed) AddChange(account.History, new(account, confirmed), now);
        }

        Fold(now, before: now);
        UnexplainedChange[] changes = [.. _changes];
        _changes.Clear();
        return changes;
    }

    /// <summary>
    /// Adopts the cluster's ranges, by <see cref="TableAccount.Id"/>, and returns them with this one's.
    /// </summary>
    public Dictionary<ulong, AccountedRange> Merge(IReadOnlyDictionary<ulong, AccountedRange> shared)
    {
        Dictionary<ulong, AccountedRange> merged = [];
        foreach (TableAccount account in _accounts.Values.Where(each => each.Range.From <= each.Range.To))
        {
            bool isShared = shared.TryGetValue(account.Id, out AccountedRange range);
            if (isShared) account.Adopt(range);
            merged[account.Id] = isShared ? account.Range.Merge(range) : account.Range;
        }

        return merged;
    }

    /// <summary>Returns whether the cluster's ranges show that another instance has dealt with a change.</summary>
    public bool IsKnown(UnexplainedChange change, IReadOnlyDictionary<ulong, AccountedRange> shared)
    {
        if (change.Account is not { } account) return _byId.Keys.Any(shared.ContainsKey);
        if (!shared.TryGetValue(account.Id, out AccountedRange range)) return false;
        return change.LastConfirmed is not { } confirmed || range.From > confirmed || range.To >= account.AccountedFrom;
    }

    private static (ulong Id, long Counter) Sum(CounterReading reading, TableSet set)
    {
        long rows = 0;
        ulong files = 0;
        foreach (uint table in set.Tables)
        {
            TableCounter counter = reading.Counters.GetValueOrDefault(table);
            rows += counter.Rows;
            files += counter.File;
        }

        return (StableHash.OfName($"{reading.Database} {reading.Generation} {files} {set.Key}"), rows);
    }

    private static ILookup<uint, TableAccount> IndexByTable(IEnumerable<TableAccount> accounts) => accounts
        .SelectMany(account => account.Set.Tables, (account, table) => (Account: account, Table: table))
        .ToLookup(each => each.Table, each => each.Account);

    private static void Distribute(CommitReport report, long receivedAt, ILookup<uint, TableAccount> accounts)
    {
        foreach (ReportedRows rows in report.Tables)
        {
            foreach (TableAccount account in accounts[rows.Table])
            {
                account.AddRows(report.Transaction, rows, receivedAt);
            }
        }
    }

    // Removing the tags at each of many changes would cost more hits than the bound on the entries' lives does.
    private void AddChange(ChangeHistory history, UnexplainedChange change, long now)
    {
        history.Add(now);
        if (!history.IsFrequent(now)) _changes.Add(change);
    }

    private void Replace(List<TableAccount> created, bool keepsOthers)
    {
        ILookup<uint, TableAccount> createdByTable = IndexByTable(created);
        foreach ((CommitReport report, long receivedAt) in _recent) Distribute(report, receivedAt, createdByTable);

        if (!keepsOthers) _accounts = [];
        foreach (TableAccount account in created) _accounts[account.Set.Key] = account;
        _byId = _accounts.Values.ToDictionary(account => account.Id);
        _byTable = IndexByTable(_accounts.Values);
    }

    private void ForgetOtherDatabases(ulong database)
    {
        (CommitReport Report, long ReceivedAt)[] kept = [.. _recent.Where(each => each.Report.Database == database)];
        _recent.Clear();
        _recentTransactions.Clear();
        _forgottenTransaction = 0;
        foreach ((CommitReport Report, long ReceivedAt) each in kept)
        {
            _recent.Enqueue(each);
            _recentTransactions.Add(each.Report.Transaction);
        }
    }

    private void Fold(long now, long before)
    {
        _foldedAt = now;
        foreach (TableAccount account in _accounts.Values) account.Fold(before, now);
        while (_recent.TryPeek(out var oldest) && now - oldest.ReceivedAt > ReportRetention)
        {
            _recent.Dequeue();
            _recentTransactions.Remove(oldest.Report.Transaction);
            _forgottenTransaction = Math.Max(_forgottenTransaction, oldest.Report.Transaction);
        }
    }
}

/// <summary>A change that no report explains.</summary>
/// <param name="Account">The changed tables, or null if the catalog has changed or the counters were lost.</param>
/// <param name="LastConfirmed">The last confirmed counter before the change, or null if the account is new.</param>
internal sealed record UnexplainedChange(TableAccount? Account, long? LastConfirmed);
