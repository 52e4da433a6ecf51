using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using Pinyon.Entries;
using Pinyon.Peers;
using Pinyon.Text;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>
/// Converts arbitrary strings, which the .NET caching interfaces allow, to valid cache keys and tags.
/// </summary>
/// <remarks>A string that is empty, too long or not valid Unicode is replaced by its SHA-256 hash.</remarks>
internal static class AnyText
{
    /// <summary>
    /// The first byte of a hashed key. Valid UTF-8 never contains this byte, so a hashed key cannot collide with an
    /// ordinary key.
    /// </summary>
    private const byte NotUtf8 = 0xFF;

    public static CacheKey KeyOf(string key) =>
        Fits(key, CacheKey.MaxLength) ? new(Encoding.UTF8.GetBytes(key)) : new((byte[])[NotUtf8, .. HashOf(key)]);

    public static string TagOf(string tag)
    {
        ArgumentNullException.ThrowIfNull(tag);
        return Fits(tag, PeerItem.MaxTagLength) && tag[0] != '\0' ? tag : Convert.ToHexString(HashOf(tag));
    }

    /// <summary>
    /// Converts the distinct <paramref name="tags"/> to valid tags. If there are more tags than an entry can have,
    /// returns a wildcard tag instead, so that removing any tag invalidates the entry.
    /// </summary>
    public static string[] TagsOf(IEnumerable<string> tags)
    {
        string[] first = [.. tags.Distinct(StringComparer.Ordinal).Take(PeerItem.MaxTags + 1).Select(TagOf)];
        return first.Length > PeerItem.MaxTags ? [TagList.Any] : first;
    }

    private static bool Fits(string text, int bytes) =>
        text.Length > 0 && Encoding.UTF8.GetByteCount(text) <= bytes && StrictUtf8.FaultOf(text) is null;

    private static byte[] HashOf(string text) => SHA256.HashData(MemoryMarshal.AsBytes(text.AsSpan()));
}
