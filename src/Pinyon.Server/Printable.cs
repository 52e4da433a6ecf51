namespace Pinyon.Server;

/// <summary>
/// Escapes control characters in text from clients, so that printing the text cannot send escape sequences to a
/// terminal.
/// </summary>
internal static class Printable
{
    /// <summary>
    /// Returns <paramref name="text"/> with each control character replaced by a <c>\xNN</c> escape, except for the
    /// characters in <paramref name="kept"/>.
    /// </summary>
    public static string Of(string text, string kept = "") => text.Any(char.IsControl)
        ? string.Concat(text.Select(letter =>
            char.IsControl(letter) && !kept.Contains(letter) ? $"\\x{(int)letter:x2}" : $"{letter}"))
        : text;
}
