using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Query.SqlExpressions;
using Pinyon.EntityFrameworkCore.Entities;
using SourceColumn = (string Alias, Microsoft.EntityFrameworkCore.Metadata.ITableBase Table, string Name);

namespace Pinyon.EntityFrameworkCore.Queries;

/// <summary>Finds the entity types whose primary key the result of a statement contains.</summary>
internal static class ReturnedTypeFinder
{
    /// <summary>Returns the classes of their roots, by the alias of their table, view, function or raw SQL.</summary>
    public static ILookup<string, Type> Find(SelectExpression statement) => statement.Projection
        .SelectMany(projection => Trace(statement, projection.Expression))
        .GroupBy(column => (column.Alias, column.Table), column => column.Name)
        .SelectMany(source => FindTypes(source.Key.Table, source), (source, type) => (source.Key.Alias, Type: type))
        .ToLookup(each => each.Alias, each => each.Type, StringComparer.Ordinal);

    private static IEnumerable<Type> FindTypes(ITableBase table, IEnumerable<string> columns) => table
        .EntityTypeMappings.Where(mapping => ReturnedEntities.GetKeyColumns(mapping).All(columns.Contains))
        .Select(mapping => mapping.TypeBase).OfType<IEntityType>().Select(type => type.GetRootType().ClrType);

    // Returns the columns that an expression shows unchanged.
    private static IEnumerable<SourceColumn> Trace(SelectExpression select, SqlExpression expression) =>
        expression is ColumnExpression column
            ? select.Tables.Select(SelectAnalysis.Unwrap).Where(source => source.Alias == column.TableAlias)
                .SelectMany(source => Trace(source, column.Name))
            : [];

    private static IEnumerable<SourceColumn> Trace(TableExpressionBase source, string name) => source switch
    {
        SelectExpression select =>
            select.Projection.Where(each => each.Alias == name).SelectMany(each => Trace(select, each.Expression)),
        SetOperationBase operation => Trace(operation.Source1, name).Concat(Trace(operation.Source2, name)),
        ITableBasedExpression { Table: { } table } => [(source.Alias!, table, name)],
        _ => [],
    };
}
