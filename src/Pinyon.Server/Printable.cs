namespace Pinyon.Server;

/// <summary>Makes what clients have sent safe to show: it must not command a terminal.</summary>
internal static class Printable
{
    /// <summary>Escapes control characters, but for those that are <paramref name="kept"/>.</summary>
    public static string Of(string text, string kept = "") => text.Any(char.IsControl)
        ? string.Concat(text.Select(letter =>
            char.IsControl(letter) && !kept.Contains(letter) ? $"\\x{(int)letter:x2}" : $"{letter}"))
        : text;
}
