using System.Buffers;
using System.Globalization;
using System.Text;

namespace Pinyon.Primitives;

/// <summary>Formats keys for people.</summary>
internal static class KeyFormatter
{
    /// <summary>The number of a key's bytes that a report shows.</summary>
    public const int MaxLength = 128;

    /// <summary>Writes invalid or invisible characters as <c>\xNN</c>, and ends a shortened key with "…".</summary>
    /// <param name="key">The key.</param>
    /// <param name="isQuoted">Whether the text goes between single quotes, which it must not be able to close.</param>
    public static string Format(ReadOnlySpan<byte> key, bool isQuoted = false)
    {
        var text = new StringBuilder();
        for (ReadOnlySpan<byte> rest = key[..Math.Min(key.Length, MaxLength)]; !rest.IsEmpty;)
        {
            bool isValid = Rune.DecodeFromUtf8(rest, out Rune rune, out int length) is OperationStatus.Done;
            bool isDelimiter = isQuoted && rune.Value is '\'' or '\\';
            if (isValid && !isDelimiter && !IsInvisible(rune))
            {
                text.Append(rune.ToString());
            }
            else
            {
                foreach (byte each in rest[..length]) text.Append(CultureInfo.InvariantCulture, $@"\x{each:x2}");
            }

            rest = rest[length..];
        }

        return key.Length > MaxLength ? $"{text}…" : $"{text}";
    }

    private static bool IsInvisible(Rune rune) => Rune.GetUnicodeCategory(rune) is UnicodeCategory.Control
        or UnicodeCategory.Format or UnicodeCategory.LineSeparator or UnicodeCategory.ParagraphSeparator;
}
