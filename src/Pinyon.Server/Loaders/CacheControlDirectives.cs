using System.Text.RegularExpressions;

namespace Pinyon.Server.Loaders;

/// <summary>
/// The parsed directives of an HTTP Cache-Control header. Each directive is parsed separately, so a malformed directive
/// does not hide the valid ones.
/// </summary>
internal sealed partial class CacheControlDirectives
{
    private readonly ILookup<string, string> _directives;

    private CacheControlDirectives(ILookup<string, string> directives) => _directives = directives;

    /// <summary>
    /// Gets the distinct arguments of all directives with the given name, without quotes. A directive without an
    /// argument yields an empty string.
    /// </summary>
    public IReadOnlyList<string> this[string name] => [.. _directives[name].Distinct(StringComparer.Ordinal)];

    /// <summary>Parses all values of a Cache-Control header, which can occur more than once in a response.</summary>
    public static CacheControlDirectives Parse(IEnumerable<string> lines) => new(lines
        .SelectMany(line => DirectivePattern().Matches(line))
        .ToLookup(
            match => match.Groups["name"].Value.Trim(),
            match => match.Groups["value"].Value.Trim().Trim('"'),
            StringComparer.OrdinalIgnoreCase));

    /// <summary>Returns true if the header contains the named directive, with or without an argument.</summary>
    public bool Contains(string name) => _directives.Contains(name);

    // Matches one directive: name, name=value or name="a, b". An unterminated quote is treated as an ordinary
    // character.
    [GeneratedRegex(
        """(?<name>[^,=]+)(=(?<value>\s*"([^"\\]|\\.)*"[^,]*|[^,]*))?(,|$)""", RegexOptions.ExplicitCapture, 1000)]
    private static partial Regex DirectivePattern();
}
