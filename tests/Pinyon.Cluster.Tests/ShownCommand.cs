using System.Text.RegularExpressions;

namespace Pinyon.Cluster.Tests;

/// <summary>A command on a documentation page, and the output that the page shows for it.</summary>
/// <param name="Line">The command, or several lines if it is a script.</param>
/// <param name="Output">The lines of output that the page shows, which may be a subset.</param>
internal sealed partial record ShownCommand(string Line, string[] Output)
{
    /// <summary>
    /// Returns a page's commands in order: the lines after "$ " in console blocks, and whole scripts.
    /// </summary>
    public static ShownCommand[] In(string text) =>
    [
        .. from block in Blocks().Matches(text)
           from command in block.Groups["kind"].Value == "bash"
               ? [new ShownCommand(block.Groups["text"].Value, [])]
               : OfConsole(block.Groups["text"].Value)
           select command,
    ];

    /// <summary>
    /// Checks that the output contains each expected line. "…" matches any text, and a long number or a time matches
    /// any other.
    /// </summary>
    public void ShouldHavePrinted(string answer)
    {
        string[] lines = answer.ReplaceLineEndings("\n").Split('\n');
        foreach (string shown in Output)
        {
            string pattern = Changing().Replace(Regex.Escape(shown).Replace("…", ".*"), @"[\d:.]+");
            lines.ShouldContain(
                line => Regex.IsMatch(line, $"^{pattern}$", RegexOptions.None, TimeSpan.FromSeconds(1)),
                $"$ {Line}\n{shown}\n--- is not in\n{answer}");
        }
    }

    private static IEnumerable<ShownCommand> OfConsole(string block) =>
        from part in ("\n" + block).Split("\n$ ").Skip(1)
        let lines = part.Split('\n', StringSplitOptions.RemoveEmptyEntries)
        select new ShownCommand(lines[0], lines[1..]);

    [GeneratedRegex(
        "^```(?<kind>console|bash)\n(?<text>.*?)^```$", RegexOptions.Multiline | RegexOptions.Singleline, 1000)]
    private static partial Regex Blocks();

    [GeneratedRegex(@"\d\d:\d\d:\d\d\\\.\d{3}|\d+(?=\\ ms)|\d{9,}", RegexOptions.None, 1000)]
    private static partial Regex Changing();
}
