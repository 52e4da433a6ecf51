using System.Diagnostics.CodeAnalysis;
using System.Linq.Expressions;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Query.SqlExpressions;
using Microsoft.EntityFrameworkCore.Storage;

namespace Pinyon.EntityFrameworkCore.Queries;

/// <summary>Finds the tables and rows of a statement in the expression tree from which its SQL is generated.</summary>
/// <remarks>
/// In that tree, EF Core has already turned navigations, includes, query filters, owned types and inheritance into
/// plain tables, so none of them needs a rule here. A statement that has any node outside <see cref="IsKnown"/>
/// depends on all rows of its tables.
/// </remarks>
/// <param name="sql">Gives parameters the names that they have in a command.</param>
internal sealed class FootprintAnalyzer(ISqlGenerationHelper sql) : ExpressionVisitor
{
    /// <summary>Common SQL functions that read no table, and the argument of <c>COUNT(*)</c>.</summary>
    private static readonly string[] CommonTerms =
    [
        "avg", "count", "count_big", "max", "min", "sum", "ef_avg", "ef_max", "ef_min", "ef_sum", "*",
        "abs", "coalesce", "length", "lower", "now", "nullif", "round", "upper",
    ];

    /// <summary>The joins for which <see cref="SelectAnalysis"/> has rules.</summary>
    private static readonly Type[] KnownJoins =
    [
        typeof(InnerJoinExpression), typeof(LeftJoinExpression), typeof(RightJoinExpression),
        typeof(CrossJoinExpression), typeof(CrossApplyExpression), typeof(OuterApplyExpression),
    ];

    /// <summary>The namespaces whose only expression that depends on other rows is <c>ROW_NUMBER</c>.</summary>
    private static readonly string[] KnownNamespaces =
        ["Microsoft.EntityFrameworkCore.", "Npgsql.EntityFrameworkCore.PostgreSQL."];

    private readonly List<TableAccess> _reads = [];

    /// <summary>The names of the seemingly built-in functions in the statement, and its literal fragments.</summary>
    private readonly HashSet<string> _terms = new(StringComparer.OrdinalIgnoreCase);
    private ILookup<string, Type>? _returnedTypes;
    private bool _readsUnknownTables;
    private bool _hasUnknownNode;

    /// <summary>The scope of the subqueries in the expression that is being visited.</summary>
    private SelectScope _scope = SelectScope.Statement;

    public CommandFootprint Analyze(Expression statement) => statement switch
    {
        SelectExpression select => AnalyzeSelect(select),
        UpdateExpression update => AnalyzeUpdate(update),
        DeleteExpression delete => AnalyzeWrite(delete.Table, delete.SelectExpression.Predicate, cascades: true),
        _ => AnalyzeNpgsqlDelete(statement),
    };

    protected override Expression VisitExtension(Expression node)
    {
        _hasUnknownNode |= !IsKnown(node);
        switch (node)
        {
            case TableExpression source when FindTable(source) is { } table: // In a source that is not known.
                AddRead(AccessAllRows(table), source);
                break;
            case SelectExpression select:
                VisitSelect(select, _scope);
                return node;
            case SqlFunctionExpression { IsBuiltIn: true } function:
                _terms.Add(function.Name);
                break;
            case TableValuedFunctionExpression { IsBuiltIn: true } function:
                _terms.Add(function.Name);
                break;
            case SqlFragmentExpression fragment:
                _terms.Add(fragment.Sql);
                break;
            case SetOperationBase or ValuesExpression or JoinExpressionBase:
                break;
            case TableExpressionBase or SqlFunctionExpression: // A view, raw SQL or a user-defined function.
                _readsUnknownTables = true;
                break;
        }

        return base.VisitExtension(node);
    }

    // An annotation can change the rows of a table, as the one of SQL Server's TemporalAll adds their history.
    private static bool IsKnown(Expression node) => node switch
    {
        TableExpressionBase source when source.GetAnnotations().Any() => false,
        JoinExpressionBase => KnownJoins.Contains(node.GetType()),
        _ => KnownNamespaces.Any(known => node.GetType().FullName!.StartsWith(known, StringComparison.Ordinal)),
    };

    private static TableAccess AccessAllRows(ITable table) => new(table, fixedColumns: [], returnedKey: null);

    // Returns null for a view, and for a table without a key, because models often map views that way.
    private static ITable? FindTable(TableExpressionBase source) =>
        source is TableExpression { Table: ITable { PrimaryKey: not null } table } ? table : null;

    private void AddRead(TableAccess read, TableExpressionBase source)
    {
        read.ReturnedTypes = _returnedTypes![source.Alias!];
        _reads.Add(read);
    }

    private void VisitSelect(SelectExpression select, SelectScope scope)
    {
        SelectScope previous = _scope;
        var hidden = SelectScope.Hidden(scope.FindParent);
        var analysis = new SelectAnalysis(select, scope, sql);
        foreach (TableExpressionBase source in select.Tables)
        {
            TableExpressionBase joined = SelectAnalysis.Unwrap(source);
            if (!IsKnown(source) || !IsKnown(joined))
            {
                Visit(source, hidden);
                continue;
            }

            if (FindTable(joined) is { } table) AddRead(analysis.GetAccess(source, table), joined);
            else Visit(joined, joined is SelectExpression ? analysis.GetScope(source) : hidden);
            Visit((source as PredicateJoinExpressionBase)?.JoinPredicate, hidden);
        }

        foreach ((int index, ProjectionExpression projection) in select.Projection.Index())
        {
            Visit(projection.Expression, analysis.GetScope(index, projection));
        }

        Expression?[] clauses =
            [select.Predicate, .. select.GroupBy, select.Having, .. select.Orderings, select.Limit, select.Offset];
        foreach (Expression? clause in clauses) Visit(clause, hidden);
        _scope = previous;
    }

    private void Visit(Expression? node, SelectScope scope)
    {
        _scope = scope;
        Visit(node);
    }

    private CommandFootprint AnalyzeSelect(SelectExpression select)
    {
        _returnedTypes = ReturnedTypeFinder.Find(select);
        var unknown = CommandFootprint.Unknown with { ReturnedTypes = [.. _returnedTypes.SelectMany(types => types)] };
        Visit(select);
        if (_readsUnknownTables || _reads.Count == 0) return unknown;

        IModel model = _reads[0].Table.Model.Model;
        if (model.GetDbFunctions().Any(MayBeCalled)) return unknown;

        List<TableAccess> reads = _hasUnknownNode ? _reads.ConvertAll(Widen) : _reads;
        return unknown with { Reads = reads, IsOrdered = select.Orderings.Count > 0 };

        static TableAccess Widen(TableAccess read) =>
            new(read.Table, fixedColumns: [], returnedKey: null) { ReturnedTypes = read.ReturnedTypes };
    }

    // A custom translation can turn a function of the model into any SQL, which then looks built-in.
    private bool MayBeCalled(IDbFunction function) =>
        _terms.Contains(function.Name) || (function.Translation is not null && !_terms.IsSubsetOf(CommonTerms));

    private CommandFootprint AnalyzeUpdate(UpdateExpression update)
    {
        IEnumerable<IUniqueConstraint> keys = (update.Table.Table as ITable)?.UniqueConstraints ?? [];
        bool changesKey = keys.SelectMany(key => key.Columns)
            .Any(column => update.ColumnValueSetters.Any(setter => setter.Column.Name == column.Name));
        return AnalyzeWrite(update.Table, changesKey ? null : update.SelectExpression.Predicate, cascades: changesKey);
    }

    // Npgsql replaces DeleteExpression with its own type, which this package cannot reference.
    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "A missing property only invalidates more.")]
    private CommandFootprint AnalyzeNpgsqlDelete(Expression statement)
    {
        Type type = statement.GetType();
        if (type.Name != "PgDeleteExpression") return CommandFootprint.Unknown;

        var predicate = type.GetProperty("Predicate")?.GetValue(statement) as SqlExpression;
        return type.GetProperty("Table")?.GetValue(statement) is TableExpression table
            ? AnalyzeWrite(table, predicate, cascades: true)
            : CommandFootprint.Unknown;
    }

    private CommandFootprint AnalyzeWrite(TableExpression source, SqlExpression? predicate, bool cascades)
    {
        if (FindTable(source) is not { } table) return CommandFootprint.Unknown;

        var target = new TableAccess(table, SelectAnalysis.FindFixedColumns(source.Alias, predicate, sql), null);
        return CommandFootprint.Unknown with { Target = target, Cascades = cascades };
    }
}
