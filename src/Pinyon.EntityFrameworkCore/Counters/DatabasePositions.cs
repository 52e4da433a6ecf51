using System.Collections.Concurrent;
using Microsoft.EntityFrameworkCore.Metadata;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.EntityFrameworkCore.Accounting;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>The state of one database in a reading that has ended. Immutable.</summary>
/// <param name="Database">The <see cref="CounterReading.Database"/>.</param>
/// <param name="Identity">The result of <see cref="CounterReader.DatabaseIdentity"/>.</param>
/// <param name="Catalog">The catalog.</param>
/// <param name="Stamps">The stamps, by <see cref="TableSet.Key"/>.</param>
internal sealed record DatabasePositions(
    ulong Database, string Identity, TableCatalog Catalog, Dictionary<string, TableStamp> Stamps)
{
    private readonly ConcurrentDictionary<ITable, bool> _hasNoValues = new(concurrencyLevel: 1, capacity: 7);

    /// <summary>Returns whether the catalog shows that a table has no integer or GUID column outside its key.</summary>
    /// <remarks>The model alone cannot tell, because another model may query by a column that it lacks.</remarks>
    public bool HasNoValues(ITable table) => _hasNoValues.GetOrAdd(
        table,
        static (key, catalog) => catalog.FindTagColumns(key.Name) is { } columns
            && columns.Concat(key.Columns.Where(TagValue.IsReportedByWriters).Select(column => column.Name))
                .All(name => RowKey.GetColumns(key).Any(column => column.Name == name)),
        Catalog);

    /// <summary>Returns the stamp for a query that has the tags of a table, or null if there is none.</summary>
    public TableStamp? FindTable(string name) =>
        Stamps.TryGetValue(TableCatalog.Normalize(name), out TableStamp stamp) ? stamp : null;
}
