using System.Text;
using System.Text.RegularExpressions;

namespace Pinyon.Server.Loaders;

/// <summary>
/// Splits a key into named parts, which an origin's URL or query then uses. In <c>{id}/{w}x{h}</c>, each part is at
/// least one byte long and has no slash. A part written as <c>{+name}</c> may have slashes.
/// </summary>
/// <remarks>
/// The template becomes a regular expression that runs in linear time. It sees each byte of a key as one Latin-1
/// character, so keys need not be UTF-8. A route matcher would ignore case and a trailing slash, and so would cache one
/// resource under several keys.
/// </remarks>
internal sealed partial class KeyTemplate
{
    public const string ExpectedFormat =
        "a template such as {id}/{w}x{h}, with 1 to 16 parts that have distinct names and text between them";

    private const int MaxParts = 16;
    private const int MaxLength = 255;
    private const string WholeKeyText = "{+key}";

    /// <summary>The template as a regular expression, or null if the only part is the whole key.</summary>
    private readonly Regex? _pattern;

    private readonly string _text;

    private KeyTemplate(string text, string[] names, Regex? pattern)
    {
        _text = text;
        Names = names;
        _pattern = pattern;
    }

    /// <summary>The default template, whose only part, <c>key</c>, is the whole key.</summary>
    public static KeyTemplate WholeKey { get; } = new(WholeKeyText, ["key"], pattern: null);

    /// <summary>
    /// Differs between templates that split a key differently. Release 0.3.0 made every part as long as possible, and
    /// used the template's text, so a template with a lazy part needs another identity.
    /// </summary>
    public string Identity => LazyPart().IsMatch(_text) ? $"{_text} (lazy)" : _text;

    /// <summary>The names of the parts, in the order in which <see cref="Match"/> returns them.</summary>
    public string[] Names { get; }

    /// <summary>A key that matches this template, with 0 for each part.</summary>
    public string SampleKey => Placeholder().Replace(_text, "0");

    /// <summary>Returns the template, or null if the text does not have the <see cref="ExpectedFormat"/>.</summary>
    public static KeyTemplate? TryParse(string text)
    {
        if (text.Length > MaxLength) return null;

        var pattern = new StringBuilder(@"\A");
        List<string> names = [];
        int[] lazyParts = [.. LazyPart().Matches(text).Select(part => part.Index)];
        int position = 0;
        foreach (Match placeholder in Placeholder().Matches(text))
        {
            bool followsPart = names.Count > 0 && placeholder.Index == position;
            if (followsPart || !TryAppendLiteral(pattern, text[position..placeholder.Index])) return null;
            pattern.Append(placeholder.Groups["slashes"].Success ? "(.+" : "([^/]+");
            pattern.Append(lazyParts.Contains(placeholder.Index) ? "?)" : ")");
            names.Add(placeholder.Groups["name"].Value);
            position = placeholder.Index + placeholder.Length;
        }

        // Database drivers ignore the case of a parameter's name.
        bool areDistinct = names.Distinct(StringComparer.OrdinalIgnoreCase).Count() == names.Count;
        if (names.Count is 0 or > MaxParts || !areDistinct || !TryAppendLiteral(pattern, text[position..])) return null;

        const RegexOptions Options = RegexOptions.NonBacktracking | RegexOptions.Singleline;
        return new KeyTemplate(text, [.. names], new Regex($@"{pattern}\z", Options, Regex.InfiniteMatchTimeout));
    }

    /// <summary>
    /// Returns the parts of a key, or null if the key does not match. If the key can be split in several ways, a
    /// part before a <c>{+name}</c> ends at its first separator, and any other part at its last.
    /// </summary>
    public ReadOnlyMemory<byte>[]? Match(CacheKey key)
    {
        ReadOnlyMemory<byte> bytes = key.Bytes;
        if (_pattern is null) return key.IsEmpty ? null : [bytes];

        Match match = _pattern.Match(Encoding.Latin1.GetString(bytes.Span));
        if (!match.Success) return null;
        return [.. match.Groups.Values.Skip(1).Select(part => bytes.Slice(part.Index, part.Length))];
    }

    /// <summary>Matches <c>{name}</c> or <c>{+name}</c>, in the template of a key or of a URL.</summary>
    [GeneratedRegex(@"\{(?<slashes>\+)?(?<name>[A-Za-z][A-Za-z0-9_]*)\}", RegexOptions.None, 1000)]
    public static partial Regex Placeholder();

    /// <summary>
    /// Matches the opening brace of a part that could take text from a later <c>{+name}</c>. A part without slashes
    /// cannot if the template has a slash between the two.
    /// </summary>
    [GeneratedRegex(@"\{(?=(?:\+.*|[^/]*)\{\+)", RegexOptions.Singleline, 1000)]
    private static partial Regex LazyPart();

    // A brace outside a placeholder is refused, because it is probably a mistake such as {id:int} or {*path}.
    private static bool TryAppendLiteral(StringBuilder pattern, string literal)
    {
        pattern.Append(Regex.Escape(Encoding.Latin1.GetString(Encoding.UTF8.GetBytes(literal))));
        return !literal.AsSpan().ContainsAny('{', '}');
    }
}
