using System.Runtime.CompilerServices;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>
/// Inspects a type to choose the cheapest safe way to return a cached object to many callers: the same instance, a
/// shallow copy, or a newly deserialized object.
/// </summary>
internal static class CloneStrategySelector
{
    public static CloneStrategy Select<T>()
    {
        if (!RuntimeHelpers.IsReferenceOrContainsReferences<T>() || ImmutabilityChecker.IsAlwaysImmutable(typeof(T)))
        {
            return CloneStrategy.SameInstance;
        }

        bool canCopyShallowly = typeof(T).IsClass && ImmutabilityChecker.HasOnlyImmutableFields(typeof(T));
        return canCopyShallowly ? CloneStrategy.ShallowCopy : CloneStrategy.Deserialize;
    }

    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = nameof(MemberwiseClone))]
    public static extern object ShallowCopy(object original);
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

    /// <summary>All callers receive the same instance. This is safe because the object is immutable.</summary>
    SameInstance,
}
