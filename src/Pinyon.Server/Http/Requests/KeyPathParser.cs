using System.Buffers;
using System.Text;
using System.Text.Unicode;

namespace Pinyon.Server.Http.Requests;

/// <summary>Extracts the path and the cache key from the raw request target, exactly as the client sent it.</summary>
/// <remarks>
/// Kestrel's decoded path has its dot segments removed and leaves <c>%2F</c> encoded, which would change some keys and
/// make different keys equal. The raw target preserves every byte. Here <c>%XX</c> decodes to one byte, and <c>+</c> is
/// a literal plus sign unless the API encodes its paths like query strings.
/// </remarks>
internal static class KeyPathParser
{
    /// <summary>
    /// Returns the path of a raw request target, without the leading slash and the query string. The path is still
    /// percent-encoded.
    /// </summary>
    public static ReadOnlySpan<char> GetPath(string rawTarget)
    {
        ReadOnlySpan<char> path = rawTarget;
        int query = path.IndexOf('?');
        path = query < 0 ? path : path[..query];
        if (!path.StartsWith('/'))
        {
            // The target is in absolute form (http://host/path), which proxies send. Strip the scheme and the host.
            int host = path.IndexOf("://");
            int slash = host < 0 ? -1 : path[(host + 3)..].IndexOf('/');
            path = slash < 0 ? [] : path[(host + 3 + slash)..];
        }

        return path.IsEmpty ? path : path[1..];
    }

    /// <summary>Percent-decodes a path into a cache key.</summary>
    /// <returns>The error to send if the path is not a valid key, or null on success.</returns>
    public static RequestError? Decode(ReadOnlySpan<char> path, out CacheKey key, bool plusIsSpace = false)
    {
        key = default;
        if (path.IsEmpty) return RequestError.BadRequest("The key is empty: request /{key}.");

        byte[] bytes = new byte[Encoding.UTF8.GetByteCount(path)];
        if (Utf8.FromUtf16(path, bytes, out _, out _, replaceInvalidSequences: false) is not OperationStatus.Done)
        {
            return RequestError.BadRequest("The key is not UTF-8.");
        }

        return TryUnescape(bytes, plusIsSpace, out int length)
            ? CreateKey(bytes.AsMemory(0, length), out key)
            : InvalidEscapeError("The key");
    }

    /// <summary>
    /// Validates decoded bytes and creates a cache key from them. A key must be non-empty UTF-8 without NUL characters,
    /// and within the length limit.
    /// </summary>
    /// <returns>The error to send if the bytes are not a valid key, or null on success.</returns>
    public static RequestError? CreateKey(ReadOnlyMemory<byte> bytes, out CacheKey key)
    {
        key = default;
        if (bytes.IsEmpty) return RequestError.BadRequest("key is required");
        if (bytes.Length > CacheKey.MaxLength)
        {
            return RequestError.TooLarge($"A key has at most {CacheKey.MaxLength} bytes; this one has {bytes.Length}.");
        }

        if (!Utf8.IsValid(bytes.Span)) return RequestError.BadRequest("The key is not UTF-8.");
        if (bytes.Span.Contains((byte)0))
        {
            return RequestError.BadRequest("The key has a NUL, which no path can contain.");
        }

        key = new CacheKey(bytes);
        return null;
    }

    public static RequestError InvalidEscapeError(string subject) =>
        RequestError.BadRequest($"{subject} has a % without two hexadecimal digits; % itself is %25.");

    /// <summary>
    /// Percent-decodes <paramref name="text"/> in place. The decoded bytes are the first <paramref name="length"/>
    /// bytes of the buffer.
    /// </summary>
    /// <returns>False if the text contains a malformed escape sequence.</returns>
    public static bool TryUnescape(Span<byte> text, bool plusIsSpace, out int length)
    {
        if (plusIsSpace) text.Replace((byte)'+', (byte)' ');
        length = 0;
        for (int i = 0; i < text.Length; i++)
        {
            if (text[i] != '%')
            {
                text[length++] = text[i];
                continue;
            }

            if (i + 2 >= text.Length
                || Convert.FromHexString(text.Slice(i + 1, 2), text[length..], out _, out _) != OperationStatus.Done)
            {
                return false;
            }

            length++;
            i += 2;
        }

        return true;
    }
}
