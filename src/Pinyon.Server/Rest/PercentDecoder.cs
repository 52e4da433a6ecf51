using System.Text;
using System.Text.Unicode;
using Pinyon.Server.Api;
using Pinyon.Server.Http.Requests;

namespace Pinyon.Server.Rest;

/// <summary>
/// Percent-decodes the parts of a path. Unlike the decoders of ASP.NET Core, it rejects malformed input instead of
/// replacing it, which could make different keys or tags equal.
/// </summary>
internal static class PercentDecoder
{
    /// <param name="text">The encoded text.</param>
    /// <param name="subject">The start of the error message, such as "The key".</param>
    /// <exception cref="ApiException">The text has a malformed escape sequence.</exception>
    public static ReadOnlyMemory<byte> GetBytes(ReadOnlySpan<char> text, string subject)
    {
        byte[] bytes = new byte[Encoding.UTF8.GetByteCount(text)];
        Encoding.UTF8.GetBytes(text, bytes);
        if (!text.Contains('%')) return bytes;

        return KeyPathParser.TryUnescape(bytes, plusIsSpace: false, out int length)
            ? bytes.AsMemory(0, length)
            : throw InvalidEscape(subject);
    }

    /// <inheritdoc cref="GetBytes" path="/param"/>
    /// <exception cref="ApiException">The text has a malformed escape sequence, or is not UTF-8.</exception>
    public static string GetString(ReadOnlySpan<char> text, string subject) => ToText(GetBytes(text, subject), subject);

    /// <summary>Converts decoded bytes to text. Null stands for a malformed escape sequence.</summary>
    /// <exception cref="ApiException">The bytes are null, or are not UTF-8.</exception>
    public static string ToText(ReadOnlyMemory<byte>? decoded, string subject)
    {
        ReadOnlySpan<byte> bytes = (decoded ?? throw InvalidEscape(subject)).Span;
        return Utf8.IsValid(bytes)
            ? Encoding.UTF8.GetString(bytes)
            : throw ApiException.Invalid($"{subject} is not UTF-8.");
    }

    private static ApiException InvalidEscape(string subject) =>
        ApiException.Invalid(KeyPathParser.InvalidEscapeError(subject).Reason);
}
