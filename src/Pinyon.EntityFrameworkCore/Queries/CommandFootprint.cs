using System.Data.Common;
using Microsoft.EntityFrameworkCore.Metadata;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Queries;

/// <summary>The tables that one SQL statement reads and writes, independent of its parameter values.</summary>
/// <param name="Reads">The accesses of the statement, or null if it may read any table.</param>
internal sealed record CommandFootprint(IReadOnlyList<TableAccess>? Reads)
{
    /// <summary>The footprint of SQL that EF Core has not generated.</summary>
    public static CommandFootprint Unknown { get; } = new(Reads: null);

    /// <summary>The target of an update or delete, or null if the statement has no known target.</summary>
    public TableAccess? Target { get; init; }

    /// <summary>Whether the statement deletes rows or changes their keys.</summary>
    public bool Cascades { get; init; }

    /// <summary>Returns the tags on which the result of a command depends.</summary>
    /// <param name="command">The command, with its parameter values.</param>
    /// <param name="identifiesRows">False to make a lookup by primary key depend on its table.</param>
    public string[] GetReadTags(DbCommand command, bool identifiesRows)
    {
        var names = new DatabaseTags(command.Connection!.Database);
        if (Reads is null) return [names.WholeDatabase, names.AnyTable];

        List<string> tags = [names.WholeDatabase];
        foreach (TableAccess read in Reads)
        {
            string table = read.Table.Name;
            string? key = identifiesRows ? read.FindKey(command) : null;
            tags.AddRange(key is null ? [names.AnyRow(table)] : [names.WholeTable(table), names.Row(table, key)]);
        }

        return [.. tags];
    }

    /// <summary>Returns the changes of a command that is known to write.</summary>
    public ChangeSet GetChanges(DbCommand command)
    {
        var changes = new ChangeSet(command.Connection!.Database);
        if (Target is null) changes.AddUnknownTables();
        else changes.AddStatement(Target.Table, Target.FindKey(command), Cascades);
        return changes;
    }
}

/// <summary>One use of a table in a statement.</summary>
/// <param name="Table">The table.</param>
/// <param name="FixedColumns">
/// The columns that must equal a constant or a parameter, by name, each with a function that returns that value.
/// </param>
internal sealed record TableAccess(ITable Table, Dictionary<string, Func<DbCommand, object?>> FixedColumns)
{
    /// <summary>Returns the key of the only row that a command can access, or null if it can access others.</summary>
    public string? FindKey(DbCommand command) =>
        RowKey.TryFormat(Table, column => FixedColumns.GetValueOrDefault(column.Name)?.Invoke(command));
}
