using System.Runtime.InteropServices;

namespace Pinyon.EntityFrameworkCore.Accounting;

/// <summary>The counters of all tables of a database, read between two snapshots.</summary>
/// <param name="Database">Identifies the run of the server, the database, and its name in tags.</param>
/// <param name="Generation">Changes when the catalog changes, and when the counters are reset.</param>
/// <param name="Catalog">The catalog of that generation.</param>
/// <param name="Before">A snapshot from before the counters were read.</param>
/// <param name="Counters">The counter of each table, by its object ID.</param>
/// <param name="After">A snapshot from after the counters were read.</param>
internal sealed record CounterReading(
    ulong Database,
    ulong Generation,
    TableCatalog Catalog,
    Snapshot Before,
    IReadOnlyDictionary<uint, TableCounter> Counters,
    Snapshot After)
{
    /// <summary>
    /// A time from before the reading, in milliseconds on the clock of the <see cref="ChangeLedger"/>.
    /// </summary>
    public required long StartedAt { get; init; }

    /// <summary>The time until which the reading allows hits, on the clock by which entries expire.</summary>
    public required long ValidUntil { get; init; }

    /// <summary>
    /// The milliseconds by which the counters may be older than usual, because of <see cref="BusySessions"/>.
    /// </summary>
    public long Lag { get; init; }

    /// <summary>The time until which the counters allow hits of a table that no listener follows.</summary>
    public long ConfirmsUntil => ValidUntil - Lag;
}

/// <summary>The state of one table in a <see cref="CounterReading"/>.</summary>
/// <param name="Rows">The rows that have been inserted, updated or deleted, even if that was rolled back.</param>
/// <param name="File">The table's file, which <c>TRUNCATE</c> replaces without counting any row.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct TableCounter(long Rows, uint File);
