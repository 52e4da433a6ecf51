using Spectre.Console;
using Spectre.Console.Rendering;

namespace Pinyon.Cli.Output;

/// <summary>One line of output, which never wraps.</summary>
internal sealed class TextLine(params StyledText[] parts)
{
    public static TextLine Empty { get; } = new();

    /// <summary>Wraps <paramref name="text"/> into lines that fit a console, all aligned behind a label.</summary>
    public static IEnumerable<TextLine> Wrap(IAnsiConsole console, StyledText label, StyledText text)
    {
        IRenderable paragraph = new Paragraph(text.Text);
        int width = Math.Max(console.Profile.Width - label.Width, 2);
        StyledText indent = new string(' ', label.Width);
        return Segment.SplitLines(paragraph.Render(RenderOptions.Create(console), width))
            .Select(line => string.Concat(line.Select(segment => segment.Text)).TrimEnd())
            .Select((line, index) => new TextLine(index == 0 ? label : indent, new StyledText(line, text.Style)));
    }

    /// <summary>Writes lines, each followed by a line break.</summary>
    public static void WriteAll(IAnsiConsole console, IEnumerable<TextLine> lines)
    {
        foreach (TextLine line in lines)
        {
            line.Write(console);
            console.WriteLine();
        }
    }

    /// <summary>Writes as much of the line as fits the console's width, without a line break.</summary>
    public void Write(IAnsiConsole console)
    {
        var paragraph = new Paragraph();
        int remaining = console.Profile.Width;
        foreach (StyledText part in parts)
        {
            StyledText visible = part.Truncate(remaining);
            if (visible.Text.Length > 0) paragraph.Append(visible.Text, visible.Style);
            remaining -= visible.Width;
        }

        console.Write(paragraph);
    }
}
