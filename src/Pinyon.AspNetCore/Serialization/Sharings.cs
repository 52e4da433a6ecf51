using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>Tells from a type how its values can be shared.</summary>
internal static class Sharings
{
    private const BindingFlags OwnFields =
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    public static Sharing Of<T>() =>
        !RuntimeHelpers.IsReferenceOrContainsReferences<T>() || IsImmutable(typeof(T)) ? Sharing.SameInstance
        : typeof(T) is { IsClass: true, IsArray: false } && IsFlat(typeof(T)) ? Sharing.Clone
        : Sharing.Deserialize;

    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = nameof(MemberwiseClone))]
    public static extern object Clone(object original);

    private static bool IsImmutable(Type type) => type == typeof(string) || type.IsPrimitive
        || (type.IsSealed && type.GetCustomAttribute<ImmutableObjectAttribute>() is { Immutable: true })
        || (type.IsValueType && IsFlat(type));

    // Native AOT has fields that reflection does not show. A number in a disposable type may be a handle.
    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "A field that is trimmed holds nothing.")]
    private static bool IsFlat(Type type) => RuntimeFeature.IsDynamicCodeSupported
        && !type.IsAssignableTo(typeof(IDisposable))
        && Array.TrueForAll(type.GetFields(OwnFields), static field => IsImmutable(field.FieldType))
        && (type.BaseType is null || IsFlat(type.BaseType));
}
