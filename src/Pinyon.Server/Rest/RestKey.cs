using System.Buffers.Text;
using Pinyon.Server.Api;

namespace Pinyon.Server.Rest;

/// <summary>Decodes the <c>{key}</c> of a request path.</summary>
internal static class RestKey
{
    /// <summary>The query parameter that selects the key's encoding. Every operation with a key declares it.</summary>
    public static readonly RestParameter Encoding = new(
        "keyEncoding",
        typeof(string),
        "With the value base64url, the key in the path is in unpadded base64url. Use it for a key that contains NUL, "
            + "and for the keys . and .., which most clients remove from a URL.");

    /// <exception cref="ApiException">The key is empty, too long, or not encoded correctly.</exception>
    public static CacheKey Decode(ReadOnlySpan<char> text, RestQuery query)
    {
        ReadOnlyMemory<byte> bytes = PercentDecoder.GetBytes(text, "The key");
        return query.GetString(Encoding) switch
        {
            null => ApiArguments.Key(bytes),
            "base64url" => FromBase64(DecodeBase64Url(bytes.Span)),
            var other => throw ApiException.Invalid($"{Encoding.Name} is '{other}', but can only be base64url."),
        };
    }

    /// <summary>
    /// Creates the key for bytes that the client has sent in base64. Only that form can name the empty key of a Redis
    /// client, because an empty text is usually an unset variable.
    /// </summary>
    /// <exception cref="ApiException">The key is too long.</exception>
    public static CacheKey FromBase64(ReadOnlyMemory<byte> bytes) =>
        bytes.IsEmpty ? CacheKey.Empty : ApiArguments.Key(bytes);

    private static ReadOnlyMemory<byte> DecodeBase64Url(ReadOnlySpan<byte> text)
    {
        try
        {
            return Base64Url.DecodeFromUtf8(text);
        }
        catch (FormatException)
        {
            throw ApiException.Invalid("The key is not base64url, which consists of letters, digits, - and _.");
        }
    }
}
