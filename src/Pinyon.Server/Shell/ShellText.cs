using System.Text;

namespace Pinyon.Server.Shell;

/// <summary>Words of a command, and values for a terminal.</summary>
internal static class ShellText
{
    /// <summary>Bytes of a value that are shown: about a screen.</summary>
    public const int MostShown = 2 << 10;

    /// <summary>Splits off the first word, which may stand in single or double quotes.</summary>
    public static (string Word, string After) Split(string text)
    {
        text = text.Trim();
        if (text is ['"' or '\'', ..] && text.IndexOf(text[0], 1) is > 0 and int end)
        {
            return (text[1..end], text[(end + 1)..].TrimStart());
        }

        int gap = text.AsSpan().IndexOfAny(' ', '\t');
        return gap < 0 ? (text, "") : (text[..gap], text[gap..].TrimStart());
    }

    /// <summary>The beginning of a value, and its length if there is more.</summary>
    public static async Task<string> ShowAsync(CacheEntry entry, CancellationToken cancellationToken)
    {
        byte[] start = new byte[Math.Min(entry.Length, MostShown)];
        await using Stream? stream = entry.Stream;
        if (stream is null) entry.Value[..start.Length].CopyTo(start);
        else await stream.ReadExactlyAsync(start, cancellationToken);
        return Encoding.UTF8.GetString(start) + (entry.Length > MostShown ? $"… ({entry.Length:N0} bytes)" : "");
    }
}
