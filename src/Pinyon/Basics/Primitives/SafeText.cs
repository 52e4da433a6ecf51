using System.Buffers;
using System.Globalization;
using System.Text;

namespace Pinyon.Primitives;

/// <summary>
/// Escapes untrusted text, such as keys and values, so that printing it cannot control a terminal or forge a line.
/// </summary>
/// <remarks>
/// Each byte of a control character, of a character that changes the text direction, or of invalid UTF-8 becomes
/// <c>\xNN</c>. The <c>pinyon</c> command compiles this file too, so the file must not use other types of the library.
/// </remarks>
internal static class SafeText
{
    /// <summary>Returns whether to escape a character, given the bytes that follow it.</summary>
    private delegate bool EscapeRule(Rune rune, ReadOnlySpan<byte> following);

    /// <summary>Escapes text for printing on one line. Escaping the result again does not change it.</summary>
    public static string Escape(string text) => text.AsSpan().ContainsAnyExceptInRange(' ', '~')
        ? Escape(Encoding.UTF8.GetBytes(text), static (rune, _) => IsUnsafe(rune))
        : text;

    /// <summary>Escapes UTF-8 bytes, except for line endings and tabs.</summary>
    public static string EscapeLines(ReadOnlySpan<byte> bytes) =>
        Escape(bytes, static (rune, following) => IsUnsafe(rune) && !IsLayout(rune, following));

    /// <inheritdoc cref="EscapeLines(ReadOnlySpan{byte})"/>
    public static string EscapeLines(string text) => EscapeLines(Encoding.UTF8.GetBytes(text));

    /// <summary>
    /// Escapes a key so that different keys have different results. The method also escapes invisible characters, a
    /// space at either end, and a backslash that would look like the start of an escape.
    /// </summary>
    public static string EscapeKey(ReadOnlySpan<byte> key)
    {
        string text = Escape(key, static (rune, following) =>
            IsInvisible(rune) || ResemblesEscape(rune, following) || (rune.Value is ' ' && following.IsEmpty));
        return text is [' ', .. var rest] ? $@"\x20{rest}" : text;
    }

    /// <summary>Escapes a key that is printed between single quotes, which the key must not be able to close.</summary>
    public static string EscapeQuotedKey(ReadOnlySpan<byte> key) =>
        Escape(key, static (rune, _) => IsInvisible(rune) || rune.Value is '\'' or '\\');

    /// <summary>Escapes lines of unindented JSON with JSON's own <c>\uNNNN</c>, which keeps their meaning.</summary>
    public static string EscapeJsonLines(string json)
    {
        var text = new StringBuilder(json.Length);
        foreach (char character in json)
        {
            bool isEscaped = character != '\n' && Rune.TryCreate(character, out Rune rune) && IsUnsafe(rune);
            if (isEscaped) text.Append(CultureInfo.InvariantCulture, $@"\u{(int)character:X4}");
            else text.Append(character);
        }

        return text.ToString();
    }

    private static string Escape(ReadOnlySpan<byte> bytes, EscapeRule isEscaped)
    {
        var text = new StringBuilder(bytes.Length);
        Span<char> characters = stackalloc char[2];
        while (!bytes.IsEmpty)
        {
            bool isValid = Rune.DecodeFromUtf8(bytes, out Rune rune, out int length) == OperationStatus.Done;
            if (isValid && !isEscaped(rune, bytes[length..]))
            {
                text.Append(characters[..rune.EncodeToUtf16(characters)]);
            }
            else
            {
                foreach (byte each in bytes[..length]) text.Append(CultureInfo.InvariantCulture, $@"\x{each:x2}");
            }

            bytes = bytes[length..];
        }

        return text.ToString();
    }

    // The ranges are Unicode's line and paragraph separators and its bidirectional controls.
    private static bool IsUnsafe(Rune rune) => Rune.IsControl(rune)
        || rune.Value is 0x061C or 0x200E or 0x200F or (>= 0x2028 and <= 0x202E) or (>= 0x2066 and <= 0x2069);

    // Ordinary text needs some format characters, such as the joiners of emoji and of Persian, so only keys use this.
    private static bool IsInvisible(Rune rune) => IsUnsafe(rune)
        || (!rune.IsAscii && Rune.GetUnicodeCategory(rune) is UnicodeCategory.Format or UnicodeCategory.SpaceSeparator);

    private static bool IsLayout(Rune rune, ReadOnlySpan<byte> following) =>
        rune.Value is '\n' or '\t' || (rune.Value is '\r' && following.StartsWith((byte)'\n'));

    private static bool ResemblesEscape(Rune rune, ReadOnlySpan<byte> following) =>
        rune.Value is '\\'
        && following is [(byte)'x', var high, var low, ..]
        && char.IsAsciiHexDigit((char)high)
        && char.IsAsciiHexDigit((char)low);
}
