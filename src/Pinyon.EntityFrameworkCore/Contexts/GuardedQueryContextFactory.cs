using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Query;

namespace Pinyon.EntityFrameworkCore.Contexts;

/// <summary>
/// Refuses a factory's query on a context that is no longer lent to it, before the query can disturb the context's
/// next user. <see cref="ObservedCommand"/> checks again, because a query can be enumerated later.
/// </summary>
internal sealed class GuardedQueryContextFactory(IQueryContextFactory inner, DbContext context) : IQueryContextFactory
{
    public QueryContext Create()
    {
        using (ContextLease.BeginAccess(context)) return inner.Create();
    }
}
