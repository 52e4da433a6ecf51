using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>Inspects a type and its instance members, including the private members of its base types.</summary>
/// <remarks>Under native AOT, the lists of members may be incomplete.</remarks>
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

    public static bool IsGeneric(this Type type, Type definition) =>
        type.IsGenericType && type.GetGenericTypeDefinition() == definition;

    public static bool IsMemory(this Type type) =>
        type.IsGeneric(typeof(Memory<>)) || type.IsGeneric(typeof(ReadOnlyMemory<>));

    /// <summary>Returns true if the type is in a namespace or in one of the namespaces below it.</summary>
    public static bool IsInNamespace(this Type type, string name) =>
        $"{type.Namespace}.".StartsWith($"{name}.", StringComparison.Ordinal);

    /// <summary>Returns true for a type of .NET itself, whose private members can change with the runtime.</summary>
    public static bool IsFramework(this Type type) => type.IsInNamespace("System");

    /// <summary>
    /// Returns the item type of a collection, the key and value types of a dictionary, and nothing for other types.
    /// </summary>
    public static Type[] GetItemTypes(this Type type)
    {
        if (Scalars.Contains(type)) return [];
        if (type.IsArray) return [type.GetElementType()!];
        if (type.IsMemory()) return type.GenericTypeArguments;
        if (!type.IsAssignableTo(typeof(IEnumerable))) return [];
        return type.GetHierarchy()
            .LastOrDefault(each => each.IsGenericType && each.IsAssignableTo(typeof(IEnumerable)))
            ?.GenericTypeArguments ?? [typeof(object)];
    }

    /// <summary>Returns the declared type of a field or a property.</summary>
    public static Type GetValueType(this MemberInfo member) =>
        member is FieldInfo field ? field.FieldType : ((PropertyInfo)member).PropertyType;

    /// <summary>Matches <c>name</c>, <c>_name</c>, <c>m_name</c>, and the names that the compiler gives.</summary>
    public static bool IsBackingFieldOf(this FieldInfo field, string property) =>
        field.Name.StartsWith($"<{property}>", StringComparison.OrdinalIgnoreCase)
        || $"_{field.Name}".EndsWith($"_{property}", StringComparison.OrdinalIgnoreCase);

    /// <summary>Calls a getter for its side effects, and returns false if it throws.</summary>
    public static bool TryRead(this PropertyInfo property, object owner)
    {
        try
        {
            property.GetValue(owner);
            return true;
        }
        catch (Exception)
        {
            return false;
        }
    }
}
