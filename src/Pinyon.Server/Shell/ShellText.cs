namespace Pinyon.Server.Shell;

/// <summary>
/// Text helpers for the interactive shell, which split command lines into words and format cached values for display.
/// </summary>
internal static class ShellText
{
    /// <summary>The maximum number of bytes of a value that the shell prints, which is about one screenful.</summary>
    public const int MaxDisplayedBytes = 2 << 10;

    /// <summary>
    /// Splits <paramref name="text"/> into its first word and the remainder. The first word may be enclosed in single
    /// or double quotes.
    /// </summary>
    public static (string Word, string After) SplitFirstWord(string text)
    {
        text = text.Trim();
        if (text is ['"' or '\'', ..] && text.IndexOf(text[0], 1) is > 0 and int end)
        {
            return (text[1..end], text[(end + 1)..].TrimStart());
        }

        int separator = text.AsSpan().IndexOfAny(' ', '\t');
        return separator < 0 ? (text, "") : (text[..separator], text[separator..].TrimStart());
    }

    /// <summary>
    /// Returns an entry's value as text for display. A value longer than <see cref="MaxDisplayedBytes"/> is truncated
    /// and followed by its total length.
    /// </summary>
    public static async Task<string> FormatValueAsync(CacheEntry entry, CancellationToken cancellationToken)
    {
        byte[] start = new byte[Math.Min(entry.Length, MaxDisplayedBytes)];
        await using Stream? stream = entry.Stream;
        if (stream is null) entry.Bytes[..start.Length].CopyTo(start);
        else await stream.ReadExactlyAsync(start, cancellationToken);
        return SafeText.EscapeLines(start)
            + (entry.Length > MaxDisplayedBytes ? $"… ({entry.Length:N0} bytes)" : "");
    }
}
