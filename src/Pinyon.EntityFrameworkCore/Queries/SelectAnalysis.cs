using System.Diagnostics.CodeAnalysis;
using System.Linq.Expressions;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Query.SqlExpressions;
using Microsoft.EntityFrameworkCore.Storage;
using Pinyon.EntityFrameworkCore.Tags;
using ColumnName = (string Alias, string Name);

namespace Pinyon.EntityFrameworkCore.Queries;

/// <summary>Finds out which rows of each source of one <c>SELECT</c> can affect the statement's result.</summary>
/// <remarks>
/// <para>
/// A source is a table or a subquery after <c>FROM</c> or <c>JOIN</c>. Three facts about it allow precise tags:
/// </para>
/// <para>
/// 1. Its <i>fixed columns</i> must equal given values. Rows with other values are irrelevant.
/// </para>
/// <para>
/// 2. Its key is <i>returned</i> if the result shows the key, and deleting a row that the result does not show changes
/// nothing. That is not so below an aggregate or an offset, or on the right of an outer join that a filter inspects.
/// </para>
/// <para>
/// 3. A join or a projected subquery is <i>attached</i> if it only adds data to the rows before it, its parents, and
/// neither filters nor ranks them. Then only the parents in the result matter, whose values fix its columns too.
/// </para>
/// </remarks>
internal sealed class SelectAnalysis
{
    private readonly SelectExpression _select;
    private readonly SelectScope _scope;
    private readonly ISqlGenerationHelper _sql;

    /// <summary>The columns that decide which rows this or an enclosing query returns.</summary>
    private readonly HashSet<ColumnName> _decisive = [];

    private readonly HashSet<TableExpressionBase> _attached = new(ReferenceEqualityComparer.Instance);
    private readonly Dictionary<ColumnName, ResultColumn> _returned = [];

    /// <summary>The columns that the conditions of enclosing queries fix.</summary>
    private readonly Dictionary<ColumnName, ValueSource> _inherited = [];

    /// <summary>Whether rows that the result does not show can displace others, as the skipped rows do.</summary>
    private readonly bool _hasHiddenRanks;

    public SelectAnalysis(SelectExpression select, SelectScope scope, ISqlGenerationHelper sql)
    {
        _select = select;
        _sql = sql;
        _scope = CombinesRows(select) ? SelectScope.Hidden(scope.FindParent) : scope;
        _hasHiddenRanks = select.Offset is not null || (select.Limit is not null && !_scope.ShowsAllRows);

        _decisive.UnionWith(ColumnFinder.Find(select.Predicate));
        if (IsCut) _decisive.UnionWith(select.Orderings.SelectMany(ordering => ColumnFinder.Find(ordering.Expression)));
        foreach ((int index, ProjectionExpression projection) in select.Projection.Index())
        {
            AddOutput(projection.Expression, _scope.GetOutput(index, projection));
        }

        // A join that filters makes its own condition decisive, which can only concern the sources before it.
        foreach (JoinExpressionBase join in select.Tables.OfType<JoinExpressionBase>().Reverse())
        {
            if (IsAttached(join)) _attached.Add(join);
            else _decisive.UnionWith(ColumnFinder.Find(join));
        }
    }

    private bool IsCut => _select.Limit is not null || _select.Offset is not null;

    /// <summary>Whether the query asks for any one of its rows, and does so once instead of for each parent.</summary>
    /// <remarks>
    /// An unordered <c>LIMIT 1</c> depends only on the row that it has found, because that row remains a correct
    /// result. That does not hold for a subquery that runs once for each parent, because some parents may have found no
    /// row.
    /// </remarks>
    private bool TakesAnyRow =>
        _select is { Limit: SqlConstantExpression { Value: 1 }, Orderings.Count: 0 }
        && !ColumnFinder.IsCorrelated(_select);

    /// <summary>Returns the table or the subquery of a source.</summary>
    public static TableExpressionBase Unwrap(TableExpressionBase source) =>
        source is JoinExpressionBase join ? join.Table : source;

    /// <summary>Returns the columns of a table that a condition fixes to constants or parameters.</summary>
    public static Dictionary<string, ValueSource> FindFixedColumns(
        string? alias, SqlExpression? condition, ISqlGenerationHelper sql) =>
        FindFixedColumns(alias, condition, sql, static (_, _) => null);

    /// <summary>Describes the use of a source that is a table.</summary>
    public TableAccess GetAccess(TableExpressionBase source, ITable table)
    {
        string alias = Unwrap(source).Alias!;
        ColumnName[] key = [.. RowKey.GetColumns(table).Select(column => (alias, column.Name))];
        bool isReturned = CanReturnKey(source) && RowKey.IdentifiesRow(table) && key.All(_returned.ContainsKey);
        ValueSource? returnedKey = isReturned ? ValueSource.FromResult([.. key.Select(name => _returned[name])]) : null;
        return new TableAccess(table, FindFixedColumns(source), returnedKey, TakesAnyRow);
    }

    /// <summary>Returns the scope of a source that is a subquery.</summary>
    public SelectScope GetScope(TableExpressionBase source)
    {
        string alias = Unwrap(source).Alias!;
        Dictionary<string, ValueSource> fixedColumns = FindFixedColumns(source);
        HashSet<ColumnName> joined = ColumnFinder.Find((source as PredicateJoinExpressionBase)?.JoinPredicate);
        return new SelectScope(
            (_, projection) => Describe((alias, projection.Alias)),
            ShowsAllRows: _scope.ShowsAllRows && !IsCut && KeepsAllRows(source),
            _attached.Contains(source) ? FindParent : _scope.FindParent);

        Output Describe(ColumnName name) => new(
            CanReturnKey(source) && _returned.TryGetValue(name, out ResultColumn column) ? column.Ordinal : null,
            IsDecisive: _decisive.Contains(name) || joined.Contains(name),
            fixedColumns.GetValueOrDefault(name.Name));
    }

    /// <summary>Returns the scope of the subqueries in one projected expression.</summary>
    public SelectScope GetScope(int index, ProjectionExpression projection) =>
        SelectScope.Hidden(_scope.GetOutput(index, projection).IsDecisive ? _scope.FindParent : FindParent);

    private static bool CombinesRows(SelectExpression select) =>
        select is not { IsDistinct: false, GroupBy.Count: 0, Having: null }
        || select.Tables.Any(source => source is RightJoinExpression)
        || select.Projection.Select(each => each.Expression).Concat(select.Orderings.Select(each => each.Expression))
            .Any(ColumnFinder.HasWindow);

    private static IEnumerable<SqlExpression> GetConjuncts(SqlExpression? condition) => condition switch
    {
        SqlBinaryExpression { OperatorType: ExpressionType.AndAlso } both =>
            GetConjuncts(both.Left).Concat(GetConjuncts(both.Right)),
        null => [],
        _ => [condition],
    };

    private static Dictionary<string, ValueSource> FindFixedColumns(
        string? alias,
        SqlExpression? condition,
        ISqlGenerationHelper sql,
        Func<ColumnExpression, ColumnExpression, ValueSource?> findParent)
    {
        Dictionary<string, ValueSource> columns = new(StringComparer.Ordinal);
        foreach (SqlExpression conjunct in GetConjuncts(condition))
        {
            if (conjunct is SqlBinaryExpression { OperatorType: ExpressionType.Equal } equal)
            {
                Add(equal.Left, column => Compare(column, equal.Right));
                Add(equal.Right, column => Compare(column, equal.Left));
            }
            else if (conjunct is InExpression { Values: { } values } list)
            {
                Add(list.Item, _ => ValueSource.FromOperands(values, sql));
            }
            else if (FindNpgsqlList(conjunct) is (SqlExpression item, SqlExpression array))
            {
                Add(item, _ => ValueSource.FromArray(array, sql));
            }
        }

        return columns;

        ValueSource? Compare(ColumnExpression column, SqlExpression other) => other is ColumnExpression parent
            ? (parent.TableAlias == alias ? null : findParent(column, parent))
            : ValueSource.FromOperands([other], sql);

        void Add(SqlExpression operand, Func<ColumnExpression, ValueSource?> findValues)
        {
            if (operand is not ColumnExpression column || column.TableAlias != alias) return;
            if (findValues(column) is { } source) columns.TryAdd(column.Name, source);
        }
    }

    // Npgsql translates Contains to "= ANY (array)", with a type that this package cannot reference.
    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "A missing property only invalidates more.")]
    private static (object? Item, object? Array) FindNpgsqlList(SqlExpression condition)
    {
        Type type = condition.GetType();
        return type.Name is "PgAnyExpression" && $"{type.GetProperty("OperatorType")?.GetValue(condition)}" is "Equal"
            ? (type.GetProperty("Item")?.GetValue(condition), type.GetProperty("Array")?.GetValue(condition))
            : default;
    }

    // Returns the table's column behind a column of a query, unless the value can be null.
    private static IColumn? FindRequiredColumn(SelectExpression select, SqlExpression? operand)
    {
        if (operand is not ColumnExpression name || select.Tables.Any(each => each is RightJoinExpression)) return null;

        TableExpressionBase? source = select.Tables.FirstOrDefault(each => Unwrap(each).Alias == name.TableAlias);
        if (source is null or LeftJoinExpression or OuterApplyExpression) return null;

        return Unwrap(source) switch
        {
            TableExpression { Table: ITable table } when table.FindColumn(name.Name) is { IsNullable: false } column =>
                column,
            SelectExpression subquery => FindRequiredColumn(
                subquery, subquery.Projection.FirstOrDefault(each => each.Alias == name.Name)?.Expression),
            _ => null,
        };
    }

    private void AddOutput(SqlExpression expression, Output output)
    {
        if (output.IsDecisive) _decisive.UnionWith(ColumnFinder.Find(expression));
        if (expression is not ColumnExpression { TypeMapping: { } mapping } column) return;
        if (!_select.Tables.Any(source => Unwrap(source).Alias == column.TableAlias)) return;

        // An enclosing condition applies after a limit, so it does not select the rows that compete for that limit.
        ColumnName name = (column.TableAlias, column.Name);
        if (output.Values is not null && !IsCut) _inherited.TryAdd(name, output.Values);
        if (output.Ordinal is not { } ordinal || !TagValue.Qualifies(mapping)) return;
        _returned.TryAdd(name, new ResultColumn(ordinal, IsGuid: TagValue.GetProviderType(mapping) == typeof(Guid)));
    }

    private bool IsAttached(JoinExpressionBase join)
    {
        if (_decisive.Any(column => column.Alias == join.Table.Alias)) return false;

        // An outer join can repeat a parent, which would shift hidden ranks.
        return join is LeftJoinExpression or OuterApplyExpression ? !_hasHiddenRanks : FollowsRequiredKey(join);
    }

    // An inner join along a required foreign key finds exactly one row for every parent.
    private bool FollowsRequiredKey(JoinExpressionBase join)
    {
        if (join is not InnerJoinExpression { Table: TableExpression principal } inner) return false;
        if (inner.JoinPredicate is not SqlBinaryExpression { OperatorType: ExpressionType.Equal } equal) return false;
        return References(equal.Left, equal.Right) || References(equal.Right, equal.Left);

        bool References(SqlExpression from, SqlExpression to) =>
            to is ColumnExpression target
            && target.TableAlias == principal.Alias
            && (from as ColumnExpression)?.TableAlias != principal.Alias
            && FindRequiredColumn(_select, from) is { } column
            && column.Table.ForeignKeyConstraints.Any(key => key.PrincipalTable == principal.Table
                && !UnenforcedForeignKeys.Contains(key)
                && key.Columns.SequenceEqual([column])
                && key.PrincipalColumns[0].Name == target.Name);
    }

    // The condition of a join drops the rows that match no parent. Only OUTER APPLY has no such condition.
    private bool KeepsAllRows(TableExpressionBase source) => _attached.Contains(source)
        ? source is OuterApplyExpression
        : _select.Predicate is null && _attached.Count == _select.Tables.Count - 1;

    private bool CanReturnKey(TableExpressionBase source) =>
        !_hasHiddenRanks && (source is not (LeftJoinExpression or OuterApplyExpression) || _attached.Contains(source));

    private Dictionary<string, ValueSource> FindFixedColumns(TableExpressionBase source)
    {
        string? alias = Unwrap(source).Alias;
        SqlExpression? joinCondition =
            source is PredicateJoinExpressionBase join and not RightJoinExpression ? join.JoinPredicate : null;
        Dictionary<string, ValueSource> columns = FindFixedColumns(alias, joinCondition, _sql, FindJoinedParent);
        var filtered = FindFixedColumns(alias, _select.Predicate, _sql, (_, parent) => _scope.FindParent(parent));
        foreach ((string name, ValueSource values) in filtered) columns.TryAdd(name, values);
        foreach ((ColumnName name, ValueSource values) in _inherited.Where(each => each.Key.Alias == alias))
        {
            columns.TryAdd(name.Name, values);
        }

        return columns;

        // Both sides of an inner join have the same value, so the result may show either.
        ValueSource? FindJoinedParent(ColumnExpression own, ColumnExpression parent) => _attached.Contains(source)
            ? FindParent(parent) ?? (source is InnerJoinExpression ? FindParent(own) : null)
            : _scope.FindParent(parent);
    }

    private ValueSource? FindParent(ColumnExpression column) =>
        _returned.TryGetValue((column.TableAlias, column.Name), out ResultColumn returned)
            ? ValueSource.FromResult(returned)
            : _scope.FindParent(column);
}

/// <summary>What the enclosing queries do with the rows of a <c>SELECT</c>.</summary>
/// <param name="GetOutput">Describes one projected expression, given with its index.</param>
/// <param name="ShowsAllRows">Whether every row reaches the result if its parent does.</param>
/// <param name="FindParent">
/// Returns the result's column for a column of a parent to which the query is attached, or null.
/// </param>
internal sealed record SelectScope(
    Func<int, ProjectionExpression, Output> GetOutput,
    bool ShowsAllRows,
    Func<ColumnExpression, ValueSource?> FindParent)
{
    /// <summary>The scope of a whole statement.</summary>
    public static SelectScope Statement { get; } =
        new(static (index, _) => new Output(index, IsDecisive: false, Values: null), ShowsAllRows: true, _ => null);

    /// <summary>Returns the scope of a query whose single rows the result does not show.</summary>
    public static SelectScope Hidden(Func<ColumnExpression, ValueSource?> findParent) =>
        new(static (_, _) => new(Ordinal: null, IsDecisive: true, Values: null), ShowsAllRows: false, findParent);
}

/// <summary>Describes one projected expression of a <c>SELECT</c>.</summary>
/// <param name="Ordinal">The column of the statement's result that shows the value unchanged, or null.</param>
/// <param name="IsDecisive">Whether an enclosing query filters or ranks by the value.</param>
/// <param name="Values">The values to which an enclosing query fixes the expression, or null.</param>
internal readonly record struct Output(int? Ordinal, bool IsDecisive, ValueSource? Values);
