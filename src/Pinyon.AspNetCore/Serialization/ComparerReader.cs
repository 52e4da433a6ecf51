using System.Collections.Concurrent;
using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Collections.ObjectModel;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>Reads the comparers of one type of collection. Serializers do not write them.</summary>
internal sealed class ComparerReader
{
    private static readonly ConditionalWeakTable<Type, ComparerReader> Readers = [];
    private static readonly ConditionalWeakTable<Type, object?> DefaultComparers = [];

    private readonly PropertyInfo[] _comparers;

    /// <summary>The property that returns the collection inside a read-only wrapper, or null.</summary>
    private readonly PropertyInfo? _wrapped;

    [DynamicDependency("Comparer", typeof(Dictionary<,>))]
    [DynamicDependency("Comparer", typeof(ConcurrentDictionary<,>))]
    [DynamicDependency("Comparer", typeof(FrozenDictionary<,>))]
    [DynamicDependency("Comparer", typeof(OrderedDictionary<,>))]
    [DynamicDependency("Comparer", typeof(SortedDictionary<,>))]
    [DynamicDependency("Comparer", typeof(SortedList<,>))]
    [DynamicDependency("Comparer", typeof(HashSet<>))]
    [DynamicDependency("Comparer", typeof(FrozenSet<>))]
    [DynamicDependency("Comparer", typeof(SortedSet<>))]
    [DynamicDependency("KeyComparer", typeof(ImmutableDictionary<,>))]
    [DynamicDependency("KeyComparer", typeof(ImmutableSortedDictionary<,>))]
    [DynamicDependency("KeyComparer", typeof(ImmutableHashSet<>))]
    [DynamicDependency("KeyComparer", typeof(ImmutableSortedSet<>))]
    [DynamicDependency("Dictionary", typeof(ReadOnlyDictionary<,>))]
    [DynamicDependency("Set", typeof(ReadOnlySet<>))]
    private ComparerReader(Type type)
    {
        PropertyInfo[] properties = [.. type.GetAllProperties()];
        _comparers = Array.FindAll(properties, each => each.Name is "Comparer" or "KeyComparer" or "ValueComparer");
        _wrapped = Array.Find(properties, each => each.Name is "Dictionary" or "Set" && IsWrapper(each.DeclaringType!));
    }

    public static ComparerReader For(Type type) => Readers.GetValue(type, static key => new ComparerReader(key));

    /// <summary>Returns a comparer of the collection that does not behave like the default, or null.</summary>
    public object? FindCustom(object collection)
    {
        if (_wrapped?.GetValue(collection) is { } inner) return For(inner.GetType()).FindCustom(inner);
        foreach (PropertyInfo property in _comparers)
        {
            if (property.GetValue(collection) is { } comparer && !IsDefault(comparer, property)) return comparer;
        }

        return null;
    }

    private static bool IsWrapper(Type type) =>
        type.IsGeneric(typeof(ReadOnlyDictionary<,>)) || type.IsGeneric(typeof(ReadOnlySet<>));

    // EF Core compares the entities of a navigation by reference, which means nothing for their copies.
    private static bool IsDefault(object comparer, PropertyInfo property) => comparer is ReferenceEqualityComparer
        || comparer == DefaultComparers.GetValue(comparer.GetType(), FindDefault)
        || (ReferenceEquals(comparer, StringComparer.Ordinal) && property.PropertyType != typeof(IComparer<string>));

    [DynamicDependency("Default", typeof(EqualityComparer<>))]
    [DynamicDependency("Default", typeof(Comparer<>))]
    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "The attributes preserve the property.")]
    private static object? FindDefault(Type comparerType) => comparerType.GetHierarchy()
        .FirstOrDefault(each => each.IsGeneric(typeof(EqualityComparer<>)) || each.IsGeneric(typeof(Comparer<>)))
        ?.GetProperty("Default")?.GetValue(null);
}
