using System.Runtime.InteropServices;

namespace Pinyon.EntityFrameworkCore.Accounting;

/// <summary>
/// Says that a transaction has committed, that its rows are in the counters, and that their tags have been removed.
/// </summary>
/// <param name="Database">The <see cref="CounterReading.Database"/>.</param>
/// <param name="Transaction">PostgreSQL's ID of the transaction.</param>
/// <param name="Tables">The rows. Too few only cost hits, but too many would hide another writer's rows.</param>
internal sealed record CommitReport(ulong Database, ulong Transaction, ReportedRows[] Tables)
{
    /// <summary>Returns whether the commit has removed the tags that have a hash.</summary>
    public bool HasRemoved(ulong tagsHash) => Tables.Contains(ReportedRows.ForTags(tagsHash));
}

/// <summary>The rows of one table in a <see cref="CommitReport"/>.</summary>
/// <param name="Table">The object ID of the table or partition.</param>
/// <param name="Name">The <see cref="TableCatalog.HashName"/> of the name whose tags were removed for the rows.</param>
/// <param name="Count">The number of rows.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ReportedRows(uint Table, ulong Name, long Count)
{
    /// <summary>Returns an item that explains no rows, but tells a listener exactly which tags were removed.</summary>
    /// <param name="hash">A result of <see cref="Tags.ChangeSet.HashTags"/>.</param>
    public static ReportedRows ForTags(ulong hash) => new(Table: 0, hash, Count: 0);
}
