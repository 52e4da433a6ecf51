using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>
/// Inspects a type to choose the cheapest safe way to return a cached object to many callers: the same instance, a
/// shallow copy, or a newly deserialized object.
/// </summary>
internal static class CloneStrategySelector
{
    private const BindingFlags DeclaredInstanceFields =
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    public static CloneStrategy Select<T>()
    {
        if (!RuntimeHelpers.IsReferenceOrContainsReferences<T>() || IsImmutable(typeof(T)))
        {
            return CloneStrategy.SameInstance;
        }

        bool canCopyShallowly = typeof(T) is { IsClass: true, IsArray: false } && HasOnlyImmutableFields(typeof(T));
        return canCopyShallowly ? CloneStrategy.ShallowCopy : CloneStrategy.Deserialize;
    }

    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = nameof(MemberwiseClone))]
    public static extern object ShallowCopy(object original);

    private static bool IsImmutable(Type type) => type == typeof(string) || type.IsPrimitive
        || (type.IsSealed && type.GetCustomAttribute<ImmutableObjectAttribute>() is { Immutable: true })
        || (type.IsValueType && HasOnlyImmutableFields(type));

    // Returns true if all fields of the type, including inherited fields, have immutable types. Always false under
    // native AOT, where reflection may not show every field, and for disposable types, where a numeric field may be a
    // handle.
    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "A field that is trimmed holds nothing.")]
    private static bool HasOnlyImmutableFields(Type type) => RuntimeFeature.IsDynamicCodeSupported
        && !type.IsAssignableTo(typeof(IDisposable))
        && Array.TrueForAll(type.GetFields(DeclaredInstanceFields), static field => IsImmutable(field.FieldType))
        && (type.BaseType is null || HasOnlyImmutableFields(type.BaseType));
}

/// <summary>
/// Specifies how a cached object is returned to each caller, so that no caller sees another caller's modifications.
/// </summary>
internal enum CloneStrategy
{
    /// <summary>Each caller receives a newly deserialized object.</summary>
    Deserialize,

    /// <summary>
    /// Each caller receives a shallow copy. This is safe because all fields of the object have immutable types.
    /// </summary>
    ShallowCopy,

    /// <summary>All callers receive the same instance. This is safe because the type is immutable.</summary>
    SameInstance,
}
