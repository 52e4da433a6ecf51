using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using Pinyon.Values;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>
/// Converts arbitrary strings, which the .NET caching interfaces allow, to valid cache keys and tags.
/// </summary>
/// <remarks>A string that is empty, too long or not valid Unicode is replaced by its SHA-256 hash.</remarks>
internal static class KeyNormalizer
{
    /// <summary>
    /// The first byte of a hashed key. Valid UTF-8 never contains this byte, so a hashed key cannot collide with an
    /// ordinary key.
    /// </summary>
    private const byte HashedKeyPrefix = 0xFF;

    /// <summary>Converts a string to a key that ends with <paramref name="suffix"/>.</summary>
    public static CacheKey ToKey(string key, ReadOnlySpan<byte> suffix = default)
    {
        if (!IsValid(key, CacheKey.MaxLength - suffix.Length))
        {
            return new((byte[])[HashedKeyPrefix, .. ComputeHash(key), .. suffix]);
        }

        byte[] bytes = new byte[Encoding.UTF8.GetByteCount(key) + suffix.Length];
        suffix.CopyTo(bytes.AsSpan(Encoding.UTF8.GetBytes(key, bytes)));
        return new(bytes);
    }

    public static string ToTag(string tag)
    {
        ArgumentNullException.ThrowIfNull(tag);
        bool isValid = IsValid(tag, TagList.MaxTagBytes) && tag[0] != '\0';
        return isValid ? tag : Convert.ToHexString(ComputeHash(tag));
    }

    /// <summary>Converts any number of <paramref name="tags"/> to the tags that an entry stores.</summary>
    public static string[] ToTags(IEnumerable<string> tags) =>
        TagList.Fit([.. tags.Distinct(StringComparer.Ordinal).Take(TagList.MaxCombinedTags + 1).Select(ToTag)]);

    private static bool IsValid(string text, int maxBytes) =>
        text.Length > 0 && Encoding.UTF8.GetByteCount(text) <= maxBytes && StrictUtf8.GetValidationError(text) is null;

    private static byte[] ComputeHash(string text) => SHA256.HashData(MemoryMarshal.AsBytes(text.AsSpan()));
}
