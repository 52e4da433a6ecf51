using System.Reflection;
using Microsoft.EntityFrameworkCore.Metadata;
using Pinyon.AspNetCore.Serialization;

namespace Pinyon.EntityFrameworkCore.Entities;

/// <summary>Sorts the members that models map into data, which a cached copy must have, and navigations.</summary>
internal sealed class MappedMemberCollector
{
    /// <summary>Ends the search in a generic type that has a field of an ever larger instance of itself.</summary>
    private const int MaxDepth = 16;

    private readonly List<MemberInfo> _data = [];
    private readonly List<MemberInfo> _navigations = [];

    /// <summary>The classes of entities, and the classes whose fields have been added.</summary>
    private readonly HashSet<Type> _visited = [];

    public static MappedMembers Collect(IEnumerable<IModel> models)
    {
        IEntityType[] types = [.. models.SelectMany(model => model.GetEntityTypes())];
        var collector = new MappedMemberCollector();
        Type[] entities = [.. types.Where(type => !type.IsOwned()).Select(type => type.ClrType)];
        collector._visited.UnionWith(entities);
        foreach (IEntityType type in types)
        {
            collector.AddColumns(type);
            collector.AddNavigations(type);
        }

        return new MappedMembers(collector._data, collector._navigations, entities);
    }

    private static IEnumerable<MemberInfo> GetMembers(IPropertyBase property) =>
        new MemberInfo?[] { property.PropertyInfo, property.FieldInfo }.OfType<MemberInfo>();

    private void AddColumns(ITypeBase type)
    {
        foreach (IProperty property in type.GetProperties())
        {
            _data.AddRange(GetMembers(property));
            AddConvertedFields(property.ClrType, depth: 0);
        }

        foreach (IComplexProperty property in type.GetComplexProperties())
        {
            _data.AddRange(GetMembers(property));
            AddColumns(property.ComplexType);
        }
    }

    private void AddNavigations(IEntityType type)
    {
        _navigations.AddRange(type.GetSkipNavigations().SelectMany(GetMembers));
        foreach (INavigation navigation in type.GetNavigations())
        {
            bool leadsToOwned = navigation is { ForeignKey.IsOwnership: true, IsOnDependent: false };

            // A navigation with a shadow foreign key is the object's only record of that column, so it gets no role.
            bool holdsForeignKey =
                navigation.IsOnDependent && navigation.ForeignKey.Properties.Any(key => key.IsShadowProperty());
            if (leadsToOwned) _data.AddRange(GetMembers(navigation));
            else if (!holdsForeignKey) _navigations.AddRange(GetMembers(navigation));
        }
    }

    // A value converter can store any part of its object in the column, even one that looks like an entity.
    private void AddConvertedFields(Type type, int depth)
    {
        Type target = ReferenceClassifier.GetTarget(type);
        if (depth > MaxDepth || target.IsFramework() || !_visited.Add(target)) return;

        foreach (FieldInfo field in target.GetAllFields())
        {
            if (ReferenceClassifier.IsService(ReferenceClassifier.GetTarget(field.FieldType))) continue;
            _data.Add(field);
            AddConvertedFields(field.FieldType, depth + 1);
        }
    }
}
