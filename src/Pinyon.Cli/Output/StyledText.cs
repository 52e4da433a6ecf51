using System.Globalization;
using System.Text;
using Pinyon.Primitives;
using Spectre.Console;

namespace Pinyon.Cli.Output;

/// <summary>
/// A piece of one line of output. The text may be untrusted: control characters are escaped, and the text is never
/// parsed as markup, in which a key such as <c>user:id:7</c> would contain an emoji.
/// </summary>
internal readonly struct StyledText(string text, Style? style = null)
{
    private const string Ellipsis = "…";

    public string Text { get; } = SafeText.Escape(text);

    public Style? Style => style;

    /// <summary>The number of terminal columns that the text occupies.</summary>
    public int Width => Text.GetCellWidth();

    public static implicit operator StyledText(string text) => new(text);

    public static StyledText Bold(string text) => new(text, new Style(decoration: Decoration.Bold));

    /// <summary>Returns this text, shortened with an ellipsis if it is wider than <paramref name="width"/>.</summary>
    public StyledText Truncate(int width)
    {
        if (Width <= width) return this;
        if (width <= 0) return "";

        var kept = new StringBuilder();
        int remaining = width - Ellipsis.Length;
        for (TextElementEnumerator characters = StringInfo.GetTextElementEnumerator(Text); characters.MoveNext();)
        {
            string character = characters.GetTextElement();
            remaining -= character.GetCellWidth();
            if (remaining < 0) break;
            kept.Append(character);
        }

        return new StyledText($"{kept}{Ellipsis}", style);
    }
}
