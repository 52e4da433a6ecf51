using System.Collections.Concurrent;
using System.Collections.Frozen;
using System.Collections.Immutable;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.AspNetCore.Serialization;
using Pinyon.EntityFrameworkCore.Drivers;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Entities;

/// <summary>
/// Makes a value depend on the tables of the entities in it that its factory has not read. Such an entity may already
/// be old, so the value lives as briefly as one that reads the clock. Also tells the check for an equal copy
/// which members the known models map.
/// </summary>
/// <remarks>An entity does not know its database, so it depends on every known one of its model.</remarks>
/// <param name="contexts">The registered context types.</param>
/// <param name="scopes">Creates the scope in which each context type is examined once.</param>
internal sealed class EntityInspector(IEnumerable<ObservedContext> contexts, IServiceScopeFactory scopes)
    : IValueInspector, IDataModel
{
    private readonly ConcurrentDictionary<IModel, ImmutableHashSet<string>> _databases = new();
    private readonly HashSet<IModel> _nonRelationalModels = [];
    private readonly Lock _lock = new();
    private volatile Catalog? _catalog;
    private volatile bool _hasExaminedContexts;

    /// <summary>Records that a model is used with a database.</summary>
    public void AddDatabase(IModel model, string database)
    {
        if (_databases.TryGetValue(model, out ImmutableHashSet<string>? known) && known.Contains(database)) return;

        lock (_lock)
        {
            if (!_databases.TryGetValue(model, out known)) _catalog = null;
            _databases[model] = (known ?? []).Add(database);
        }
    }

    public MappedMembers GetMappedMembers() => GetCatalog().Members;

    public Dependency Inspect<T>(T value, EntryDependencies reads)
    {
        if (value is null) return Dependency.None;

        Catalog catalog = GetCatalog();
        HashSet<object>? nested = null;
        Dictionary<IEntityType, EntityCoverage[]> coverages = [];
        HashSet<IEntityType> unread = [];
        foreach ((object entity, Type type) in catalog.Finder.Find(value))
        {
            IEnumerable<IEntityType> mappings = catalog.EntityTypes[type];
            if (mappings.SelectMany(GetCoverages).Any(coverage => coverage.Covers(entity))) continue;

            nested ??= catalog.Finder.Find(reads.NestedValues).Select(each => each.Entity)
                .ToHashSet<object>(ReferenceEqualityComparer.Instance);
            if (!nested.Contains(entity)) unread.UnionWith(mappings);
        }

        if (unread.Count == 0) return Dependency.None;

        string[] tags = [.. unread.SelectMany(GetCoverages).SelectMany(coverage => coverage.GetTableTags())];
        return new Dependency(tags, DatabaseClock.GetExpiration(readsClock: true, reads))
        {
            Reads = new TableReads(reads.Now, Stamps: []),
        };

        EntityCoverage[] GetCoverages(IEntityType type) => coverages.TryGetValue(type, out EntityCoverage[]? known)
            ? known
            : coverages[type] =
                [.. _databases[type.Model].Select(name => new EntityCoverage(type, new DatabaseTags(name), reads))];
    }

    private Catalog GetCatalog()
    {
        if (!_hasExaminedContexts) ExamineContexts();
        if (_catalog is { } catalog) return catalog;

        lock (_lock)
        {
            // An owned type is a part of its owner, and a shared type, such as a dictionary, identifies no entity.
            ILookup<Type, IEntityType> types = _databases.Keys.SelectMany(model => model.GetEntityTypes())
                .Where(type => !type.IsOwned() && !type.HasSharedClrType)
                .ToLookup(type => type.ClrType);
            var finder = new EntityFinder(types.Select(each => each.Key).ToFrozenSet());
            MappedMembers members = MappedMemberCollector.Collect(_databases.Keys.Concat(_nonRelationalModels));
            return _catalog = new Catalog(types, finder, members);
        }
    }

    // An entity can be stored before this instance has sent any command, for example after a hit of another entry.
    private void ExamineContexts()
    {
        foreach (ObservedContext observed in contexts)
        {
            try
            {
                using IServiceScope scope = scopes.CreateScope();
                var context = (DbContext)scope.ServiceProvider.GetRequiredService(observed.Type);
                if (!context.Database.IsRelational())
                {
                    AddNonRelationalModel(context.Model);
                    continue;
                }

                AddDatabase(context.Model, context.GetService<IRelationalConnection>().DbConnection.Database);
            }
            catch (Exception)
            {
                // The context needs a request, for example to choose a tenant. Its first command adds its database.
            }
        }

        _hasExaminedContexts = true;
    }

    private void AddNonRelationalModel(IModel model)
    {
        lock (_lock)
        {
            if (_nonRelationalModels.Add(model)) _catalog = null;
        }
    }

    private sealed record Catalog(ILookup<Type, IEntityType> EntityTypes, EntityFinder Finder, MappedMembers Members);
}
