using System.Data.Common;
using Microsoft.EntityFrameworkCore.Metadata;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.EntityFrameworkCore.Entities;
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

    /// <summary>The result of <see cref="ReturnedTypeFinder"/>, or null if the statement is no LINQ query.</summary>
    public Type[]? ReturnedTypes { get; init; }

    /// <summary>Whether the statement deletes rows or changes their keys.</summary>
    public bool Cascades { get; init; }

    /// <summary>Whether the statement reads the database's clock.</summary>
    public bool ReadsClock { get; init; }

    /// <summary>Whether the statement sorts its result.</summary>
    public bool IsOrdered { get; init; }

    /// <summary>Whether the statement is known to change nothing if it affects no row of its target.</summary>
    public bool NeedsAffectedRows => Target is not null && !Target.Table.Triggers.Any();

    /// <summary>Returns tags that cover any result of the statement.</summary>
    public string[] GetTableTags(DatabaseTags names) =>
        [names.WholeDatabase, .. Reads?.Select(read => names.AnyRow(read.Table.Name)) ?? [names.AnyTable]];

    /// <summary>Records the entities that any result of the statement can contain.</summary>
    public void AddReturned(EntryDependencies factory, string sql)
    {
        if (ReturnedTypes is null) ReturnedEntities.Of(factory).AddCommand(sql);
        else ReturnedEntities.Of(factory).AddTypes(ReturnedTypes);
    }

    /// <summary>Gives a factory the tags of one result of the statement, and the entities of known tables.</summary>
    /// <param name="factory">The factory. If it gets too many tags, the accesses with the most use their table.</param>
    /// <param name="names">The tags of the database.</param>
    /// <param name="execution">The values in the command and in its result.</param>
    /// <param name="hasOtherKey">Returns whether a writer can identify the rows of a table by another key.</param>
    public void AddTags(
        EntryDependencies factory, DatabaseTags names, ExecutionValues execution, Predicate<ITable> hasOtherKey)
    {
        factory.Add(new Dependency(Reads is null ? GetTableTags(names) : [names.WholeDatabase]));
        var accesses = (Reads ?? []).Select(read => (Read: read, Tags: read.FindTags(names, execution)));
        foreach ((TableAccess read, string[]? exact) in accesses.OrderBy(access => access.Tags?.Length))
        {
            if (exact is null) ReturnedEntities.Of(factory).AddTypes(read.ReturnedTypes);
            else if (read.ReturnedTypes.Any()) ReturnedEntities.Of(factory).AddRows(exact);

            string table = read.Table.Name;
            if (factory.HasTag(names.AnyRow(table))) continue;

            bool fits = factory.TagCount + exact?.Length <= DatabaseTags.MaxEntryTags;
            if (fits && !hasOtherKey(read.Table)) factory.Add(new Dependency(exact!));
            else factory.ReplaceTags(names.IsRowOrValueOf(table), names.AnyRow(table));
        }
    }

    /// <summary>Returns the changes of a command that is known to write.</summary>
    /// <param name="command">The command, with its parameter values.</param>
    /// <param name="declared">The tables that raw SQL changes, or null if they are unknown.</param>
    public ChangeSet GetChanges(DbCommand command, ITable[]? declared)
    {
        var changes = new ChangeSet(command.Connection!.Database);
        if (Target is null)
        {
            if (declared is null) changes.AddUnknownTables(ChangeNotices.RawCommand);
            else changes.AddDeclared(declared);
        }
        else if (Target.FindKeys(new ExecutionValues(Target.Sources, command)) is { } keys)
        {
            changes.AddStatement(Target.Table, keys, deletes: Cascades);
        }
        else
        {
            changes.AddStatement(Target.Table, ChangeNotices.UnknownKey, Cascades);
        }

        return changes;
    }
}
