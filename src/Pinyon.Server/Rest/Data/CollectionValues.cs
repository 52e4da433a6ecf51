using System.Text;
using Pinyon.Resp.Commands;
using Pinyon.Server.Api;

namespace Pinyon.Server.Rest.Data;

/// <summary>Maps the encoded Redis collections that a backup reads and restores.</summary>
internal static class CollectionValues
{
    /// <summary>Returns the name of a collection's type, or null for a string.</summary>
    public static string? GetTypeName(EntryType type) => type is EntryType.String ? null : TypeNames.Get(type);

    /// <summary>Returns a value with the named type, or the unchanged value if the name is null.</summary>
    /// <remarks>The bytes are not checked here. Redis commands check each part that they read.</remarks>
    /// <exception cref="ApiException">The name is unknown.</exception>
    public static CacheValue WithType(in CacheValue value, string? typeName)
    {
        if (typeName is null) return value;
        if (TypeNames.Find(Encoding.UTF8.GetBytes(typeName)) is not { } type || type is EntryType.String)
        {
            throw ApiException.Invalid("type must be hash, set, zset or list. Omit it for any other entry.");
        }

        return value with { Type = type };
    }
}
