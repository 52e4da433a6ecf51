using System.Linq.Expressions;
using Microsoft.EntityFrameworkCore.Query;

namespace Pinyon.EntityFrameworkCore.Filters;

/// <summary>Finds a value other than a Boolean that a query filter reads from its context.</summary>
/// <remarks>
/// EF Core replaces each such value with a parameter, whose name has a prefix. A Boolean is usually a switch, such as
/// that of soft deletion. The parameter's type decides, because neither null nor any other value proves that the loader
/// has set it: null can mean all tenants, and a pooled context keeps its last user's tenant.
/// </remarks>
internal sealed class FilterValueFinder : ExpressionVisitor
{
    /// <summary>The name of the first such parameter in the visited expressions, or null.</summary>
    public string? Parameter { get; private set; }

    protected override Expression VisitExtension(Expression node)
    {
        if (node is not QueryParameterExpression { Name: var name }) return base.VisitExtension(node);

        bool isBoolean = node.Type == typeof(bool) || node.Type == typeof(bool?);
        if (!isBoolean && name.StartsWith("ef_filter__", StringComparison.Ordinal)) Parameter ??= name;
        return node;
    }
}
