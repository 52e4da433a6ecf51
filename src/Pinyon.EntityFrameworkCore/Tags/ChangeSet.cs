using Microsoft.EntityFrameworkCore.Metadata;

namespace Pinyon.EntityFrameworkCore.Tags;

/// <summary>The changed rows of one database, in memory that is bounded for each table.</summary>
/// <param name="database">The name of the database.</param>
internal sealed class ChangeSet(string database)
{
    /// <summary>The keys of the changed rows by table name. A null key stands for unknown rows.</summary>
    private readonly Dictionary<string, HashSet<string?>> _rows = new(StringComparer.Ordinal);

    private readonly HashSet<ITable> _cascadeSources = [];

    /// <summary>Whether any row of any table may have changed.</summary>
    public bool HasUnknownTables { get; private set; }

    public bool IsEmpty => _rows.Count == 0 && !HasUnknownTables;

    /// <summary>Records that any row of any table may have changed.</summary>
    public void AddUnknownTables() => HasUnknownTables = true;

    /// <summary>Returns whether any row of a table already counts as changed.</summary>
    public bool HasUnknownRows(string table) => _rows.GetValueOrDefault(table)?.Contains(null) is true;

    /// <summary>Records a change to one row, or to unknown rows if <paramref name="key"/> is null.</summary>
    public void AddRow(string table, string? key)
    {
        if (HasUnknownRows(table)) return;
        if (!_rows.TryGetValue(table, out HashSet<string?>? keys)) _rows[table] = keys = [];

        keys.Add(key);
        if (key is null || keys.Count > DatabaseTags.MaxRows) _rows[table] = [null];
    }

    /// <summary>Records a statement's change, and the changes that the database may derive from it.</summary>
    /// <param name="table">The changed table.</param>
    /// <param name="key">The key of the changed row, or null for unknown rows.</param>
    /// <param name="cascades">Whether the statement deletes rows or changes their keys.</param>
    public void AddStatement(ITable table, string? key, bool cascades)
    {
        AddRow(table.Name, key);
        if (table.Triggers.Any()) AddUnknownTables();
        if (!cascades || !_cascadeSources.Add(table)) return;

        // Follow every foreign key, because the database can cascade where the model says that it does not.
        foreach (IForeignKeyConstraint foreignKey in table.ReferencingForeignKeyConstraints)
        {
            AddStatement(foreignKey.Table, key: null, cascades: true);
        }
    }

    public void UnionWith(ChangeSet other)
    {
        HasUnknownTables |= other.HasUnknownTables;
        foreach ((string table, HashSet<string?> keys) in other._rows)
        {
            foreach (string? key in keys) AddRow(table, key);
        }
    }

    /// <summary>Returns the tags of all queries that the changes can affect.</summary>
    public List<string> GetTags()
    {
        var names = new DatabaseTags(database);
        if (HasUnknownTables) return [names.WholeDatabase];

        List<string> tags = [names.AnyTable];
        foreach ((string table, HashSet<string?> keys) in _rows)
        {
            tags.Add(names.AnyRow(table));
            tags.AddRange(keys.Select(key => key is null ? names.WholeTable(table) : names.Row(table, key)));
        }

        return tags;
    }
}
