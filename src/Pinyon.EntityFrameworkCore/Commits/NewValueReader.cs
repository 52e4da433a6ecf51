using System.Data.Common;
using System.Globalization;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Storage;
using Pinyon.EntityFrameworkCore.Drivers;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Commits;

/// <summary>Reads the integer and GUID columns of the rows that a commit has inserted or updated.</summary>
/// <remarks>
/// The entities cannot supply these values: an entity may be a stub, another writer may have moved its row, and the
/// writer's model may lack a column by which another model queries. If a later commit has already changed a row again,
/// the values in between no longer matter, because a query that saw the row then has its row tag.
/// </remarks>
internal static class NewValueReader
{
    /// <summary>The time after which the changes are invalidated without the values, if the read is stalled.</summary>
    private static readonly TimeSpan MaxInvalidationDelay = TimeSpan.FromSeconds(1);

    /// <summary>Adds the new values to committed changes with one command. Rows that fail remain unread.</summary>
    /// <param name="context">A context whose connection is open, and has no open transaction.</param>
    /// <param name="changes">The changes.</param>
    /// <param name="invalidator">Invalidates the changes early if the read is stalled.</param>
    /// <param name="isAsync">False to return a completed task.</param>
    public static async Task ReadAsync(
        DbContext context, ChangeSet changes, ChangeInvalidator invalidator, bool isAsync)
    {
        IGrouping<ITable, string>[] tables = [.. changes.UnreadRows];
        if (tables.Length == 0) return;

        var sql = context.GetService<ISqlGenerationHelper>();
        bool isSqlite = context.Database.ProviderName is ProviderNames.Sqlite;
        string statements = string.Concat(tables.Select(rows => FormatQuery(sql, rows.Key, rows)));
        var rowCounts = new int[tables.Length];
        ChangeSet unread = changes.Clone();
        using ITimer timer = TimeProvider.System.CreateTimer(
            state => _ = invalidator.InvalidateAsync(unread), null, MaxInvalidationDelay, Timeout.InfiniteTimeSpan);
        try
        {
            await SideQuery.RunAsync(context, statements, AddRow, isAsync);
        }
        catch (Exception)
        {
            return; // The commit has succeeded, and unread rows only invalidate more.
        }

        // A missing row may only be hidden, for example by row-level security.
        foreach ((IGrouping<ITable, string> rows, int count) in tables.Zip(rowCounts))
        {
            if (count == rows.Count()) changes.MarkRead(rows.Key);
        }

        void AddRow(DbDataReader row, int index)
        {
            rowCounts[index]++;
            AddValues(changes, tables[index].Key, row, isSqlite);
        }
    }

    private static string FormatQuery(ISqlGenerationHelper sql, ITable table, IEnumerable<string> keys)
    {
        IEnumerable<string> rows = keys.Select(key => string.Join(" AND ", RowKey.Split(table, key).Select(Compare)));
        return $"SELECT * FROM {sql.DelimitIdentifier(table.Name, table.Schema)} WHERE {string.Join(" OR ", rows)}"
            + sql.StatementTerminator;

        string Compare((IColumn Column, string Value) part)
        {
            string literal = Guid.TryParse(part.Value, out Guid guid)
                ? part.Column.StoreTypeMapping.GenerateProviderValueSqlLiteral(guid)
                : part.Value;
            return $"{sql.DelimitIdentifier(part.Column.Name)} = {literal}";
        }
    }

    private static void AddValues(ChangeSet changes, ITable table, DbDataReader row, bool isSqlite)
    {
        for (int i = 0; i < row.FieldCount; i++)
        {
            string name = row.GetName(i);
            IColumn? column = table.FindColumn(name);
            if (table.PrimaryKey!.Columns.Contains(column) || row.IsDBNull(i)) continue;

            bool qualifies = TagValue.IsQualifyingStoreType(row.GetDataTypeName(i))
                || (column is not null && TagValue.Qualifies(column.StoreTypeMapping));
            string? value = qualifies
                ? TagValue.TryParse(Convert.ToString(row.GetValue(i), CultureInfo.InvariantCulture))
                : null;

            // A SQLite column can hold any type, whatever its declaration says.
            if (isSqlite && row.GetFieldType(i) != typeof(byte[])) value ??= FormatSqliteValue(row.GetValue(i));
            if (value is not null) changes.AddValue(table.Name, name, value);
            else if (qualifies) changes.AddUnknownValue(table.Name);
        }
    }

    private static string? FormatSqliteValue(object value) =>
        TagValue.TryFormat(value is string text && Guid.TryParse(text, out Guid guid) ? guid : value);
}
