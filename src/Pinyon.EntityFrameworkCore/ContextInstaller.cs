using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.EntityFrameworkCore.Commits;
using Pinyon.EntityFrameworkCore.Counters;
using Pinyon.EntityFrameworkCore.Entities;

namespace Pinyon.EntityFrameworkCore;

/// <summary>Adds the observers to the options of the context types that the application has registered.</summary>
/// <remarks>
/// This class is registered as an open generic type. To replace the database provider, a test removes the
/// configurations of its own context type, and often expects to find only one.
/// </remarks>
internal sealed class ContextInstaller<TContext>(IEnumerable<ObservedContext> observed)
    : IDbContextOptionsConfiguration<TContext>
    where TContext : DbContext
{
    public void Configure(IServiceProvider serviceProvider, DbContextOptionsBuilder optionsBuilder)
    {
        if (!observed.Contains(new ObservedContext(typeof(TContext)))) return;

        var transactions = serviceProvider.GetRequiredService<TransactionTracker>();
        var entities = serviceProvider.GetRequiredService<EntityInspector>();
        var accountant = serviceProvider.GetRequiredService<TableAccountant>();
        optionsBuilder.AddInterceptors(transactions, ConflictObserver.Instance);
        ((IDbContextOptionsBuilderInfrastructure)optionsBuilder)
            .AddOrUpdateExtension(new DependencyOptionsExtension(transactions, entities, accountant));
    }
}

/// <summary>A context type that was passed to <c>AddEntityFrameworkCore</c>.</summary>
internal sealed record ObservedContext(Type Type);
