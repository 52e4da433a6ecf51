using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;

namespace Pinyon.AspNetCore.Serialization.Copying;

/// <summary>A type of collection that stores hash codes, which can be wrong for the copies of its keys.</summary>
/// <param name="Rehash">Adds the items of a copy again in their order, or is null if the type is unknown.</param>
[UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "This class refers to the interfaces.")]
internal sealed record HashedCollection(Action<object>? Rehash)
{
    private static readonly Type[] KeyedInterfaces =
    [
        typeof(IDictionary<,>), typeof(IReadOnlyDictionary<,>), typeof(ILookup<,>), typeof(ISet<>),
        typeof(IReadOnlySet<>),
    ];

    /// <summary>Returns null unless the type has its own hash table, and keys that may have to be copied.</summary>
    [RequiresDynamicCode("Instantiates generic methods.")]
    [UnconditionalSuppressMessage("Trimming", "IL2060", Justification = "The methods do not reflect on their types.")]
    public static HashedCollection? Of(Type type)
    {
        Type? known = type.GetHierarchy()
            .FirstOrDefault(each => each.IsGeneric(typeof(HashSet<>)) || each.IsGeneric(typeof(Dictionary<,>)));
        if (GetKeyType(known ?? type) is not { } key || ImmutabilityChecker.IsAlwaysImmutable(key)) return null;
        if (known is null) return type.GetAllFields().Any(IsOrderOrInnerCollection) ? null : new(Rehash: null);

        bool isSet = known.IsGeneric(typeof(HashSet<>));
        Action<object> rehash = isSet ? RehashSet<object> : RehashDictionary<object, object>;
        MethodInfo method = rehash.Method.GetGenericMethodDefinition().MakeGenericMethod(known.GenericTypeArguments);
        return new(method.CreateDelegate<Action<object>>());
    }

    /// <summary>Returns whether a key may match. An application's class is not enumerated, so it always may.</summary>
    public static bool HasKey(object collection, Func<object, bool> matches)
    {
        if (!collection.GetType().IsFramework()) return true;

        // The property Keys would make the collection create and store a view.
        IEnumerator items = (collection as IDictionary)?.GetEnumerator() ?? ((IEnumerable)collection).GetEnumerator();
        while (items.MoveNext())
        {
            object? key = collection is IDictionary ? ((IDictionaryEnumerator)items).Key : items.Current;
            if (key is not null && matches(key)) return true;
        }

        return false;
    }

    private static Type? GetKeyType(Type type) => type.GetInterfaces().Append(type)
        .FirstOrDefault(each => KeyedInterfaces.Any(each.IsGeneric))?.GenericTypeArguments[0]
        ?? (type.IsAssignableTo(typeof(IDictionary)) ? typeof(object) : null);

    // A sorted collection has no hash codes, and a wrapper leaves them to its inner collection. The builder of an
    // immutable collection is no wrapper, although it remembers the collection that it has built.
    private static bool IsOrderOrInnerCollection(FieldInfo field) => field.FieldType.IsGeneric(typeof(IComparer<>))
        || (GetKeyType(field.FieldType) is not null && !field.FieldType.IsInNamespace("System.Collections.Immutable"));

    private static void RehashSet<T>(object collection)
    {
        var set = (HashSet<T>)collection;
        var items = new T[set.Count];
        set.CopyTo(items);
        set.Clear();
        foreach (T item in items)
        {
            if (!set.Add(item)) throw new InvalidOperationException("Two items of a set have become equal.");
        }
    }

    private static void RehashDictionary<TKey, TValue>(object collection)
        where TKey : notnull
    {
        var dictionary = (Dictionary<TKey, TValue>)collection;
        KeyValuePair<TKey, TValue>[] pairs = [.. dictionary];
        dictionary.Clear();
        foreach ((TKey key, TValue value) in pairs)
        {
            // The exception of Add would put the key into the log.
            if (!dictionary.TryAdd(key, value)) throw new InvalidOperationException("Two keys have become equal.");
        }
    }
}
