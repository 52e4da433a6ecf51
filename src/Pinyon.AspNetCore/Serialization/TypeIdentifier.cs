using System.Text;
using Pinyon.Routing;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>Computes the type ID, which is stored with a cached object and identifies the object's type.</summary>
/// <remarks>
/// The upper 16 bits are a hash of the type's simple name, and the lower 16 bits a hash of its name with the namespace
/// and the enclosing types. Both names include type arguments. The ID depends on no assembly and on no member, so it is
/// the same in every version of an application, with or without native AOT.
/// </remarks>
internal static class TypeIdentifier
{
    /// <summary>The lowest type ID. An entry with lower flags was stored without a type ID.</summary>
    public const uint MinId = 1 << HashBits;

    /// <summary>
    /// Replaces the type ID of a loaded value whose JSON is complete, but must not be deserialized because the object
    /// would lose data. No type has this ID, because no hash is zero.
    /// </summary>
    public const uint Unreadable = MinId;

    private const int HashBits = 16;

    public static uint GetId(Type type) =>
        (Hash(GetName(type, isQualified: false)) << HashBits) | Hash(GetName(type, isQualified: true));

    public static bool HaveSameSimpleName(uint first, uint second) => first >> HashBits == second >> HashBits;

    private static uint Hash(string name) => 1 + (uint)(MemberHash.Of(Encoding.UTF8.GetBytes(name)) % ushort.MaxValue);

    private static string GetName(Type type, bool isQualified)
    {
        if (Nullable.GetUnderlyingType(type) is { } underlying) return GetName(underlying, isQualified);
        if (type.IsArray) return $"{GetName(type.GetElementType()!, isQualified)}[{type.GetArrayRank()}]";

        string scope = isQualified ? GetScope(type) : "";
        IEnumerable<string> arguments = type.GenericTypeArguments.Select(argument => GetName(argument, isQualified));
        return $"{scope}.{type.Name}<{string.Join(',', arguments)}>";
    }

    private static string GetScope(Type type) =>
        type.DeclaringType is { } outer ? $"{GetScope(outer)}+{outer.Name}" : type.Namespace ?? "";
}
