using System.Text;
using System.Text.Unicode;
using Pinyon.Server.Api;
using Pinyon.Server.Http.Requests;

namespace Pinyon.Server.Rest;

/// <summary>
/// Percent-decodes the parts of a URL. Unlike the decoders of ASP.NET Core, it rejects malformed input instead of
/// replacing it, which could make different keys or tags equal.
/// </summary>
internal static class PercentDecoder
{
    /// <param name="text">The encoded text.</param>
    /// <param name="subject">The start of the error message, such as "The key".</param>
    /// <param name="plusIsSpace">True for a part of the query string.</param>
    /// <exception cref="ApiException">The text has a malformed escape sequence.</exception>
    public static ReadOnlyMemory<byte> GetBytes(ReadOnlySpan<char> text, string subject, bool plusIsSpace = false)
    {
        byte[] bytes = new byte[Encoding.UTF8.GetByteCount(text)];
        Encoding.UTF8.GetBytes(text, bytes);
        if (!text.ContainsAny('%', '+')) return bytes;

        return KeyPathParser.TryUnescape(bytes, plusIsSpace, out int length)
            ? bytes.AsMemory(0, length)
            : throw ApiException.Invalid(KeyPathParser.InvalidEscapeError(subject).Reason);
    }

    /// <inheritdoc cref="GetBytes" path="/param"/>
    /// <exception cref="ApiException">The text has a malformed escape sequence, or is not UTF-8.</exception>
    public static string GetString(ReadOnlySpan<char> text, string subject, bool plusIsSpace = false)
    {
        ReadOnlySpan<byte> bytes = GetBytes(text, subject, plusIsSpace).Span;
        return Utf8.IsValid(bytes)
            ? Encoding.UTF8.GetString(bytes)
            : throw ApiException.Invalid($"{subject} is not UTF-8.");
    }
}
