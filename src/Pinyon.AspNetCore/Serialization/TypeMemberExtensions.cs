using System.Diagnostics.CodeAnalysis;
using System.Reflection;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>Lists the instance members of a type, including the private members of its base types.</summary>
/// <remarks>Under native AOT, the lists may be incomplete.</remarks>
internal static class TypeMemberExtensions
{
    private const BindingFlags Declared =
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    /// <summary>Returns the type, followed by its base types.</summary>
    public static IEnumerable<Type> GetHierarchy(this Type type)
    {
        for (Type? each = type; each is not null; each = each.BaseType) yield return each;
    }

    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "A field that is trimmed holds nothing.")]
    public static IEnumerable<FieldInfo> GetAllFields(this Type type) =>
        type.GetFields(Declared).Concat(type.BaseType?.GetAllFields() ?? []);

    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "No code reads a property that is trimmed.")]
    public static IEnumerable<PropertyInfo> GetAllProperties(this Type type) =>
        type.GetProperties(Declared).Concat(type.BaseType?.GetAllProperties() ?? []);
}
