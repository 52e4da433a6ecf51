using Microsoft.EntityFrameworkCore.ChangeTracking.Internal;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;

#pragma warning disable EF1001 // No public API reports that Find has returned a tracked entity without a query.

namespace Pinyon.EntityFrameworkCore.Queries;

/// <summary>
/// Extends a context's change tracker to detect a factory that looks up entities there while it tracks some from
/// before the factory. EF Core returns such entities as they are, although they may be old or have unsaved changes.
/// </summary>
internal sealed class TrackedEntityDetector(StateManagerDependencies dependencies) : StateManager(dependencies)
{
    /// <summary>The EF Core service that this class replaces.</summary>
    public static Type ServiceType => typeof(IStateManager);

    public static void AddTo(IServiceCollection services) =>
        services.Replace(ServiceDescriptor.Scoped<IStateManager, TrackedEntityDetector>());

    // Called for each entity that a tracking query returns. Other queries do not involve the change tracker.
    public override InternalEntityEntry? TryGetEntry(
        IKey key, object?[] keyValues, bool throwOnNullKey, out bool hasNullKey)
    {
        OnRead();
        return base.TryGetEntry(key, keyValues, throwOnNullKey, out hasNullKey);
    }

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

    private void OnRead()
    {
        if (FactoryScope.Dependencies is not { } reader || !reader.IsFirstUse(this) || Count == 0) return;

        string example = Entries.First().EntityType.ShortName();
        reader.Add(Dependency.Unshareable(
            "tracked_entities",
            $"The factory used Find, Local or a tracking query on a {Context.GetType().Name} that already tracked "
            + $"entities, such as {example}, which may be old or have unsaved changes. Use AsNoTracking in the "
            + "factory, or give it its own context from IDbContextFactory."));
    }
}
