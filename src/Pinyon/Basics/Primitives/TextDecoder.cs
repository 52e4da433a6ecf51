using System.Text;

namespace Pinyon.Primitives;

// The pinyon command compiles this file too.

/// <summary>Decodes the text files that people write: UTF-8, or UTF-16 with a byte order mark.</summary>
/// <remarks>
/// Undecodable bytes become U+FFFD instead of failing the whole read, so that a reader can ignore a comment or refuse
/// a single line. Every reader must check the text that it uses with <see cref="IsValid"/>.
/// </remarks>
internal static class TextDecoder
{
    /// <summary>The end of the error message about text that <see cref="IsValid"/> refuses.</summary>
    public const string InvalidText = "is not UTF-8";

    public static StreamReader CreateReader(Stream bytes) =>
        new(bytes, Encoding.UTF8, detectEncodingFromByteOrderMarks: true);

    public static string Decode(byte[] bytes)
    {
        using StreamReader reader = CreateReader(new MemoryStream(bytes));
        return reader.ReadToEnd();
    }

    /// <summary>Returns false if the bytes of <paramref name="text"/> had another encoding, or were binary.</summary>
    public static bool IsValid(ReadOnlySpan<char> text) => !text.ContainsAny('\uFFFD', '\0');

    /// <summary>Returns every line of a text, trimmed and without its comment, which starts with <c>#</c>.</summary>
    public static IEnumerable<string> GetLinesWithoutComments(string text) =>
        text.Split(["\r\n", "\r", "\n"], StringSplitOptions.None).Select(line => line.Split('#')[0].Trim());
}
