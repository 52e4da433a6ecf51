using System.Data.Common;
using System.Text;
using Microsoft.EntityFrameworkCore.Metadata;
using Pinyon.EntityFrameworkCore.Commits;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>
/// The part of a <see cref="CommitProbe"/> that returns the integer and GUID columns of the written rows, with one
/// column for each table. A table that it does not read completely is left to <see cref="NewValueReader"/>.
/// </summary>
/// <remarks>
/// The read is the transaction's last statement, and the rows are locked, so it sees the values that will be committed.
/// A direct query would fail the save if a column had just been dropped, or if the role may not read the table. So the
/// query is a parameter of <c>query_to_xml</c>, which runs only if the checks of <see cref="ProbedTable"/> pass.
/// </remarks>
/// <param name="positions">The latest reading of the database.</param>
internal sealed class NewValueProbe(DatabasePositions positions)
{
    /// <summary>The further rows that are read, because other sessions can have committed higher keys.</summary>
    private const int MaxConcurrentInserts = 8;

    /// <summary>Bounds the rows that match each part of a composite key, but not necessarily the whole key.</summary>
    private const int MaxMatches = 1000;

    private readonly List<TableRead> _reads = [];

    /// <summary>Whether a table has changed since the latest reading.</summary>
    public bool IsCatalogOutdated { get; private set; }

    /// <summary>Adds a row that is inserted or updated.</summary>
    /// <param name="table">The row's table.</param>
    /// <param name="key">The <see cref="RowKey"/>, or null if the database is about to generate it.</param>
    public void AddRow(ITable table, string? key)
    {
        TableRead? read = Find(table);
        if (read is null)
        {
            if (positions.FindProbed(table) is not { HasValues: true } layout) return;
            _reads.Add(read = new TableRead(layout));
        }

        // The values of more rows are not needed, because their whole table is invalidated.
        if (read.Keys.Count + read.GeneratedCount > DatabaseTags.MaxRows) return;
        if (key is null) read.GeneratedCount++;
        else read.Keys.Add(key);
    }

    /// <summary>Appends a column for each table to a <c>SELECT</c>, and gives the command its parameters.</summary>
    public void AppendTo(StringBuilder sql, DbCommand command)
    {
        _reads.RemoveAll(read => read.Keys.Count == 0 && !CanFindNewest(read));
        foreach (TableRead read in _reads)
        {
            DbParameter query = command.CreateParameter();
            query.ParameterName = $"pinyon{command.Parameters.Count}";
            query.Value = CreateRowQuery(read);
            command.Parameters.Add(query);
            sql.Append(", CASE WHEN ").Append(read.Layout.IsUnchangedSql);
            sql.Append(" THEN CASE WHEN ").Append(read.Layout.MayReadSql).Append(" THEN query_to_xml(@");
            sql.Append(query.ParameterName).Append(", false, false, '')::text ELSE '' END END");
        }
    }

    /// <summary>Reads the column of each table: its rows in brackets, or null if the table has changed.</summary>
    public void OnAnswer(DbDataReader answer, int firstColumn)
    {
        for (int i = 0; i < _reads.Count; i++)
        {
            if (answer.IsDBNull(firstColumn + i)) IsCatalogOutdated = true;
            else _reads[i].Rows = answer.GetString(firstColumn + i).Split('(', ')');
        }
    }

    /// <summary>Adds the new values of each table whose unread rows have all been returned.</summary>
    public void AddValuesTo(ChangeSet changes)
    {
        foreach (IGrouping<ITable, string> keys in changes.UnreadRows)
        {
            if (Find(keys.Key) is not { Rows: { } rows, Layout: var layout }) continue;

            string?[] found = [.. keys.Select(key => FindValues(rows, key))];
            if (found.Contains(null)) continue;

            foreach (string? row in found)
            {
                foreach ((string column, string value) in layout.ValueColumns.Zip(row!.Split(',')))
                {
                    if (value.Length > 0) changes.AddValue(layout.Table.Name, column, value);
                }
            }

            changes.MarkRead(layout.Table);
        }
    }

    // Returns the text of a row after its key, or null. PostgreSQL formats integers and GUIDs as tags do.
    private static string? FindValues(string[] rows, string key)
    {
        string start = $"{key},";
        return Array.Find(rows, row => row.StartsWith(start, StringComparison.Ordinal))?[start.Length..];
    }

    // A sequence gives the new rows the highest keys. If that guess is wrong, their keys are not among the rows.
    private static bool CanFindNewest(TableRead read) =>
        read is { GeneratedCount: > 0, Layout.KeyColumns: [(_, "int8")] };

    // The keys consist of integers and GUIDs, which need no escaping.
    private static string? CreateRowQuery(TableRead read)
    {
        ProbedTable layout = read.Layout;
        string? known = null;
        if (read.Keys.Count > 0)
        {
            // A comparison with one value is much cheaper to plan.
            IEnumerable<string> conditions = layout.KeyColumns.Select((column, index) => read.Keys is [var only]
                ? $"{column.Sql} = '{only.Split(',')[index]}'::{column.Type}"
                : $"{column.Sql} = ANY ('{{{string.Join(',', read.Keys.Select(key => key.Split(',')[index]))}}}'"
                    + $"::{column.Type}[])");
            known = $"{layout.RowQuery} WHERE {string.Join(" AND ", conditions)}";
            if (layout.KeyColumns.Length > 1) known += $" LIMIT {MaxMatches}";
        }

        if (!CanFindNewest(read)) return known;

        int limit = read.GeneratedCount + MaxConcurrentInserts;
        string newest = $"{layout.RowQuery} ORDER BY {layout.KeyColumns[0].Sql} DESC LIMIT {limit}";
        return known is null ? newest : $"{known} UNION ALL ({newest})";
    }

    private TableRead? Find(ITable table)
    {
        foreach (TableRead read in _reads)
        {
            if (read.Layout.Table == table) return read;
        }

        return null;
    }

    private sealed class TableRead(ProbedTable layout)
    {
        public ProbedTable Layout => layout;

        public List<string> Keys { get; } = [];

        public int GeneratedCount { get; set; }

        /// <summary>The returned rows and the XML between them, or null without a valid answer.</summary>
        public string[]? Rows { get; set; }
    }
}
