namespace Pinyon.Server;

/// <summary>
/// Escapes control characters in text from clients, so that printing the text cannot send escape sequences to a
/// terminal.
/// </summary>
internal static class ControlCharacters
{
    /// <summary>
    /// Returns <paramref name="text"/> with each control character replaced by a <c>\xNN</c> escape, except for the
    /// characters in <paramref name="allowed"/>.
    /// </summary>
    public static string Escape(string text, string allowed = "") => text.Any(char.IsControl)
        ? string.Concat(text.Select(character =>
            char.IsControl(character) && !allowed.Contains(character) ? $"\\x{(int)character:x2}" : $"{character}"))
        : text;
}
