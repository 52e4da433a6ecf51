using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Internal;

#pragma warning disable EF1001 // No public API reports that a context has been constructed.

namespace Pinyon.EntityFrameworkCore.Contexts;

/// <summary>Decorates the service that every context's constructor calls, to begin its lease.</summary>
internal sealed class ConstructionObserver(IDbSetInitializer inner) : IDbSetInitializer
{
    public void InitializeSets(DbContext context)
    {
        ContextLease.OnCreated(context);
        inner.InitializeSets(context);
    }
}
