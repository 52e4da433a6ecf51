using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking.Internal;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;

#pragma warning disable EF1001 // No public API reports that Find has returned a tracked entity without a query.

namespace Pinyon.EntityFrameworkCore.Queries;

/// <summary>
/// Extends a context's change tracker to detect a factory that reads through the context while it tracks entities from
/// before the factory. EF Core returns such entities as they are, although they may be old or have unsaved changes.
/// </summary>
internal sealed class TrackedEntityDetector(StateManagerDependencies dependencies) : StateManager(dependencies)
{
    /// <summary>The factories that have read through the context since it was created or taken from its pool.</summary>
    private ConditionalWeakTable<EntryDependencies, object?>? _readers;

    /// <summary>The EF Core service that this class replaces.</summary>
    public static Type ServiceType => typeof(IStateManager);

    public static void AddTo(IServiceCollection services) =>
        services.Replace(ServiceDescriptor.Scoped<IStateManager, TrackedEntityDetector>());

    /// <summary>Checks a context that is about to run a query.</summary>
    public static void OnQuery(DbContext context) =>
        ((TrackedEntityDetector)context.GetService<IStateManager>()).OnRead();

    // Called by DbSet.Find.
    public override InternalEntityEntry? TryGetEntry(IKey key, IReadOnlyList<object?> keyValues)
    {
        OnRead();
        return base.TryGetEntry(key, keyValues);
    }

    // Called by DbSet.Local.FindEntry.
    public override InternalEntityEntry? TryGetEntryTyped<TKey>(IKey key, TKey keyValue)
    {
        OnRead();
        return base.TryGetEntryTyped(key, keyValue);
    }

    // Called by an enumeration of DbSet.Local.
    public override IEnumerable<TEntity> GetNonDeletedEntities<TEntity>()
    {
        OnRead();
        return base.GetNonDeletedEntities<TEntity>();
    }

    public override void ResetState()
    {
        _readers = null;
        base.ResetState();
    }

    private void OnRead()
    {
        if (FactoryScope.Dependencies is not { } reader) return;

        _readers ??= [];
        bool isFirstRead = _readers.TryAdd(reader, null);
        if (!isFirstRead || Count == 0) return;

        string example = Entries.First().EntityType.ShortName();
        reader.Add(Dependency.Unshareable(
            $"The factory read through a {Context.GetType().Name} that already tracked entities, such as {example}, "
            + "which may be old or have unsaved changes. Give the factory its own context from IDbContextFactory, or "
            + "use AsNoTracking in the earlier queries."));
    }
}
