using System.Text;

namespace Pinyon.Resp.Commands;

/// <summary>Matches the names of commands and parameters against glob patterns.</summary>
internal static class NamePatterns
{
    /// <summary>Returns whether a short pattern matches a name. Unlike for keys, an empty pattern does not.</summary>
    public static bool Matches(string pattern, string name) =>
        pattern.Length > 0 && new KeyPattern(Encoding.UTF8.GetBytes(pattern)).Matches(Encoding.UTF8.GetBytes(name));
}
