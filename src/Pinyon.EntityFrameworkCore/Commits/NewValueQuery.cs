using System.Data.Common;
using System.Globalization;
using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Storage;
using Pinyon.EntityFrameworkCore.Drivers;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Commits;

/// <summary>The statements with which <see cref="NewValueReader"/> reads one table.</summary>
/// <remarks>
/// The first one fetches the columns that are known to hold integers or GUIDs. The second one lists the columns that
/// the table has now, because another model can query by a column that this one lacks. If it shows a further such
/// column, the rows remain unread, and later queries fetch that column too. PostgreSQL does both in one statement.
/// In SQLite, any column can hold any type, so one statement fetches them all.
/// </remarks>
internal sealed class NewValueQuery
{
    // MariaDB executes the first comment, and MySQL the second one, whose shortest timeout is a second.
    private const string MariaDbNoWait = "/*M! SET STATEMENT lock_wait_timeout = 0 FOR */";
    private const string MySqlShortWait = "/*+ SET_VAR(lock_wait_timeout = 1) */";

    /// <summary>PostgreSQL's error for any row of a result with a type that has no binary format.</summary>
    private const string UndefinedFunction = "42883";

    /// <summary>The tables that have a column of such a type, and so need the second statement.</summary>
    private static readonly ConditionalWeakTable<ITable, object?> TablesWithTextOnlyType = [];

    /// <summary>The names of the columns to fetch, for each table.</summary>
    private static readonly ConditionalWeakTable<ITable, string[]> KnownColumns = [];

    private readonly string _provider;
    private readonly ISqlGenerationHelper _sql;
    private readonly ITable _table;
    private readonly string[] _keys;
    private readonly ChangeSet _changes;
    private readonly string[] _columns;
    private readonly List<string> _missingColumns = [];
    private int _rowCount;

    /// <summary>Creates the query.</summary>
    /// <param name="context">The context that has committed.</param>
    /// <param name="rows">A table, and the <see cref="RowKey"/>s of its rows to read.</param>
    /// <param name="changes">Receives the values.</param>
    public NewValueQuery(DbContext context, IGrouping<ITable, string> rows, ChangeSet changes)
    {
        _provider = ProviderNames.Of(context);
        _sql = context.GetService<ISqlGenerationHelper>();
        _table = rows.Key;
        _keys = [.. rows];
        _changes = changes;
        _columns = KnownColumns.GetValue(
            _table, static table => [.. table.Columns.Where(TagValue.MayQualify).Select(column => column.Name)]);
    }

    private bool IsSqlite => _provider is ProviderNames.Sqlite;

    /// <summary>Adds the statements and their parameters to a command, and returns their results' handlers.</summary>
    public ResultHandler[] AppendTo(DbCommand command)
    {
        string table = _sql.DelimitIdentifier(_table.Name, _table.Schema);
        string condition = string.Join(" OR ", _keys.Select(key => FormatCondition(command, key)));
        if (IsSqlite)
        {
            command.CommandText += $"SELECT * FROM {table} WHERE {condition};";
            return [new(OnRow: AddRow)];
        }

        string columns = string.Join(", ", _columns.Select(name => _sql.DelimitIdentifier(name)));
        if (ProviderNames.IsMySql(_provider))
        {
            // An asterisk would omit the invisible columns.
            command.CommandText +=
                $"{MariaDbNoWait} SELECT {MySqlShortWait} {columns} FROM {table} WHERE {condition};"
                + $"{MariaDbNoWait} SHOW COLUMNS FROM {table};";
            return [new(OnRow: AddRow), new(OnRow: AddShownColumn)];
        }

        if (_provider is ProviderNames.PostgreSql && !TablesWithTextOnlyType.TryGetValue(_table, out _))
        {
            // The null row adds the names and types of all columns to the result, and none of their values. A cast to
            // the table's row type would find the built-in type instead, for a table with a name such as "line".
            command.CommandText +=
                $"SELECT {columns}, (CASE WHEN false THEN t.* END).* FROM {table} t WHERE {condition};";
            return [new(OnStart: AddResultColumns, OnRow: AddRow)];
        }

        // The first hint overrides the isolation level that a pooled connection has kept.
        if (_provider is ProviderNames.SqlServer) table += " WITH (READCOMMITTED, NOWAIT)";
        command.CommandText += $"SELECT {columns} FROM {table} WHERE {condition};SELECT * FROM {table} WHERE 1 = 0;";
        return [new(OnRow: AddRow), new(OnStart: AddResultColumns)];
    }

    /// <summary>Marks the rows as read, unless a row or a column is missing.</summary>
    /// <remarks>A missing row may only be hidden, for example by row-level security.</remarks>
    public void Complete()
    {
        if (_missingColumns.Count > 0) KnownColumns.AddOrUpdate(_table, [.. _columns, .. _missingColumns]);
        else if (_rowCount == _keys.Length) _changes.MarkRead(_table);
    }

    /// <summary>Forgets the columns that the model lacks, because one of them may have been dropped.</summary>
    public void Fail(Exception error)
    {
        KnownColumns.Remove(_table);

        // A missing operator has the same code, but also a position in the statement.
        bool isTextOnly = error is DbException { SqlState: UndefinedFunction } && !error.Data.Contains("Position");
        if (isTextOnly) TablesWithTextOnlyType.TryAdd(_table, null);
    }

    private string FormatCondition(DbCommand command, string key)
    {
        List<string> comparisons = [];
        foreach ((IColumn column, string value) in RowKey.Split(_table, key))
        {
            string name = $"p{command.Parameters.Count}";
            DbParameter parameter = command.CreateParameter();
            parameter.ParameterName = _sql.GenerateParameterName(name);
            parameter.Value =
                Guid.TryParse(value, out Guid guid) ? guid : long.Parse(value, CultureInfo.InvariantCulture);
            command.Parameters.Add(parameter);
            comparisons.Add($"{_sql.DelimitIdentifier(column.Name)} = {_sql.GenerateParameterNamePlaceholder(name)}");
        }

        return string.Join(" AND ", comparisons);
    }

    private void AddRow(DbDataReader row)
    {
        _rowCount++;
        int valueCount = IsSqlite ? row.FieldCount : _columns.Length;
        for (int index = 0; index < valueCount; index++)
        {
            string name = IsSqlite ? row.GetName(index) : _columns[index];
            IColumn? column = _table.FindColumn(name);
            if (_table.PrimaryKey!.Columns.Contains(column) || row.IsDBNull(index)) continue;
            if (IsSqlite && row.GetFieldType(index) == typeof(byte[])) continue;

            // MySQL stores a Boolean as a small integer.
            object value = row.GetValue(index);
            if (value is bool || (IsSqlite && !MayBeSqliteTag(column, value))) continue;

            string? text =
                TagValue.TryFormat(value) ?? TagValue.TryParse(Convert.ToString(value, CultureInfo.InvariantCulture));
            if (text is null) _changes.AddUnknownValue(_table.Name);
            else _changes.AddValue(_table.Name, name, text);
        }
    }

    private static bool MayBeSqliteTag(IColumn? column, object value) =>
        value is long || Guid.TryParse(value as string, out _) || (column is not null && TagValue.MayQualify(column));

    private void AddResultColumns(DbDataReader result)
    {
        for (int i = 0; i < result.FieldCount; i++) AddColumn(result.GetName(i), result.GetDataTypeName(i));
    }

    // The row has a name, and then a type such as "int(10) unsigned".
    private void AddShownColumn(DbDataReader row) =>
        AddColumn(row.GetString(0), string.Concat(row.GetString(1).TakeWhile(char.IsAsciiLetter)));

    private void AddColumn(string name, string storeType)
    {
        if (TagValue.IsQualifyingStoreType(storeType) && !_columns.Contains(name)) _missingColumns.Add(name);
    }
}
