using Pinyon.EntityFrameworkCore.Accounting;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>
/// The rows that PostgreSQL has counted in one transaction, and those that EF Core has written in it.
/// </summary>
/// <remarks>
/// The counters include the rows of triggers and cascades, but also other rows of the session that are not published
/// yet, such as Dapper's. A row is thus reported only if EF Core has written it, or if its whole table is invalidated.
/// </remarks>
/// <param name="monitor">The monitor of the database.</param>
/// <param name="positions">The state of the database before the transaction's first write.</param>
internal sealed class CountedRows(DatabaseMonitor monitor, DatabasePositions positions)
{
    private readonly Dictionary<uint, long> _counters = [];
    private readonly Dictionary<string, long> _ownRows = new(StringComparer.Ordinal);
    private readonly HashSet<(string Table, bool Cascades)> _targets = [];

    /// <summary>The name under which EF Core has written each table or partition.</summary>
    private readonly Dictionary<uint, string> _written = [];

    /// <summary>The tables that triggers or cascades can have changed, or null for any.</summary>
    private HashSet<uint>? _derived = [];

    public DatabasePositions Positions => positions;

    /// <summary>PostgreSQL's ID of the transaction, or 0 while it is unknown.</summary>
    public ulong Transaction { get; private set; }

    /// <summary>The object IDs of the tables whose counters are needed.</summary>
    public IReadOnlyCollection<uint> Tables => _derived switch
    {
        null => positions.Catalog.CountedTables,
        { Count: 0 } => _written.Keys,
        _ => [.. _written.Keys.Union(_derived)],
    };

    public bool RunsTriggers => _derived is null;

    /// <summary>Whether the write has no trigger and no cascade.</summary>
    public bool HasOnlyOwnRows => _derived is { Count: 0 };

    /// <summary>Records that a table is about to be written.</summary>
    /// <param name="table">The table's name.</param>
    /// <param name="cascades">Whether the write deletes rows or changes their keys.</param>
    public void AddTarget(string table, bool cascades)
    {
        if (!_targets.Add((table, cascades))) return;

        foreach (uint stored in positions.Catalog.GetStorage(table)) _written.TryAdd(stored, table);
        if (positions.Catalog.FindDerivedTables(table, cascades) is { } derived) _derived?.UnionWith(derived);
        else _derived = null;
    }

    /// <summary>Records the rows whose tags EF Core's own statements remove.</summary>
    public void AddOwnRows(string table, long count) => _ownRows[table] = _ownRows.GetValueOrDefault(table) + count;

    /// <summary>Returns false if the rows belong to another transaction.</summary>
    public bool TrySetTransaction(ulong id)
    {
        if (Transaction == 0) Transaction = id;
        return Transaction == id;
    }

    public void SetCounter(uint table, long count) => _counters[table] = count;

    /// <summary>
    /// Returns the rows of this write and a later one, or only the later ones of another transaction.
    /// </summary>
    public CountedRows Add(CountedRows later)
    {
        if (later.Transaction != Transaction) return later;

        foreach ((string table, bool cascades) in later._targets) AddTarget(table, cascades);
        foreach ((string table, long count) in later._ownRows) AddOwnRows(table, count);
        foreach ((uint table, long count) in later._counters) SetCounter(table, count);
        return this;
    }

    /// <summary>Adds the tables that triggers and cascades have changed to the transaction's changes.</summary>
    /// <returns>
    /// An action that reports the rows. Call it only after all tags of the changes have been removed.
    /// </returns>
    public Action Explain(ChangeSet changes)
    {
        List<ReportedRows> reported = [];
        ILookup<string?, KeyValuePair<uint, long>> counted = _counters.Where(each => each.Value > 0).ToLookup(
            each => _written.GetValueOrDefault(each.Key) ?? positions.Catalog.FindRootName(each.Key),
            StringComparer.Ordinal);
        foreach (IGrouping<string?, KeyValuePair<uint, long>> tables in counted)
        {
            if (tables.Key is not { } name) continue;

            long own = _ownRows.GetValueOrDefault(name);
            bool isCovered = tables.Sum(each => each.Value) <= own || changes.Covers(name);
            bool isDerived = tables.Any(each => _derived?.Contains(each.Key) is not false);
            if (!isCovered && isDerived && !monitor.IsFollowed(name))
            {
                changes.AddUnknownRows(name, ChangeNotices.Derived);
                isCovered = true;
            }

            // It is not known which of several partitions has EF Core's own rows.
            if (!isCovered && tables.Count() > 1) continue;
            ulong hash = TableCatalog.HashName(name);
            reported.AddRange(tables.Select(each => new ReportedRows(each.Key, hash, isCovered ? each.Value : own)));
        }

        // The catalog may lack a new table or partition.
        if (_ownRows.Any(own => counted[own.Key].Sum(each => each.Value) < own.Value)) monitor.Refresh();
        bool hasListener = monitor.FindListenerMarkers().Length > 0;
        if (hasListener) reported.AddRange(changes.HashTags().Select(ReportedRows.ForTags));
        return () => monitor.Send(new CommitReport(positions.Database, Transaction, [.. reported]));
    }
}
