using Microsoft.EntityFrameworkCore.ChangeTracking.Internal;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.EntityFrameworkCore.Contexts;

#pragma warning disable EF1001 // No public API reports that Find has returned a tracked entity without a query.

namespace Pinyon.EntityFrameworkCore.Queries;

/// <summary>
/// Extends a context's change tracker to detect a factory that looks up entities there while it tracks some from
/// before the factory. EF Core returns such entities as they are, although they may be old or have unsaved changes.
/// It also keeps a factory from the change tracker of a context that is no longer lent to it.
/// </summary>
/// <remarks>The base class is internal to EF Core, so check this class with each major version of EF Core.</remarks>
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
        using ResourceUse? use = BeginRead();
        return base.TryGetEntry(key, keyValues, throwOnNullKey, out hasNullKey);
    }

    // Called by DbSet.Find.
    public override InternalEntityEntry? TryGetEntry(IKey key, IReadOnlyList<object?> keyValues)
    {
        using ResourceUse? use = BeginRead();
        return base.TryGetEntry(key, keyValues);
    }

    // Called by DbSet.Local.FindEntry.
    public override InternalEntityEntry? TryGetEntryTyped<TKey>(IKey key, TKey keyValue)
    {
        using ResourceUse? use = BeginRead();
        return base.TryGetEntryTyped(key, keyValue);
    }

    // Called by an enumeration of DbSet.Local.
    public override IEnumerable<TEntity> GetNonDeletedEntities<TEntity>()
    {
        using ResourceUse? use = BeginRead();
        return base.GetNonDeletedEntities<TEntity>();
    }

    // Called by Add, Attach, Update, Remove and Entry.
    public override InternalEntityEntry GetOrCreateEntry(object entity)
    {
        using (ContextLease.BeginAccess(Context)) return base.GetOrCreateEntry(entity);
    }

    public override InternalEntityEntry GetOrCreateEntry(object entity, IEntityType? entityType)
    {
        using (ContextLease.BeginAccess(Context)) return base.GetOrCreateEntry(entity, entityType);
    }

    // Called by DetectChanges, with which a save and most members of ChangeTracker begin.
    public override IEnumerable<InternalEntityEntry> GetEntriesForState(
        bool added = false,
        bool modified = false,
        bool deleted = false,
        bool unchanged = false,
        bool returnDeletedSharedIdentity = false)
    {
        using ResourceUse? use = ContextLease.BeginAccess(Context);
        return base.GetEntriesForState(added, modified, deleted, unchanged, returnDeletedSharedIdentity);
    }

    // A reset belongs to the release of the context, which must not be refused.
    public override void Clear(bool resetting)
    {
        using (resetting ? null : ContextLease.BeginAccess(Context)) base.Clear(resetting);
    }

    public override int SaveChanges(bool acceptAllChangesOnSuccess)
    {
        using (ContextLease.BeginAccess(Context)) return base.SaveChanges(acceptAllChangesOnSuccess);
    }

    public override Task<int> SaveChangesAsync(
        bool acceptAllChangesOnSuccess, CancellationToken cancellationToken = default) =>
        ContextLease.BeginAccess(Context) is { } use
            ? SaveInFactoryAsync(use, acceptAllChangesOnSuccess, cancellationToken)
            : base.SaveChangesAsync(acceptAllChangesOnSuccess, cancellationToken);

    private async Task<int> SaveInFactoryAsync(
        ResourceUse use, bool acceptAllChangesOnSuccess, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        using (use) return await base.SaveChangesAsync(acceptAllChangesOnSuccess, cancellationToken);
    }

    private ResourceUse? BeginRead()
    {
        ResourceUse? use = ContextLease.BeginAccess(Context);
        if (FactoryScope.Dependencies is not { } reader || !reader.IsFirstUse(this) || Count == 0) return use;

        string example = Entries.First().EntityType.ShortName();
        reader.Add(Dependency.Unshareable(
            "tracked_entities",
            $"The factory used Find, Local or a tracking query on a {Context.GetType().Name} that already tracked "
            + $"entities, such as {example}, which may be old or have unsaved changes. Use AsNoTracking in the "
            + "factory, or give it its own context from IDbContextFactory."));
        return use;
    }
}
