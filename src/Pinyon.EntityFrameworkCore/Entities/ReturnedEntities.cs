using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Pinyon.AspNetCore.Hybrid;

namespace Pinyon.EntityFrameworkCore.Entities;

/// <summary>
/// The entities that the commands of one factory can have returned, because their results contain the key. The factory
/// depends on more, such as the rows that it has counted. This class is thread-safe.
/// </summary>
internal sealed class ReturnedEntities
{
    private static readonly ConditionalWeakTable<EntryDependencies, ReturnedEntities> Factories = [];

    private readonly OrderedLock _lock = new();
    private readonly HashSet<string> _tags = new(StringComparer.Ordinal);
    private readonly HashSet<Type> _rootTypes = [];
    private readonly HashSet<string> _commands = new(StringComparer.Ordinal);

    public static ReturnedEntities Of(EntryDependencies factory) =>
        Factories.GetOrAdd(factory, static _ => new ReturnedEntities());

    /// <summary>Adds the rows that the tags of one table's access identify.</summary>
    public void AddRows(string[] tags)
    {
        using (_lock.Enter()) _tags.UnionWith(tags);
    }

    /// <summary>Adds all entities of some hierarchies, given as the classes of their roots.</summary>
    public void AddTypes(IEnumerable<Type> rootTypes)
    {
        using (_lock.Enter()) _rootTypes.UnionWith(rootTypes);
    }

    /// <summary>Adds a command of which only the text is known.</summary>
    public void AddCommand(string sql)
    {
        using (_lock.Enter()) _commands.Add(sql);
    }

    /// <summary>Returns whether <see cref="AddRows"/> has received a tag.</summary>
    public bool HasTag(string tag)
    {
        using (_lock.Enter()) return _tags.Contains(tag);
    }

    /// <summary>Returns whether a command can have returned any entity of a type.</summary>
    public bool HasAll(IEntityType type)
    {
        IEnumerable<ITableMappingBase> mappings = [.. type.GetTableMappings(), .. type.GetViewMappings()];
        using (_lock.Enter())
        {
            return _rootTypes.Contains(type.GetRootType().ClrType) || _commands.Any(sql =>
                mappings.Any(mapping => SelectText.Returns(sql, mapping.Table.Name, GetKeyColumns(mapping))));
        }
    }

    /// <summary>Returns the names of the columns of an entity type's primary key, if it has one.</summary>
    public static string[] GetKeyColumns(ITableMappingBase mapping) =>
        [.. mapping.ColumnMappings.Where(each => each.Property.IsPrimaryKey()).Select(each => each.Column.Name)];
}
