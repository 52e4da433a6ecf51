using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using Pinyon.Entries;
using Pinyon.Peers;
using Pinyon.Text;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>Makes a key or tag of any string, as the interfaces of .NET allow.</summary>
/// <remarks>One that is empty, too long or not valid Unicode is replaced by its SHA-256.</remarks>
internal static class AnyText
{
    /// <summary>No text begins with this byte, so no text has the key of a hash.</summary>
    private const byte NotUtf8 = 0xFF;

    public static CacheKey KeyOf(string key) =>
        Fits(key, CacheKey.MaxLength) ? new(Encoding.UTF8.GetBytes(key)) : new((byte[])[NotUtf8, .. HashOf(key)]);

    public static string TagOf(string tag)
    {
        ArgumentNullException.ThrowIfNull(tag);
        return Fits(tag, PeerItem.MaxTagLength) && tag[0] != '\0' ? tag : Convert.ToHexString(HashOf(tag));
    }

    /// <summary>An entry with more tags than it can have is removed with any tag.</summary>
    public static string[] TagsOf(IEnumerable<string> tags)
    {
        string[] first = [.. tags.Distinct(StringComparer.Ordinal).Take(PeerItem.MaxTags + 1).Select(TagOf)];
        return first.Length > PeerItem.MaxTags ? [TagList.Any] : first;
    }

    private static bool Fits(string text, int bytes) =>
        text.Length > 0 && Encoding.UTF8.GetByteCount(text) <= bytes && StrictUtf8.FaultOf(text) is null;

    private static byte[] HashOf(string text) => SHA256.HashData(MemoryMarshal.AsBytes(text.AsSpan()));
}
