using System.Collections.Concurrent;
using Microsoft.EntityFrameworkCore.Metadata;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.EntityFrameworkCore.Accounting;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>The state of one database in a reading that has ended. Immutable.</summary>
/// <param name="Database">The <see cref="CounterReading.Database"/>.</param>
/// <param name="Identity">The result of <see cref="CounterReader.DatabaseIdentity"/>.</param>
/// <param name="Catalog">The catalog.</param>
/// <param name="Stamps">The stamps, by <see cref="TableSet.Key"/>.</param>
internal sealed record DatabasePositions(
    ulong Database, string Identity, TableCatalog Catalog, Dictionary<string, TableStamp> Stamps)
{
    private readonly ConcurrentDictionary<ITable, ProbedTable?> _probed = new(concurrencyLevel: 1, capacity: 7);

    /// <summary>The <see cref="CounterReading.Counters"/>, whose files are as recent as the catalog.</summary>
    public required IReadOnlyDictionary<uint, TableCounter> Counters { get; init; }

    /// <inheritdoc cref="ProbedTable.TryCreate"/>
    public ProbedTable? FindProbed(ITable table) => _probed.GetOrAdd(table, ProbedTable.TryCreate, this);

    /// <summary>Returns the stamp for a query that has the tags of a table, or null if there is none.</summary>
    public TableStamp? FindTable(string name) =>
        Stamps.TryGetValue(TableCatalog.Normalize(name), out TableStamp stamp) ? stamp : null;
}
