using System.Data.Common;
using System.Globalization;
using System.Text;
using Microsoft.EntityFrameworkCore.Metadata;
using Pinyon.EntityFrameworkCore.Accounting;
using Pinyon.EntityFrameworkCore.Commits;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>
/// The part of a <see cref="CommitProbe"/> that returns the integer and GUID columns of the written rows, with one
/// notice for each table. A table that it does not read completely is left to <see cref="NewValueReader"/>.
/// </summary>
/// <remarks>
/// The read is the transaction's last statement, and the rows are locked, so it sees the values that will be committed.
/// The catalog names the columns and may be old, so each notice also has the table's current signature.
/// </remarks>
/// <param name="catalog">The catalog of the database.</param>
internal sealed class NewValueProbe(TableCatalog catalog)
{
    public const string Prefix = "pinyon-rows ";

    // A DO statement takes no parameters, and keys in its text would give each save its own row in pg_stat_statements.
    // A cursor is the only carrier of a parameter that needs no right and returns no result set. Only one WITH HOLD
    // can be declared outside a transaction block.
    public const string OpenKeys = "DECLARE pinyon_keys CURSOR WITH HOLD FOR SELECT @pinyon_keys;";
    public const string KeyVariables = "DECLARE pinyon_cursor refcursor = 'pinyon_keys'; pinyon_keys text; ";
    public const string CloseKeys = ";CLOSE pinyon_keys";

    /// <summary>The further rows that are read, because other sessions can have committed higher keys.</summary>
    private const int MaxConcurrentInserts = 8;

    /// <summary>Bounds the rows that match each part of a composite key, but not necessarily the whole key.</summary>
    private const int MaxMatches = 1000;

    private readonly List<TableRead> _reads = [];
    private int _noticeCount;

    /// <summary>Whether the statement needs <see cref="OpenKeys"/>, because a table has values to read.</summary>
    public bool NeedsKeys => _reads.Exists(read => read.Layout.HasValues);

    /// <summary>Whether a table's columns differ from those in the catalog.</summary>
    public bool IsCatalogOutdated { get; private set; }

    /// <summary>Adds a row that is inserted or updated.</summary>
    /// <param name="table">The row's table.</param>
    /// <param name="key">The <see cref="RowKey"/>, or null if the database is about to generate it.</param>
    public void AddRow(ITable table, string? key)
    {
        TableRead? read = Find(table);
        if (read is null)
        {
            if (ProbedTable.Find(table, catalog) is not { } layout) return;
            _reads.Add(read = new TableRead(layout));
        }

        // The values of more rows are not needed, because their whole table is invalidated.
        if (read.Keys.Count + read.GeneratedCount > DatabaseTags.MaxRows) return;
        if (key is null) read.GeneratedCount++;
        else read.Keys.Add(key);
    }

    /// <summary>Appends the PL/pgSQL that reads the rows, and gives the command its parameter.</summary>
    public void AppendTo(StringBuilder sql, DbCommand command)
    {
        if (_reads.Count == 0) return;

        // A serializable read would take predicate locks, which can make this or other transactions fail.
        sql.Append("IF current_setting('transaction_isolation') <> 'serializable' THEN ");
        if (NeedsKeys) sql.Append("FETCH pinyon_cursor INTO pinyon_keys; ");
        List<string> arguments = [];
        foreach (TableRead read in _reads)
        {
            sql.Append($"RAISE INFO USING MESSAGE = concat('{Prefix}', ").Append(read.Layout.SignatureSql);
            if (read.Layout.HasValues) AppendRowQueries(sql, read, arguments);
            sql.Append("); ");
        }

        sql.Append("END IF; ");
        if (!NeedsKeys) return;

        DbParameter keys = command.CreateParameter();
        keys.ParameterName = "pinyon_keys";
        keys.Value = string.Join(' ', arguments);
        command.Parameters.Add(keys);
    }

    /// <summary>Receives the next table's notice after its prefix: the signature, and each row in brackets.</summary>
    public void OnNotice(string text)
    {
        if (_noticeCount == _reads.Count) return;

        TableRead read = _reads[_noticeCount++];
        string signature = read.Layout.Signature;
        if (text.StartsWith(signature, StringComparison.Ordinal)) read.Rows = text[signature.Length..].Split('(', ')');
        else IsCatalogOutdated = true;
    }

    /// <summary>Adds the new values of each table whose unread rows have all been returned.</summary>
    public void AddValuesTo(ChangeSet changes)
    {
        foreach (IGrouping<ITable, string> keys in changes.UnreadRows)
        {
            if (Find(keys.Key) is not { Rows: { } rows, Layout: var layout }) continue;

            string?[] found = layout.HasValues ? [.. keys.Select(key => FindValues(rows, key))] : [];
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

    private static void AppendRowQueries(StringBuilder sql, TableRead read, List<string> arguments)
    {
        ProbedTable layout = read.Layout;
        if (read.Keys.Count > 0)
        {
            sql.Append(", ARRAY(").Append(layout.RowQuery);
            foreach ((int index, (string column, string type)) in layout.KeyColumns.Index())
            {
                // A comparison with one value is much cheaper to plan.
                string values = string.Join(',', read.Keys.Select(key => key.Split(',')[index]));
                sql.Append(index == 0 ? " WHERE " : " AND ").Append(column).Append(read.Keys.Count == 1
                    ? $" = {AddArgument(values)}::{type}"
                    : $" = ANY ({AddArgument($"{{{values}}}")}::{type}[])");
            }

            if (layout.KeyColumns.Length > 1) sql.Append(CultureInfo.InvariantCulture, $" LIMIT {MaxMatches}");
            sql.Append(')');
        }

        // A sequence gives the new rows the highest keys. If that guess is wrong, their keys are not among the rows.
        if (read.GeneratedCount > 0 && layout.KeyColumns is [(var key, "int8")])
        {
            string limit = AddArgument($"{read.GeneratedCount + MaxConcurrentInserts}");
            sql.Append(", ARRAY(").Append(layout.RowQuery);
            sql.Append(CultureInfo.InvariantCulture, $" ORDER BY {key} DESC LIMIT {limit}::int8)");
        }

        string AddArgument(string value)
        {
            arguments.Add(value);
            return $"split_part(pinyon_keys, ' ', {arguments.Count})";
        }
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

        /// <summary>The rows in the notice and the punctuation between them, or null without a valid notice.</summary>
        public string[]? Rows { get; set; }
    }
}
