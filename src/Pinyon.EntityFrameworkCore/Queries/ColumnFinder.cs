using System.Linq.Expressions;
using Microsoft.EntityFrameworkCore.Query.SqlExpressions;

namespace Pinyon.EntityFrameworkCore.Queries;

/// <summary>Searches a part of a SQL tree, including its subqueries.</summary>
internal sealed class ColumnFinder : ExpressionVisitor
{
    private readonly HashSet<(string Alias, string Name)> _columns = [];
    private bool _hasWindow;

    /// <summary>Returns the columns to which an expression refers, with the aliases of their sources.</summary>
    public static HashSet<(string Alias, string Name)> Find(Expression? expression) => Search(expression)._columns;

    /// <summary>Returns whether an expression has a window function, whose value depends on other rows.</summary>
    public static bool HasWindow(Expression expression) => Search(expression)._hasWindow;

    protected override Expression VisitExtension(Expression node)
    {
        if (node is ColumnExpression column) _columns.Add((column.TableAlias, column.Name));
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
