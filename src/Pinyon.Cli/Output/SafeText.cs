using System.Buffers;
using System.Text;

namespace Pinyon.Cli.Output;

/// <summary>
/// Escapes untrusted text, such as keys and values, so that printing it cannot control a terminal or forge a line.
/// </summary>
/// <remarks>
/// Each byte of a control character, of a character that changes the text direction, or of invalid UTF-8 becomes
/// <c>\xNN</c>. Backslashes are not escaped, so the result is for reading and cannot be decoded reliably.
/// </remarks>
internal static class SafeText
{
    /// <summary>Escapes text for printing on one line.</summary>
    public static string Escape(string text) =>
        text.AsSpan().ContainsAnyExceptInRange(' ', '~') ? Escape(Encoding.UTF8.GetBytes(text)) : text;

    /// <summary>Escapes UTF-8 bytes for printing on one line.</summary>
    public static string Escape(ReadOnlySpan<byte> bytes) => Escape(bytes, keepsLayout: false);

    /// <summary>Escapes UTF-8 bytes, except for line endings and tabs.</summary>
    public static string EscapeLines(ReadOnlySpan<byte> bytes) => Escape(bytes, keepsLayout: true);

    private static string Escape(ReadOnlySpan<byte> bytes, bool keepsLayout)
    {
        var text = new StringBuilder(bytes.Length);
        Span<char> characters = stackalloc char[2];
        while (!bytes.IsEmpty)
        {
            bool isValid = Rune.DecodeFromUtf8(bytes, out Rune rune, out int length) == OperationStatus.Done;
            bool isLayout = keepsLayout && bytes is [(byte)'\n' or (byte)'\t', ..] or [(byte)'\r', (byte)'\n', ..];
            if (isLayout || (isValid && !IsUnsafe(rune)))
            {
                text.Append(characters[..rune.EncodeToUtf16(characters)]);
            }
            else
            {
                foreach (byte each in bytes[..length]) text.Append($"\\x{each:x2}");
            }

            bytes = bytes[length..];
        }

        return text.ToString();
    }

    // The ranges are Unicode's line and paragraph separators and its bidirectional controls.
    private static bool IsUnsafe(Rune rune) => Rune.IsControl(rune)
        || rune.Value is 0x061C or 0x200E or 0x200F or (>= 0x2028 and <= 0x202E) or (>= 0x2066 and <= 0x2069);
}
