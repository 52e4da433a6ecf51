using System.Text;

namespace Pinyon.Resp.Commands;

/// <summary>Matches the names of commands and parameters against glob patterns.</summary>
internal static class NamePatterns
{
    /// <summary>Returns a test for the names that match. Unlike for keys, an empty pattern matches none.</summary>
    public static Func<string, bool> Parse(string pattern)
    {
        var glob = new KeyPattern(Encoding.UTF8.GetBytes(pattern));
        return name => pattern.Length > 0 && glob.Matches(Encoding.UTF8.GetBytes(name));
    }
}
