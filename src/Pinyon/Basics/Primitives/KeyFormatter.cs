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
        ReadOnlySpan<byte> shown = key[..Math.Min(key.Length, MaxLength)];
        string text = isQuoted ? SafeText.EscapeQuotedKey(shown) : SafeText.EscapeKey(shown);
        return key.Length > MaxLength ? $"{text}…" : text;
    }
}
