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
/// which members the known models map, and tells queries which tables those models map with different keys.
/// </summary>
/// <remarks>An entity does not know its database, so it depends on every known one of its model.</remarks>
/// <param name="contexts">The registered context types.</param>
/// <param name="scopes">Creates the scope in which each context type is examined once.</param>
internal sealed class EntityInspector(IEnumerable<ObservedContext> contexts, IServiceScopeFactory scopes)
    : IValueInspector, IDataModel
{
    private readonly ConcurrentDictionary<IModel, ImmutableHashSet<string>> _databases = new();
    private readonly HashSet<IModel> _nonRelationalModels = [];
    private readonly OrderedLock _lock = new();
    private volatile Catalog? _catalog;
    private volatile bool _hasExaminedContexts;

    /// <summary>Records that a model is used with a database.</summary>
    public void AddDatabase(IModel model, string database)
    {
        if (_databases.TryGetValue(model, out ImmutableHashSet<string>? known) && known.Contains(database)) return;

        using (_lock.Enter())
        {
            if (!_databases.TryGetValue(model, out known)) _catalog = null;
            _databases[model] = (known ?? []).Add(database);
        }
    }

    /// <summary>Returns whether another model writes a table by another key, and so removes other row tags.</summary>
    public bool HasOtherKey(ITable table, string database)
    {
        ILookup<ITable, IModel> otherKeys = GetCatalog().OtherKeys;
        return otherKeys.Contains(table) && IsUsed(otherKeys[table], database);
    }

    public MappedMembers GetMappedMembers() => GetCatalog().Members;

    public Dependency Inspect<T>(T value, EntryDependencies reads)
    {
        if (value is null) return Dependency.None;

        Catalog catalog = GetCatalog();
        IReadOnlyList<(object Entity, Type Type)> entities = catalog.Finder.Find(value);
        return entities.Count == 0 ? Dependency.None : Inspect(entities, catalog, reads);
    }

    private Dependency Inspect(
        IReadOnlyList<(object Entity, Type Type)> entities, Catalog catalog, EntryDependencies reads)
    {
        HashSet<object>? nested = null;
        Dictionary<Type, EntityCoverage[]> coverages = [];
        HashSet<Type> unread = [];
        foreach ((object entity, Type type) in entities)
        {
            if (unread.Contains(type) || IsCovered(entity, GetCoverages(type))) continue;

            nested ??= catalog.Finder.Find(reads.NestedValues).Select(each => each.Entity)
                .ToHashSet<object>(ReferenceEqualityComparer.Instance);
            if (!nested.Contains(entity)) unread.Add(type);
        }

        if (unread.Count == 0) return Dependency.None;

        string[] tags = [.. unread.SelectMany(GetCoverages).SelectMany(coverage => coverage.GetTableTags())];
        return new Dependency(tags, DatabaseClock.GetExpiration(readsClock: true, reads))
        {
            Reads = new TableReads(reads.Now, Stamps: []),
        };

        EntityCoverage[] GetCoverages(Type type) => coverages.TryGetValue(type, out EntityCoverage[]? known)
            ? known
            : coverages[type] = [.. catalog.EntityTypes[type].SelectMany(
                mapped => _databases[mapped.Model],
                (mapped, database) => new EntityCoverage(mapped, new DatabaseTags(database), reads))];

        static bool IsCovered(object entity, EntityCoverage[] candidates)
        {
            foreach (EntityCoverage coverage in candidates)
            {
                if (coverage.Covers(entity)) return true;
            }

            return false;
        }
    }

    private Catalog GetCatalog()
    {
        if (!_hasExaminedContexts) ExamineContexts();
        if (_catalog is { } catalog) return catalog;

        using (_lock.Enter())
        {
            // An owned type is a part of its owner, and a shared type, such as a dictionary, identifies no entity.
            ILookup<Type, IEntityType> types = _databases.Keys.SelectMany(model => model.GetEntityTypes())
                .Where(type => !type.IsOwned() && !type.HasSharedClrType)
                .ToLookup(type => type.ClrType);
            var finder = new EntityFinder(types.Select(each => each.Key).ToFrozenSet());
            MappedMembers members = MappedMemberCollector.Collect(_databases.Keys.Concat(_nonRelationalModels));
            return _catalog = new Catalog(types, finder, members, FindOtherKeys());
        }
    }

    private bool IsUsed(IEnumerable<IModel> models, string database) =>
        models.Any(model => _databases[model].Contains(database, StringComparer.OrdinalIgnoreCase));

    private ILookup<ITable, IModel> FindOtherKeys()
    {
        // Each name is usually mapped with one key, even by the many models of tenants.
        var candidates = _databases.Keys.SelectMany(model => model.GetRelationalModel().Tables)
            .Where(table => table.PrimaryKey is not null)
            .GroupBy(table => table.Name, StringComparer.OrdinalIgnoreCase)
            .Where(named => named.DistinctBy(DescribeKey).Count() > 1);
        var pairs =
            from named in candidates
            from table in named
            from other in named
            where (table.Schema ?? other.Schema) == (other.Schema ?? table.Schema)
            where table.Model != other.Model && DescribeKey(table) != DescribeKey(other)
            select (Table: table, other.Model.Model);
        return pairs.ToLookup(pair => pair.Table, pair => pair.Model);

        static string DescribeKey(ITable table) => string.Join(',', table.PrimaryKey!.Columns
            .Select(column => column.Name.ToLowerInvariant())
            .Order(StringComparer.Ordinal));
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
        using (_lock.Enter())
        {
            if (_nonRelationalModels.Add(model)) _catalog = null;
        }
    }

    private sealed record Catalog(
        ILookup<Type, IEntityType> EntityTypes,
        EntityFinder Finder,
        MappedMembers Members,
        ILookup<ITable, IModel> OtherKeys);
}
