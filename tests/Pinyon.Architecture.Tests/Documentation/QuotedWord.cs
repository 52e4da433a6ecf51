using System.Text.RegularExpressions;

namespace Pinyon.Architecture.Tests.Documentation;

/// <summary>Text that a documentation page formats as code.</summary>
/// <param name="Location">The page and line.</param>
/// <param name="Text">The text, without the surrounding backticks.</param>
internal readonly partial record struct QuotedWord(string Location, string Text)
{
    /// <summary>Returns the text between backticks, and each word of a diagram that looks like a name.</summary>
    public static IEnumerable<QuotedWord> In(SourceFile page)
    {
        string? fence = null;
        foreach ((int index, string line) in page.Lines.Index())
        {
            string place = $"{page.Path}:{index + 1}";
            if (line.TrimStart().StartsWith("```", StringComparison.Ordinal))
            {
                fence = fence is null ? line.Trim() : null;
            }
            else if (fence == "```")
            {
                foreach (Match match in Pictured().Matches(line))
                    yield return new QuotedWord(place, match.Value);
            }
            else if (fence is null)
            {
                foreach (Match match in Quoted().Matches(line))
                    yield return new QuotedWord(place, match.Groups["text"].Value);
            }
        }
    }

    [GeneratedRegex("`(?<text>[^`]+)`", RegexOptions.ExplicitCapture, 1000)]
    private static partial Regex Quoted();

    // A name in a diagram has a slash or several capitals, such as Http/SdcsApi or Loading/. Ordinary words have
    // neither.
    [GeneratedRegex(@"(?<![\w./-])(([A-Z]\w*/)+([A-Z]\w*)?|[A-Z][a-z0-9]+[A-Z]\w*)(?![\w./-])",
        RegexOptions.ExplicitCapture, 1000)]
    private static partial Regex Pictured();
}
