using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Pinyon.EntityFrameworkCore.Tags;

/// <summary>Stores the tables that the application has declared for its raw commands and triggers.</summary>
internal static class ChangeDeclarations
{
    /// <summary>The annotation of a trigger that has the result of <see cref="FormatAnnotation"/>.</summary>
    public const string AnnotationName = "Pinyon:ChangesOnly";

    private const char Separator = ';';

    private static readonly ConditionalWeakTable<DbContext, ITable[]?> Commands = [];

    /// <summary>Returns entity types as a text, which a migration's snapshot of the model can contain.</summary>
    public static string FormatAnnotation(Type[] entityTypes) =>
        string.Join(Separator, entityTypes.Select(type => type.FullName));

    /// <summary>Returns the tables that a trigger changes, or null if they are unknown.</summary>
    public static ITable[]? Find(ITrigger trigger) => trigger[AnnotationName] is string names
        ? FindTables(trigger.EntityType.Model, names.Split(Separator, StringSplitOptions.RemoveEmptyEntries))
        : null;

    /// <summary>Returns the tables that a context's raw commands change, or null if they are unknown.</summary>
    public static ITable[]? Find(DbContext context) => Commands.TryGetValue(context, out var tables) ? tables : null;

    /// <summary>Declares the tables of a context's raw commands, until the returned scope is disposed.</summary>
    /// <exception cref="ArgumentException">A type has no table in the context's model.</exception>
    public static IDisposable Declare(DbContext context, Type[] entityTypes)
    {
        var scope = new Scope(context, Find(context));
        if (!context.Database.IsRelational()) return scope;

        ITable[] tables = FindTables(context.Model, [.. entityTypes.Select(type => type.FullName)])
            ?? throw new ArgumentException(
                $"Each type must be an entity type of {context.GetType().Name} that has a table.", nameof(entityTypes));
        Commands.AddOrUpdate(context, tables);
        return scope;
    }

    // Returns null if any type has no table.
    private static ITable[]? FindTables(IModel model, string?[] typeNames)
    {
        ITable[][] tables = Array.ConvertAll(typeNames, name => model.GetEntityTypes()
            .Where(type => type.ClrType.FullName == name)
            .SelectMany(type => type.GetDerivedTypesInclusive())
            .SelectMany(type => type.GetTableMappings(), (_, mapping) => mapping.Table)
            .ToArray());
        return tables.Any(each => each.Length == 0) ? null : [.. tables.SelectMany(each => each)];
    }

    private sealed class Scope(DbContext context, ITable[]? previous) : IDisposable
    {
        public void Dispose() => Commands.AddOrUpdate(context, previous);
    }
}
