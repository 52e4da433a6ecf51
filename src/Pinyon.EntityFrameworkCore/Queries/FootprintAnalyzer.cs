using System.Data.Common;
using System.Diagnostics.CodeAnalysis;
using System.Linq.Expressions;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Query.SqlExpressions;
using Microsoft.EntityFrameworkCore.Storage;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Queries;

/// <summary>Finds the tables and rows of a statement in the expression tree from which its SQL is generated.</summary>
/// <remarks>
/// In that tree, EF Core has already turned navigations, includes, query filters, owned types and inheritance into
/// plain tables, so none of them needs a rule here.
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

    private readonly List<TableAccess> _reads = [];

    /// <summary>The names of the seemingly built-in functions in the statement, and its literal fragments.</summary>
    private readonly HashSet<string> _terms = new(StringComparer.OrdinalIgnoreCase);
    private SqlExpression? _predicate;
    private bool _readsUnknownTables;

    public CommandFootprint Analyze(Expression statement) => statement switch
    {
        SelectExpression select => AnalyzeSelect(select),
        UpdateExpression update => AnalyzeUpdate(update),
        DeleteExpression delete => AnalyzeWrite(delete.Table, delete.SelectExpression.Predicate, cascades: true),
        _ => AnalyzeNpgsqlDelete(statement),
    };

    protected override Expression VisitExtension(Expression node)
    {
        SqlExpression? outerPredicate = _predicate;
        switch (node)
        {
            case SelectExpression select:
                _predicate = select.Predicate;
                break;
            case TableExpression table when FindAccess(table, _predicate) is { } access:
                _reads.Add(access);
                break;
            case SqlFunctionExpression { IsBuiltIn: true } function:
                _terms.Add(function.Name);
                break;
            case TableValuedFunctionExpression { IsBuiltIn: true } function:
                _terms.Add(function.Name);
                break;
            case SqlFragmentExpression fragment:
                _terms.Add(fragment.Sql);
                break;
            case JoinExpressionBase or SetOperationBase or ValuesExpression:
                break;
            case TableExpressionBase or SqlFunctionExpression: // Raw SQL, a view or a user-defined function.
                _readsUnknownTables = true;
                break;
        }

        base.VisitExtension(node);
        _predicate = outerPredicate;
        return node;
    }

    private static IEnumerable<(SqlExpression Left, SqlExpression Right)> GetEqualities(SqlExpression? predicate) =>
        predicate switch
        {
            SqlBinaryExpression { OperatorType: ExpressionType.AndAlso } both =>
                GetEqualities(both.Left).Concat(GetEqualities(both.Right)),
            SqlBinaryExpression { OperatorType: ExpressionType.Equal } equal =>
                [(equal.Left, equal.Right), (equal.Right, equal.Left)],
            _ => [],
        };

    private CommandFootprint AnalyzeSelect(SelectExpression select)
    {
        Visit(select);
        if (_readsUnknownTables || _reads.Count == 0) return CommandFootprint.Unknown;

        IModel model = _reads[0].Table.Model.Model;
        return model.GetDbFunctions().Any(MayBeCalled) ? CommandFootprint.Unknown : new CommandFootprint(_reads);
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

    private CommandFootprint AnalyzeWrite(TableExpression table, SqlExpression? predicate, bool cascades) =>
        CommandFootprint.Unknown with { Target = FindAccess(table, predicate), Cascades = cascades };

    // Returns null for a view, and for a table without a key, because models often map views that way.
    private TableAccess? FindAccess(TableExpression source, SqlExpression? predicate)
    {
        if (source.Table is not ITable { PrimaryKey: not null } table) return null;

        var access = new TableAccess(table, FixedColumns: []);
        foreach ((SqlExpression left, SqlExpression right) in GetEqualities(predicate))
        {
            if (left is not ColumnExpression column || column.TableAlias != source.Alias) continue;
            if (CreateValueGetter(right) is { } getValue) access.FixedColumns[column.Name] = getValue;
        }

        return access;
    }

    private Func<DbCommand, object?>? CreateValueGetter(SqlExpression operand)
    {
        switch (operand)
        {
            case SqlConstantExpression constant:
                object? value = RowKey.ToProviderValue(constant.Value, constant.TypeMapping);
                return _ => value;
            case SqlParameterExpression parameter:
                string name = sql.GenerateParameterName(parameter.Name);
                return command => command.Parameters.Cast<DbParameter>()
                    .FirstOrDefault(each => each.ParameterName == name)?.Value;
            default:
                return null;
        }
    }
}
