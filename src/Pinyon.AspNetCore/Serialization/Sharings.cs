using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>
/// Inspects a type to choose the cheapest safe way to return a cached object to many callers: the same instance, a
/// shallow copy, or a newly deserialized object.
/// </summary>
internal static class Sharings
{
    private const BindingFlags OwnFields =
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    public static Sharing Of<T>()
    {
        if (!RuntimeHelpers.IsReferenceOrContainsReferences<T>() || IsImmutable(typeof(T))) return Sharing.SameInstance;
        bool canCopyShallowly = typeof(T) is { IsClass: true, IsArray: false } && IsFlat(typeof(T));
        return canCopyShallowly ? Sharing.Clone : Sharing.Deserialize;
    }

    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = nameof(MemberwiseClone))]
    public static extern object Clone(object original);

    private static bool IsImmutable(Type type) => type == typeof(string) || type.IsPrimitive
        || (type.IsSealed && type.GetCustomAttribute<ImmutableObjectAttribute>() is { Immutable: true })
        || (type.IsValueType && IsFlat(type));

    // Returns true if all fields of the type, including inherited fields, have immutable types. Always false under
    // native AOT, where reflection may not show every field, and for disposable types, where a numeric field may be a
    // handle.
    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "A field that is trimmed holds nothing.")]
    private static bool IsFlat(Type type) => RuntimeFeature.IsDynamicCodeSupported
        && !type.IsAssignableTo(typeof(IDisposable))
        && Array.TrueForAll(type.GetFields(OwnFields), static field => IsImmutable(field.FieldType))
        && (type.BaseType is null || IsFlat(type.BaseType));
}
