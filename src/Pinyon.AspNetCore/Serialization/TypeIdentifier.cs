using System.Collections.Immutable;
using System.Collections.ObjectModel;
using System.Text;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>
/// Computes the type ID, which is stored with a cached object and identifies the object's type. Without it, JSON would
/// deserialize almost any object as any class.
/// </summary>
/// <remarks>
/// The upper 16 bits are a hash of the type's simple name, and the lower 16 bits a hash of its name with the namespace
/// and the enclosing types. Both names include type arguments. The ID depends on no assembly and on no member, so it is
/// the same in every version of an application, with or without native AOT. The standard lists, sets and arrays share
/// one name, and so do the standard dictionaries, because serializers write only the items of a collection.
/// The lower hash also covers the name of an application that does not share its entries. Any reader can thus still
/// treat such an entry like one whose type has moved to another namespace.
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

    private static readonly HashSet<Type> Collections =
    [
        typeof(IEnumerable<>), typeof(ICollection<>), typeof(IReadOnlyCollection<>), typeof(Collection<>),
        typeof(IList<>), typeof(IReadOnlyList<>), typeof(List<>),
        typeof(IImmutableList<>), typeof(ImmutableList<>), typeof(ImmutableArray<>),
        typeof(ISet<>), typeof(IReadOnlySet<>), typeof(HashSet<>), typeof(SortedSet<>),
        typeof(IImmutableSet<>), typeof(ImmutableHashSet<>),
        typeof(IDictionary<,>), typeof(IReadOnlyDictionary<,>), typeof(Dictionary<,>), typeof(SortedDictionary<,>),
        typeof(IImmutableDictionary<,>), typeof(ImmutableDictionary<,>),
    ];

    public static uint GetId(Type type, string? author = null) =>
        (Hash(GetName(type, isQualified: false)) << HashBits) | Hash(GetName(type, isQualified: true) + author);

    public static bool HaveSameSimpleName(uint first, uint second) => first >> HashBits == second >> HashBits;

    /// <summary>Returns the name of a type and its arguments, which is the same for equivalent collections.</summary>
    public static string GetSimpleName(Type type) => GetName(type, isQualified: false);

    private static uint Hash(string name) => 1 + (uint)(StableHash.Of(Encoding.UTF8.GetBytes(name)) % ushort.MaxValue);

    private static string GetName(Type type, bool isQualified)
    {
        if (Nullable.GetUnderlyingType(type) is { } underlying) return GetName(underlying, isQualified);

        // A byte array is serialized as one binary value, unlike a list of bytes.
        if (type.IsSZArray && type != typeof(byte[])) return $"[{GetName(type.GetElementType()!, isQualified)}]";
        if (type.IsArray) return $"{GetName(type.GetElementType()!, isQualified)}[{type.GetArrayRank()}]";

        string scope = isQualified ? GetScope(type) : "";
        string arguments = string.Join(',', type.GenericTypeArguments.Select(each => GetName(each, isQualified)));
        bool isCollection = type.IsGenericType && Collections.Contains(type.GetGenericTypeDefinition());
        return isCollection ? $"[{arguments}]" : $"{scope}.{type.Name}<{arguments}>";
    }

    private static string GetScope(Type type) =>
        type.DeclaringType is { } outer ? $"{GetScope(outer)}+{outer.Name}" : type.Namespace ?? "";
}
