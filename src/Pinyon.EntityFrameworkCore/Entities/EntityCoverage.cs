using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.EntityFrameworkCore.Tags;
using Pinyon.Values;

namespace Pinyon.EntityFrameworkCore.Entities;

/// <summary>Decides from a factory's tags whether its queries have read the rows of one entity type.</summary>
/// <remarks>
/// Observing the materialized objects instead would slow down every query of the application, and would miss the
/// entities that a projection constructs.
/// </remarks>
/// <param name="type">The entity type.</param>
/// <param name="names">The tags of one database.</param>
/// <param name="reads">The factory's dependencies.</param>
internal sealed class EntityCoverage(IEntityType type, DatabaseTags names, EntryDependencies reads)
{
    private readonly bool _coversAllRows = reads.HasTag(TagList.Any) || reads.HasTag(names.AnyTable)
        || type.GetTableMappings().Any(mapping => reads.HasTag(names.AnyRow(mapping.Table.Name)));

    /// <summary>Returns whether the factory depends on the row of an entity.</summary>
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
        if (!reads.HasTag(names.WholeTable(table.Name))) return false;
        if (RowKey.TryFormat(table, column => FindKeyValue(column, entity)) is not { } key) return true;

        return reads.HasTag(names.Row(table.Name, key)) || RowKey.Split(table, key)
            .Any(part => reads.HasTag(names.Value(table.Name, part.Column.Name, part.Value)));
    }

    private string? FindKeyValue(IColumn column, object entity)
    {
        if (column.FindColumnMapping(type) is not { } mapping || mapping.Property.IsShadowProperty()) return null;

        object? value = mapping.Property.GetGetter().GetClrValue(entity);
        return TagValue.TryFormat(TagValue.ToProviderValue(value, mapping.TypeMapping));
    }
}
