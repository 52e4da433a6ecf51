using Microsoft.EntityFrameworkCore.Metadata;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Queries;

/// <summary>One use of a table in a statement, and the rules that find the rows on which it depends.</summary>
internal sealed class TableAccess
{
    private readonly Dictionary<string, ValueSource> _fixedColumns;
    private readonly IColumn[] _keyColumns;
    private readonly ValueSource? _returnedKey;
    private readonly bool _isUniqueLookup;

    /// <summary>The fixed columns whose values can be tags, those that probably select the fewest rows first.</summary>
    private readonly IColumn[] _valueColumns;

    /// <summary>Creates an access.</summary>
    /// <param name="table">The table.</param>
    /// <param name="fixedColumns">By column name, the values without which a row cannot affect the result.</param>
    /// <param name="returnedKey">
    /// The table's primary key in the result. Null unless the result stays the same when any other row is deleted.
    /// </param>
    /// <param name="takesAnyRow">Whether one matching row is a correct result, however many others match.</param>
    public TableAccess(
        ITable table, Dictionary<string, ValueSource> fixedColumns, ValueSource? returnedKey, bool takesAnyRow = false)
    {
        Table = table;
        _fixedColumns = fixedColumns;
        _keyColumns = RowKey.GetColumns(table);
        _returnedKey = returnedKey;
        _isUniqueLookup = takesAnyRow || table.Indexes.Where(index => index is { IsUnique: true, Filter: null })
            .Select(index => index.Columns)
            .Concat(table.UniqueConstraints.Select(key => key.Columns))
            .Any(columns => columns.All(column => fixedColumns.GetValueOrDefault(column.Name)?.IsSingle is true));
        _valueColumns = [.. table.Columns
            .Where(column => fixedColumns.ContainsKey(column.Name) && CanBeTag(column))
            .OrderByDescending(column => fixedColumns[column.Name].IsInResult)
            .ThenBy(_keyColumns.Contains)];
    }

    public ITable Table { get; }

    /// <summary>The result of <see cref="ReturnedTypeFinder"/> for this use of the table.</summary>
    public IEnumerable<Type> ReturnedTypes { get; set; } = [];

    /// <summary>The values that <see cref="FindKeys"/> and <see cref="FindTags"/> may need.</summary>
    public IEnumerable<ValueSource> Sources => _isUniqueLookup || _valueColumns.Length > 0 || IsKeyFixed
        ? _fixedColumns.Values.Append(_returnedKey).OfType<ValueSource>()
        : [];

    private bool IsKeyFixed => _keyColumns.Length > 0 && _keyColumns.All(key => _fixedColumns.ContainsKey(key.Name));

    /// <summary>Returns the <see cref="RowKey"/>s of all rows that a command can access, or null if unknown.</summary>
    public string[]? FindKeys(ExecutionValues execution)
    {
        if (!IsKeyFixed) return null;

        string[]? keys = null;
        foreach (IColumn column in _keyColumns)
        {
            if (FindValues(column, execution) is not { } values) return null;
            if ((keys?.Length ?? 1) * values.Count > DatabaseTags.MaxEntryTags) return null;
            keys = [.. keys?.SelectMany(_ => values, (start, value) => RowKey.Join(start, value)) ?? values];
        }

        return keys;
    }

    /// <summary>Returns the tags on which a result depends, or null if it depends on any row of the table.</summary>
    public string[]? FindTags(DatabaseTags names, ExecutionValues execution)
    {
        // 1. A lookup by primary key depends on its rows, even if they are absent.
        string table = Table.Name;
        string[]? keys = RowKey.IdentifiesRow(Table) ? FindKeys(execution) : null;
        if (keys is not null) return [names.WholeTable(table), .. GetRowTags(keys)];

        // 2. No other row can get the values of a unique index while the row that was found is unchanged. That
        // row also remains a correct answer to an unordered LIMIT 1, although the database may now choose another.
        IReadOnlyCollection<string>? rows = execution.Find(_returnedKey);
        if (_isUniqueLookup && rows is { Count: > 0 }) return [names.WholeTable(table), .. GetRowTags(rows)];

        // 3. A row that enters a list removes the tag of its value, and a row that leaves it removes its own tag.
        foreach (IColumn column in _valueColumns)
        {
            if (FindValues(column, execution) is not { } values) continue;

            string[] tags = [names.WholeTable(table), .. values.Select(each => names.Value(table, column.Name, each))];
            if (_keyColumns.Contains(column)) return tags;
            if (rows is not null) return [.. tags, names.AnyValue(table), .. GetRowTags(rows)];
        }

        return null;

        IEnumerable<string> GetRowTags(IEnumerable<string> rowKeys) => rowKeys.Select(key => names.Row(table, key));
    }

    // An index suggests that a value selects few rows. A column without one would be just as correct.
    private bool CanBeTag(IColumn column)
    {
        if (_keyColumns.Contains(column)) return Table.PrimaryKey!.Columns.Count > 1;

        bool isIndexed = Table.Indexes.Any(index => index.Columns.Contains(column))
            || Table.UniqueConstraints.Any(key => key.Columns.Contains(column))
            || Table.ForeignKeyConstraints.Any(key => key.Columns.Contains(column));
        return isIndexed && _returnedKey is not null && TagValue.IsReportedByWriters(column);
    }

    private IReadOnlyCollection<string>? FindValues(IColumn column, ExecutionValues execution) =>
        TagValue.Qualifies(column.StoreTypeMapping) ? execution.Find(_fixedColumns[column.Name]) : null;
}
