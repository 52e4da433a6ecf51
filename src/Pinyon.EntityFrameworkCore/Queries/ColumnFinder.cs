using System.Linq.Expressions;
using Microsoft.EntityFrameworkCore.Query.SqlExpressions;

namespace Pinyon.EntityFrameworkCore.Queries;

/// <summary>Searches a part of a SQL tree, including its subqueries.</summary>
internal sealed class ColumnFinder : ExpressionVisitor
{
    private readonly HashSet<(string Alias, string Name)> _columns = [];
    private readonly HashSet<string?> _sources = new(StringComparer.Ordinal);
    private bool _hasWindow;

    /// <summary>Returns the columns to which an expression refers, with the aliases of their sources.</summary>
    public static HashSet<(string Alias, string Name)> Find(Expression? expression) => Search(expression)._columns;

    /// <summary>Returns whether an expression has a window function, whose value depends on other rows.</summary>
    public static bool HasWindow(Expression expression) => Search(expression)._hasWindow;

    /// <summary>Returns whether a query refers to a column of an enclosing query.</summary>
    public static bool IsCorrelated(SelectExpression select)
    {
        ColumnFinder finder = Search(select);
        return !finder._sources.IsSupersetOf(finder._columns.Select(column => column.Alias));
    }

    protected override Expression VisitExtension(Expression node)
    {
        if (node is ColumnExpression column) _columns.Add((column.TableAlias, column.Name));
        if (node is TableExpressionBase source) _sources.Add(source.Alias);
        _hasWindow |= node is RowNumberExpression;
        return base.VisitExtension(node);
    }

    private static ColumnFinder Search(Expression? expression)
    {
        var finder = new ColumnFinder();
        finder.Visit(expression);
        return finder;
    }
}
