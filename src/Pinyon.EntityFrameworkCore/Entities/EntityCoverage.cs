using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Entities;

/// <summary>Decides whether a factory's queries can have returned the entities of one type.</summary>
/// <remarks>
/// Observing the materialized objects instead would slow down every query of the application, and would miss the
/// entities that a projection constructs.
/// </remarks>
/// <param name="type">The entity type.</param>
/// <param name="names">The tags of one database.</param>
/// <param name="reads">The factory's dependencies.</param>
internal sealed class EntityCoverage(IEntityType type, DatabaseTags names, EntryDependencies reads)
{
    private readonly ReturnedEntities _returned = ReturnedEntities.Of(reads);
    private readonly bool _coversAllRows = ReturnedEntities.Of(reads).HasAll(type);

    /// <summary>Returns whether a query of the factory can have returned an entity.</summary>
    public bool Covers(object entity) =>
        _coversAllRows || type.GetTableMappings().Any(mapping => CoversRow(mapping.Table, entity));

    /// <summary>Returns the tags that any change to an entity of the type removes.</summary>
    public IEnumerable<string> GetTableTags() => GetTags(type).Append(names.WholeDatabase);

    private IEnumerable<string> GetTags(IEntityType part)
    {
        bool hasOnlyTables = part.GetTableMappings().Any() && !part.GetViewMappings().Any();
        IEnumerable<string> own = hasOnlyTables
            ? part.GetTableMappings().Select(mapping => names.AnyRow(mapping.Table.Name))
            : [names.AnyTable];
        IEnumerable<IEntityType> owned = part.GetReferencingForeignKeys()
            .Where(key => key.IsOwnership && !key.DeclaringEntityType.IsMappedToJson())
            .Select(key => key.DeclaringEntityType);
        return own.Concat(owned.SelectMany(GetTags));
    }

    private bool CoversRow(ITable table, object entity)
    {
        // Every query of certain rows has this tag, and nothing more is known of a key that the entity does not hold.
        if (!_returned.HasTag(names.WholeTable(table.Name))) return false;
        if (RowKey.TryFormat(table, column => FindKeyValue(column, entity)) is not { } key) return true;

        return _returned.HasTag(names.Row(table.Name, key)) || RowKey.Split(table, key)
            .Any(part => _returned.HasTag(names.Value(table.Name, part.Column.Name, part.Value)));
    }

    private string? FindKeyValue(IColumn column, object entity)
    {
        if (column.FindColumnMapping(type) is not { } mapping || mapping.Property.IsShadowProperty()) return null;

        object? value = mapping.Property.GetGetter().GetClrValueUsingContainingEntity(entity);
        return TagValue.TryFormat(TagValue.ToProviderValue(value, mapping.TypeMapping));
    }
}
