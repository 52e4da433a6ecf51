using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;

namespace Pinyon.AspNetCore.Serialization.Copying;

/// <summary>Recognizes the objects that copies share, although their fields do not prove them immutable.</summary>
internal static class SharedObjects
{
    private const BindingFlags Static =
        BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    /// <summary>Returns true for an object of .NET that is made to be shared by a whole process.</summary>
    public static bool IsGlobal(object value) => value
        is Array { Length: 0 } or MemberInfo or Assembly or Module or Lock or Regex or StringComparer or TimeZoneInfo
        or CultureInfo { IsReadOnly: true } or Encoding { IsReadOnly: true };

    /// <summary>Returns true for the document of a <see cref="JsonElement"/> that has no pooled memory.</summary>
    public static bool IsPermanentJson(object value) => value is JsonDocument document && !IsDisposable(document);

    /// <summary>
    /// Returns the static fields that can hold singletons of a type, such as the members of an enumeration class.
    /// They are declared by the type, by its base types, or by a type in which one of these is nested.
    /// </summary>
    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "A field that is trimmed holds nothing.")]
    public static FieldInfo[] GetSingletonFields(Type type) =>
    [
        .. type.GetHierarchy()
            .Concat(type.GetHierarchy().Select(each => each.DeclaringType).OfType<Type>())
            .Where(owner => !owner.ContainsGenericParameters && !type.IsValueType)
            .SelectMany(owner => owner.GetFields(Static))
            .Where(field => type.IsAssignableTo(field.FieldType) && !field.IsDefined(typeof(ThreadStaticAttribute))),
    ];

    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "get_IsDisposable")]
    private static extern bool IsDisposable(JsonDocument document);
}
