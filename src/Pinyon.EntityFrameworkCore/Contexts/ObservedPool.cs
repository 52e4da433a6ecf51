using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Internal;

#pragma warning disable EF1001 // No public API reports that a pooled context has been leased.

namespace Pinyon.EntityFrameworkCore.Contexts;

/// <summary>EF Core's pool of contexts, extended to report each <see cref="ContextLease"/>.</summary>
internal sealed class ObservedPool<TContext>(DbContextOptions<TContext> options, IServiceProvider services)
    : DbContextPool<TContext>(options, services)
    where TContext : DbContext
{
    public override IDbContextPoolable Rent()
    {
        IDbContextPoolable context = base.Rent();
        ContextLease.OnRented((DbContext)context);
        return context;
    }

    public override void Return(IDbContextPoolable context)
    {
        ContextLease.ReleaseAsync((DbContext)context).GetAwaiter().GetResult();
        base.Return(context);
    }

    public override async ValueTask ReturnAsync(
        IDbContextPoolable context, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        await ContextLease.ReleaseAsync((DbContext)context);
        await base.ReturnAsync(context, cancellationToken);
    }
}
