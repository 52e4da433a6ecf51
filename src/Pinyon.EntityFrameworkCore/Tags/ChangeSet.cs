using Microsoft.EntityFrameworkCore.Metadata;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.EntityFrameworkCore.Counters;

namespace Pinyon.EntityFrameworkCore.Tags;

/// <summary>The changed rows of one database and their new values, in memory that is bounded for each table.</summary>
/// <param name="database">The name of the database.</param>
internal sealed class ChangeSet(string database)
{
    private readonly Dictionary<string, TableChanges> _tables = new(StringComparer.Ordinal);

    // The tables whose cascades and triggers have been followed.
    private readonly HashSet<ITable> _cascadeSources = [];
    private readonly HashSet<ITable> _triggerSources = [];

    /// <summary>Says why any row of any table may have changed, or is null.</summary>
    private DependencyNotice? _unknownTables;

    public bool IsEmpty => _tables.Count == 0 && _unknownTables is null;

    /// <summary>
    /// The rows that PostgreSQL has counted, or null if they are unknown, or their commit is in doubt.
    /// </summary>
    public CountedRows? Counted { get; set; }

    /// <summary>The tag of every query of the changed database.</summary>
    public string DatabaseTag => new DatabaseTags(database).WholeDatabase;

    /// <summary>The keys of the inserted or updated rows whose new values are still missing, by table.</summary>
    public IGrouping<ITable, string>[] UnreadRows => _unknownTables is null && _tables.Values.Any(NeedsValues)
        ? [.. _tables.Values.Where(NeedsValues).SelectMany(GetUnreadRows).GroupBy(row => row.Table, row => row.Key)]
        : [];

    /// <summary>Explains each change that invalidates more than its own rows and values.</summary>
    public IEnumerable<DependencyNotice> Notices => _unknownTables is { } notice
        ? [notice]
        : _tables.Select(each => each.Value.Notice is { } broad ? broad with { Table = each.Key } : null)
            .OfType<DependencyNotice>();

    /// <summary>Records that any row of any table may have changed.</summary>
    public void AddUnknownTables(DependencyNotice cause) => _unknownTables ??= cause;

    /// <summary>Returns whether any row of a table already counts as changed.</summary>
    public bool HasUnknownRows(string table) => _tables.GetValueOrDefault(table)?.UnknownRows is not null;

    /// <summary>Returns whether the tags of these changes reach every query of a table.</summary>
    public bool Covers(string table) => _unknownTables is not null || HasUnknownRows(table);

    /// <summary>Records that any row of a table may have changed.</summary>
    public void AddUnknownRows(string table, DependencyNotice cause) => GetTable(table).UnknownRows ??= cause;

    /// <summary>Records a change to a row that is deleted, or whose new values the caller adds.</summary>
    public void AddRow(ITable table, string key) => GetTable(table.Name).AddRow((table, key), isUnread: false);

    /// <summary>Records the new value of a changed row's column.</summary>
    public void AddValue(string table, string column, string value) => GetTable(table).AddValue((column, value));

    /// <summary>Records that a changed row has a new value that is unknown.</summary>
    public void AddUnknownValue(string table) => GetTable(table).HasUnknownValues = true;

    /// <summary>Records that the changes so far may have been undone, so that their rows can have any value.</summary>
    public void MarkUnconfirmed()
    {
        foreach (TableChanges table in _tables.Values) table.HasUnknownValues = true;
        Counted = null;
    }

    /// <summary>Records that the values of all <see cref="UnreadRows"/> of a table have been added.</summary>
    public void MarkRead(ITable table) => GetTable(table.Name).UnreadRows.RemoveWhere(row => row.Table == table);

    /// <summary>
    /// Spares the <see cref="UnreadRows"/> of some tables their read, and reaches all queries by a value instead.
    /// </summary>
    /// <remarks>
    /// Such a table has no integer or GUID column outside its key, according to PostgreSQL's catalog. The save removes
    /// the table's <c>any-value</c> tag, which only the queries of a newer column have.
    /// </remarks>
    /// <param name="hasNoValues">Returns whether a table has lately had no column by which a query is tagged.</param>
    public void SkipReads(Func<ITable, bool> hasNoValues)
    {
        foreach (TableChanges table in _tables.Values)
        {
            table.HasSkippedRead |= table.UnreadRows.RemoveWhere(row => hasNoValues(row.Table)) > 0;
        }
    }

    /// <summary>Returns a copy without the <see cref="Counted"/> rows, which only the original reports.</summary>
    public ChangeSet Clone()
    {
        var copy = new ChangeSet(database);
        copy.UnionWith(this);
        copy.Counted = null;
        return copy;
    }

    /// <summary>Records a statement's change to known rows, and the changes that the database derives.</summary>
    public void AddStatement(ITable table, IEnumerable<string> keys, bool deletes)
    {
        // Only a query that identifies its rows depends on values outside their keys.
        bool needsValues = !deletes && RowKey.IdentifiesRow(table);
        foreach (string key in keys) GetTable(table.Name).AddRow((table, key), isUnread: needsValues);
        AddDerivedChanges(table, cascades: deletes);
    }

    /// <summary>Records a statement's change to unknown rows, and the changes that the database derives.</summary>
    /// <param name="table">The changed table.</param>
    /// <param name="cause">Says why the rows are unknown.</param>
    /// <param name="cascades">Whether the statement may delete rows or change their keys.</param>
    public void AddStatement(ITable table, DependencyNotice cause, bool cascades)
    {
        AddUnknownRows(table.Name, cause);
        AddDerivedChanges(table, cascades);
    }

    /// <summary>Records any change to the tables that were declared for a raw command or a trigger.</summary>
    public void AddDeclared(ITable[] tables)
    {
        foreach (ITable table in tables) AddStatement(table, ChangeNotices.Declared, cascades: true);
    }

    public void UnionWith(ChangeSet other)
    {
        _unknownTables ??= other._unknownTables;
        if (other.Counted is { } later) Counted = Counted?.Add(later) ?? later;
        foreach ((string name, TableChanges changes) in other._tables) GetTable(name).UnionWith(changes);
    }

    /// <summary>Returns the tags of all queries that the changes can affect.</summary>
    public string[] GetTags()
    {
        var names = new DatabaseTags(database);
        if (_unknownTables is not null) return [names.WholeDatabase];

        HashSet<string> tags = new(StringComparer.Ordinal) { names.AnyTable };
        foreach ((string name, TableChanges table) in _tables)
        {
            table.AddTags(tags, names, name);

            // The hash omits this tag, because a listener that finds no values does not need it.
            if (table.HasSkippedRead) tags.Add(names.AnyValue(name));
        }

        // An entry can have these tags in place of the rows and values that it has inherited, so they are removed last.
        HashSet<string> anyRows = new(_tables.Keys.Select(names.AnyRow), StringComparer.Ordinal);
        return [.. tags.OrderBy(anyRows.Contains)];
    }

    /// <summary>Returns a hash of the tags of each table, or that of the database's tag if it replaces them.</summary>
    public IEnumerable<ulong> HashTags() => _unknownTables is null
        ? _tables.Select(each => each.Value.HashTags(new DatabaseTags(database), each.Key))
        : [StableHash.OfName(DatabaseTag)];

    /// <summary>Forgets the tables whose queries another removal has already reached.</summary>
    /// <param name="wasRemoved">Returns whether <see cref="HashTags"/> of that removal has a given result.</param>
    public void ExceptWith(Func<ulong, bool> wasRemoved)
    {
        var names = new DatabaseTags(database);
        var wholeTable = new TableChanges { UnknownRows = ChangeNotices.UnknownKey };
        bool isAllRemoved = wasRemoved(StableHash.OfName(DatabaseTag));
        foreach ((string name, TableChanges table) in _tables)
        {
            bool isRemoved = wasRemoved(table.HashTags(names, name)) || wasRemoved(wholeTable.HashTags(names, name));
            if (isRemoved || isAllRemoved) _tables.Remove(name);
        }
    }

    private static bool NeedsValues(TableChanges table) =>
        table is { UnknownRows: null, HasUnknownValues: false, UnreadRows.Count: > 0 };

    private static HashSet<(ITable Table, string Key)> GetUnreadRows(TableChanges table) => table.UnreadRows;

    private TableChanges GetTable(string name) =>
        _tables.TryGetValue(name, out TableChanges? changes) ? changes : _tables[name] = new TableChanges();

    private void AddDerivedChanges(ITable table, bool cascades)
    {
        if (_triggerSources.Add(table))
        {
            foreach (ITable[]? declared in table.Triggers.Select(ChangeDeclarations.Find))
            {
                if (declared is null) AddUnknownTables(ChangeNotices.Trigger with { Table = table.Name });
                else AddDeclared(declared);
            }
        }

        if (!cascades || !_cascadeSources.Add(table)) return;

        // Follow every foreign key, because the database can cascade where the model says that it does not.
        foreach (IForeignKeyConstraint foreignKey in table.ReferencingForeignKeyConstraints)
        {
            AddStatement(foreignKey.Table, ChangeNotices.Cascade, cascades: true);
        }
    }

    /// <summary>The changes to all tables that have one name.</summary>
    private sealed class TableChanges
    {
        private readonly HashSet<(ITable Table, string Key)> _rows = [];
        private readonly HashSet<(string Column, string Value)> _values = [];

        public HashSet<(ITable Table, string Key)> UnreadRows { get; } = [];

        /// <summary>Says why any row may have changed, or is null.</summary>
        public DependencyNotice? UnknownRows { get; set; }

        public bool HasUnknownValues { get; set; }

        /// <summary>Whether a row was not read, because only a newly added column could have a tag.</summary>
        public bool HasSkippedRead { get; set; }

        public DependencyNotice? Notice => UnknownRows ?? (LacksValues ? ChangeNotices.UnknownValues : null);

        private bool LacksValues => HasUnknownValues || UnreadRows.Count > 0;

        public void AddRow((ITable Table, string Key) row, bool isUnread)
        {
            if (UnknownRows is not null) return;

            _rows.Add(row);
            if (isUnread) UnreadRows.Add(row);
            if (_rows.Count > DatabaseTags.MaxRows) UnknownRows = ChangeNotices.ManyRows;
        }

        public void AddValue((string Column, string Value) value)
        {
            if (!HasUnknownValues) _values.Add(value);
            if (_values.Count > DatabaseTags.MaxValues) HasUnknownValues = true;
        }

        public void UnionWith(TableChanges other)
        {
            UnknownRows ??= other.UnknownRows;
            HasUnknownValues |= other.HasUnknownValues;
            HasSkippedRead |= other.HasSkippedRead;
            foreach ((ITable, string) row in other._rows) AddRow(row, other.UnreadRows.Contains(row));
            foreach ((string, string) value in other._values) AddValue(value);
        }

        public void AddTags(HashSet<string> tags, DatabaseTags names, string table)
        {
            tags.Add(names.AnyRow(table));
            if (UnknownRows is not null)
            {
                tags.Add(names.WholeTable(table));
                return;
            }

            foreach ((ITable mapped, string key) in _rows)
            {
                if (RowKey.IdentifiesRow(mapped)) tags.Add(names.Row(table, key));
                if (mapped.PrimaryKey!.Columns.Count == 1) continue;
                foreach ((IColumn column, string part) in RowKey.Split(mapped, key))
                {
                    tags.Add(names.Value(table, column.Name, part));
                }
            }

            if (LacksValues)
            {
                tags.Add(names.AnyValue(table));
                return;
            }

            foreach ((string column, string value) in _values) tags.Add(names.Value(table, column, value));
        }

        public ulong HashTags(DatabaseTags names, string table)
        {
            HashSet<string> tags = new(StringComparer.Ordinal);
            AddTags(tags, names, table);
            return tags.Aggregate(0UL, (sum, tag) => unchecked(sum + StableHash.OfName(tag)));
        }
    }
}
