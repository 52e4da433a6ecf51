using System.Collections.Frozen;
using System.Text;
using Pinyon.Values;

namespace Pinyon.Entries;

/// <summary>
/// Encodes and decodes the content type of a stored entry. A common type takes one byte, and decoding it allocates
/// nothing.
/// </summary>
internal static class ContentTypeCodec
{
    // A common type is stored as its position in the table, starting at 1. Any other type is stored as a zero byte, its
    // length (1 byte) and its ASCII characters. Members send content types to each other as text, so the table may
    // differ between versions.

    /// <summary>The maximum size of an encoded content type, in bytes.</summary>
    public const int MaxLength = TextOffset + ContentTypes.MaxLength;

    private const byte TextCode = 0;
    private const int TextOffset = 2;

    private static readonly string[] CommonTypes =
    [
        "application/gzip", "application/javascript", "application/json", "application/json; charset=utf-8",
        "application/json; charset=UTF-8", "application/json;charset=utf-8", "application/json;charset=UTF-8",
        "application/msgpack", "application/octet-stream", "application/pdf", "application/protobuf",
        "application/x-protobuf", "application/x-www-form-urlencoded", "application/xml", "application/zip",
        "image/avif", "image/gif", "image/jpeg", "image/png", "image/svg+xml", "image/webp",
        "text/css", "text/csv", "text/html", "text/html; charset=utf-8", "text/html; charset=UTF-8", "text/javascript",
        "text/plain", "text/plain; charset=utf-8", "text/plain; charset=UTF-8", "text/plain;charset=UTF-8", "text/xml",
        "video/mp4",
    ];

    private static readonly FrozenDictionary<string, byte[]> Codes = CommonTypes.Index().ToFrozenDictionary(
        static type => type.Item, static type => new[] { (byte)(type.Index + 1) }, StringComparer.Ordinal);

    /// <summary>Returns the encoded form of a valid content type, or an empty span for null.</summary>
    public static ReadOnlySpan<byte> Encode(string? contentType)
    {
        if (contentType is null) return default;
        if (Codes.TryGetValue(contentType, out byte[]? code)) return code;

        byte[] encoded = new byte[TextOffset + contentType.Length];
        encoded[0] = TextCode;
        encoded[1] = (byte)contentType.Length;
        Encoding.ASCII.GetBytes(contentType, encoded.AsSpan(TextOffset));
        return encoded;
    }

    /// <summary>Returns the size of the encoded content type at the start of <paramref name="bytes"/>.</summary>
    public static int GetEncodedLength(ReadOnlySpan<byte> bytes) => bytes[0] == TextCode ? TextOffset + bytes[1] : 1;

    /// <summary>Decodes a content type. Returns null if <paramref name="encoded"/> is empty.</summary>
    public static string? Decode(ReadOnlySpan<byte> encoded)
    {
        if (encoded.IsEmpty) return null;
        return encoded[0] == TextCode ? Encoding.ASCII.GetString(encoded[TextOffset..]) : CommonTypes[encoded[0] - 1];
    }
}
