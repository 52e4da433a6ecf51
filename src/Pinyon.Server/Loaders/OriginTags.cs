using System.Net.Http.Headers;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using System.Text.Unicode;
using Pinyon.Values;

namespace Pinyon.Server.Loaders;

/// <summary>Reads the tags with which an origin marks a value, so that a purge of any of them removes it.</summary>
/// <remarks>No tag is ever dropped. If a list cannot be read or stored completely, its value is not cached.</remarks>
internal static partial class OriginTags
{
    /// <summary>The maximum size of a query's tag column in bytes.</summary>
    public const int MaxColumnBytes = 32 << 10;

    /// <summary>Stands for a list that cannot be read. Like any tag with U+0000, it prevents caching.</summary>
    public const string Unreadable = "\0";

    private const StringSplitOptions WithoutBlanks =
        StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries;

    /// <summary>
    /// Returns the tags in <c>Cache-Groups</c> (RFC 9875), in <c>Surrogate-Key</c>, where spaces separate them, and in
    /// <c>Cache-Tag</c>, where commas do.
    /// </summary>
    public static IEnumerable<string> FromHeaders(HttpResponseHeaders headers) =>
        GetLines(headers, "Cache-Groups").SelectMany(ParseQuotedList)
            .Concat(GetLines(headers, "Surrogate-Key").SelectMany(SplitSurrogateKeys))
            .Concat(GetLines(headers, "Cache-Tag").SelectMany(line => line.Split(',', WithoutBlanks)));

    // A proxy joins repeated headers with ", ", so a comma at the end of a word may or may not belong to its tag.
    private static IEnumerable<string> SplitSurrogateKeys(string line) => line.Split([' ', '\t'], WithoutBlanks)
        .SelectMany(word => word is [_, .., ','] ? new[] { word, word[..^1] } : [word]);

    /// <summary>
    /// Returns the tags in a query's column: a JSON array, an array of PostgreSQL, or text in which commas or white
    /// space separate the tags. Such a text is also a tag as a whole.
    /// </summary>
    public static string[] FromColumn(ReadOnlySpan<byte> column)
    {
        if (column.Length > MaxColumnBytes || !Utf8.IsValid(column)) return [Unreadable];
        return Encoding.UTF8.GetString(column).Trim() switch
        {
            ['[', ..] json => ParseJsonArray(json),
            ['{', .. var items, '}'] => ParseQuotedList(items),
            string text => SplitText(text),
        };
    }

    // A text that is too long for a tag cannot be purged either, so omitting it leaves no entry behind.
    private static string[] SplitText(string text)
    {
        string[] words = text.Split([',', ' ', '\t', '\r', '\n'], WithoutBlanks);
        return TagList.Validate([text]) is null ? [.. words.Union([text], StringComparer.Ordinal)] : words;
    }

    /// <summary>Returns a result with tags or, if they do not fit, a result that is not cached.</summary>
    public static LoadResult Apply(LoadResult result, IReadOnlyCollection<string> tags, OriginLog log)
    {
        if (tags.Count == 0) return result;

        string[] distinct = [.. tags.Distinct(StringComparer.Ordinal)];
        if (FindError(distinct) is not { } error) return result with { Tags = TagList.Fit(distinct) };

        // The wildcard keeps a running load from serving the callers that arrive after any purge.
        log.WarnOnceAboutTags(error);
        return result with { IsCacheable = false, Tags = [TagList.Any] };
    }

    private static string? FindError(string[] tags)
    {
        if (tags.Length > TagList.MaxCombinedTags) return $"It has more than {TagList.MaxCombinedTags} tags.";
        return Array.Exists(tags, tag => tag.Contains('\0', StringComparison.Ordinal))
            ? "The list of its tags is malformed or too long."
            : tags.Select(tag => TagList.Validate([tag])).FirstOrDefault(error => error is not null);
    }

    // HttpClient decodes headers as Latin-1, which is how Node.js and Python send them. Other servers send UTF-8.
    private static IEnumerable<string> GetLines(HttpResponseHeaders headers, string name)
    {
        if (!headers.NonValidated.TryGetValues(name, out HeaderStringValues lines)) yield break;
        foreach (string line in lines)
        {
            byte[] bytes = Encoding.Latin1.GetBytes(line);
            yield return Utf8.IsValid(bytes) ? Encoding.UTF8.GetString(bytes) : line;
        }
    }

    private static string[] ParseQuotedList(string text)
    {
        Match list = QuotedList().Match(text);
        if (!list.Success) return [Unreadable];
        return [.. list.Groups["tag"].Captures.Select(tag => Escape().Replace(tag.Value, "${character}"))];
    }

    // An aggregate over an outer join yields null for a row without tags.
    private static string[] ParseJsonArray(string json)
    {
        try
        {
            using var document = JsonDocument.Parse(json);
            return
            [
                .. document.RootElement.EnumerateArray()
                    .Where(item => item.ValueKind is not JsonValueKind.Null)
                    .Select(item => item.ValueKind is JsonValueKind.String or JsonValueKind.Number
                        ? item.ToString()
                        : Unreadable),
            ];
        }
        catch (Exception exception) when (exception is JsonException or InvalidOperationException)
        {
            return [Unreadable];
        }
    }

    /// <summary>Matches a structured field's list of strings (RFC 9651), or the items of a PostgreSQL array.</summary>
    [GeneratedRegex(
        """
        ^(?>\s*
          (?: "(?<tag>(?>[^"\\]|\\.)*)" (?>;(?>[^",]|"(?>[^"\\]|\\.)*")*)?  # a string, and parameters that are ignored
            | (?<tag>(?>[^\s,"{}\\]+))                                      # a word without quotes
          )\s*(?:,|$)
        )*\s*$
        """,
        RegexOptions.IgnorePatternWhitespace | RegexOptions.ExplicitCapture | RegexOptions.Singleline,
        10_000)]
    private static partial Regex QuotedList();

    [GeneratedRegex(@"\\(?<character>.)", RegexOptions.Singleline, 10_000)]
    private static partial Regex Escape();
}
