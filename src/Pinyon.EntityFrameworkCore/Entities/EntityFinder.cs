using System.Collections.Concurrent;
using System.Collections.Frozen;
using System.Reflection;
using Microsoft.EntityFrameworkCore;
using Pinyon.AspNetCore.Serialization;

namespace Pinyon.EntityFrameworkCore.Entities;

/// <summary>Finds the entities among the objects to which a value refers. This class is thread-safe.</summary>
/// <remarks>
/// The search reads fields, because a property could load a navigation. It decides once for each type which of its
/// fields can lead to an entity, so a value without such fields costs one lookup. An object that has exactly its
/// field's declared type is scanned at once. Only the other objects, the entities and recursive types can close a
/// cycle, and need a lookup of their type and a place in the set of visited objects.
/// </remarks>
/// <param name="entityTypes">The classes of entities. Their subclasses, such as proxies, count too.</param>
internal sealed class EntityFinder(FrozenSet<Type> entityTypes)
{
    /// <summary>Ends the layouts of a generic type that has a field of an ever larger instance of itself.</summary>
    private const int MaxExpectedDepth = 8;

    /// <summary>The length up to which an array is scanned again for each object that shares it.</summary>
    private const int MaxRescannedItems = 16;

    /// <summary>The namespaces of services, which can refer to the whole application.</summary>
    private static readonly string[] ServiceNamespaces =
        ["Microsoft.EntityFrameworkCore", "Microsoft.Extensions.", "Microsoft.AspNetCore.Http", "Castle."];

    private readonly ConcurrentDictionary<Type, Layout> _layouts = new();

    /// <summary>Returns each entity in a value once, with the nearest of its classes that is an entity type.</summary>
    public IReadOnlyList<(object Entity, Type Type)> Find(object? value) =>
        (value is null ? null : Search(value, GetLayout(value.GetType()))) ?? (IReadOnlyList<(object, Type)>)[];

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

    private static void Scan(object value, Layout layout, ref SearchState search)
    {
        foreach ((FieldInfo field, Layout? expected) in layout.Fields)
        {
            Follow(field.GetValue(value), expected, ref search);
        }

        if (!layout.HasItems) return;

        if (value is object?[] references)
        {
            foreach (object? item in references) Follow(item, layout.ExpectedItem, ref search);
            return;
        }

        foreach (object? item in (Array)value) Follow(item, layout.ExpectedItem, ref search);
    }

    private static void Follow(object? value, Layout? expected, ref SearchState search)
    {
        if (value is null or string) return;

        bool isExpected = value.GetType() == expected?.Type;
        if (isExpected && value is not Array { Length: > MaxRescannedItems }) Scan(value, expected!, ref search);
        else search.Defer(value);
    }

    private List<(object Entity, Type Type)>? Search(object root, Layout layout)
    {
        var search = new SearchState();
        if (layout.EntityType is null) Scan(root, layout, ref search);
        else search.Defer(root);
        while (search.Pending?.TryPop(out object? value) is true)
        {
            layout = GetLayout(value.GetType());
            if (layout.IsLeaf || !(search.Visited ??= new(ReferenceEqualityComparer.Instance)).Add(value)) continue;

            if (layout.EntityType is { } type) (search.Found ??= []).Add((value, type));
            Scan(value, layout, ref search);
        }

        return search.Found;
    }

    private Layout GetLayout(Type type) =>
        _layouts.TryGetValue(type, out Layout? layout) ? layout : CreateLayout(type, enclosing: []);

    private Layout CreateLayout(Type type, List<Type> enclosing)
    {
        Type? entityType = type.GetHierarchy().FirstOrDefault(entityTypes.Contains);
        var layout = new Layout(type, entityType);
        enclosing.Add(type);
        if (type.IsArray)
        {
            layout.HasItems = MayLeadToEntity(type, []);
            if (layout.HasItems) layout.ExpectedItem = FindExpected(type.GetElementType()!, enclosing);
        }
        else if (entityType is not null || !IsOpaque(type))
        {
            layout.Fields = [.. type.GetAllFields()
                .Where(field => MayLeadToEntity(field.FieldType, []))
                .Select(field => (field, FindExpected(field.FieldType, enclosing)))];
        }

        enclosing.RemoveAt(enclosing.Count - 1);
        return _layouts.GetOrAdd(type, layout);
    }

    // A layout refers only to finished ones, so the references have no cycle.
    private Layout? FindExpected(Type declared, List<Type> enclosing)
    {
        if (declared.IsAbstract || enclosing.Contains(declared) || enclosing.Count > MaxExpectedDepth) return null;

        Layout layout = _layouts.GetValueOrDefault(declared) ?? CreateLayout(declared, enclosing);
        return layout.EntityType is null ? layout : null;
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

    private struct SearchState
    {
        public Stack<object>? Pending;
        public HashSet<object>? Visited;
        public List<(object, Type)>? Found;

        public void Defer(object value) => (Pending ??= []).Push(value);
    }

    private sealed class Layout(Type type, Type? entityType)
    {
        public Type Type => type;

        public Type? EntityType => entityType;

        /// <summary>The fields that can lead to an entity, each with the layout of its declared type or null.</summary>
        public (FieldInfo Field, Layout? Expected)[] Fields { get; set; } = [];

        public bool HasItems { get; set; }

        public Layout? ExpectedItem { get; set; }

        public bool IsLeaf => EntityType is null && Fields.Length == 0 && !HasItems;
    }
}
