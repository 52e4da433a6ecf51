using System.Collections.Concurrent;
using System.Collections.Frozen;
using System.Reflection;
using Microsoft.EntityFrameworkCore;
using Pinyon.AspNetCore.Serialization;

namespace Pinyon.EntityFrameworkCore.Entities;

/// <summary>Finds the entities among the objects to which a value refers. This class is thread-safe.</summary>
/// <remarks>
/// The search reads fields, because a property could load a navigation. It decides once for each type which of its
/// fields can lead to an entity, so a value without such fields costs one lookup.
/// </remarks>
/// <param name="entityTypes">The classes of entities. Their subclasses, such as proxies, count too.</param>
internal sealed class EntityFinder(FrozenSet<Type> entityTypes)
{
    /// <summary>The namespaces of services, which can refer to the whole application.</summary>
    private static readonly string[] ServiceNamespaces =
        ["Microsoft.EntityFrameworkCore", "Microsoft.Extensions.", "Microsoft.AspNetCore.Http", "Castle."];

    private readonly ConcurrentDictionary<Type, Layout> _layouts = new();

    /// <summary>Returns each entity in a value once, with the nearest of its classes that is an entity type.</summary>
    public IEnumerable<(object Entity, Type Type)> Find(object? value) =>
        value is null || GetLayout(value.GetType()).IsLeaf ? [] : Search(value);

    // Returns whether a type is a primitive, a service, or a type of .NET that is not a container.
    private static bool IsOpaque(Type type)
    {
        if (type.IsArray) return false;
        if (type.IsEnum || type.IsPointer || type.IsFunctionPointer) return true;
        if (type.IsAssignableTo(typeof(Delegate)) || type.IsAssignableTo(typeof(DbContext))) return true;

        string name = type.Namespace ?? "";
        if (name is "System" || name.StartsWith("System.", StringComparison.Ordinal))
        {
            return !type.IsGenericType || name.StartsWith("System.Threading", StringComparison.Ordinal);
        }

        return ServiceNamespaces.Any(prefix => name.StartsWith(prefix, StringComparison.Ordinal));
    }

    private List<(object Entity, Type Type)> Search(object root)
    {
        List<(object, Type)> found = [];
        HashSet<object> visited = new(ReferenceEqualityComparer.Instance);
        Stack<object?> pending = new([root]);
        while (pending.TryPop(out object? value))
        {
            if (value is null || GetLayout(value.GetType()) is not { IsLeaf: false } layout) continue;
            if (!visited.Add(value)) continue;

            if (layout.EntityType is { } type) found.Add((value, type));
            foreach (FieldInfo field in layout.Fields) pending.Push(field.GetValue(value));
            if (!layout.HasItems) continue;
            foreach (object? item in (Array)value) pending.Push(item);
        }

        return found;
    }

    private Layout GetLayout(Type type) => _layouts.GetOrAdd(type, static (key, self) => self.CreateLayout(key), this);

    private Layout CreateLayout(Type type)
    {
        Type? entityType = type.GetHierarchy().FirstOrDefault(entityTypes.Contains);
        if (type.IsArray) return new Layout(null, [], HasItems: MayLeadToEntity(type, []));
        if (entityType is null && IsOpaque(type)) return new Layout(null, [], HasItems: false);

        FieldInfo[] fields = [.. type.GetAllFields().Where(field => MayLeadToEntity(field.FieldType, []))];
        return new Layout(entityType, fields, HasItems: false);
    }

    // Returns whether a variable of a type can hold an entity, or an object that refers to one.
    private bool MayLeadToEntity(Type type, HashSet<Type> visited)
    {
        // The limit ends a generic type that has a field of an ever larger instance of itself.
        const int maxTypes = 1000;
        if (!visited.Add(type)) return false;
        if (type.IsArray) return MayLeadToEntity(type.GetElementType()!, visited);
        if (type.IsInterface || type == typeof(object) || visited.Count > maxTypes) return true;
        if (type.GetHierarchy().Any(entityTypes.Contains)) return true;
        if (IsOpaque(type)) return false;

        // A subclass can have any fields.
        return !type.IsSealed || type.GetAllFields().Any(field => MayLeadToEntity(field.FieldType, visited));
    }

    private sealed record Layout(Type? EntityType, FieldInfo[] Fields, bool HasItems)
    {
        public bool IsLeaf => EntityType is null && Fields.Length == 0 && !HasItems;
    }
}
