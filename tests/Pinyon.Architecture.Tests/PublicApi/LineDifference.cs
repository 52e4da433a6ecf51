namespace Pinyon.Architecture.Tests.PublicApi;

/// <summary>
/// Finds the removed and added lines of a text. Each line is prefixed with its enclosing, less indented lines.
/// </summary>
internal static class LineDifference
{
    /// <returns>Lines that open with <c>-</c> (approved, gone) or <c>+</c> (new, not approved).</returns>
    public static IEnumerable<string> Between(string approved, string actual)
    {
        string[] before = Qualified(approved);
        string[] after = Qualified(actual);
        return before.Except(after, StringComparer.Ordinal).Select(line => "- " + line)
            .Concat(after.Except(before, StringComparer.Ordinal).Select(line => "+ " + line));
    }

    // Prefixes each line with its enclosing type and namespace, without which the line is ambiguous.
    private static string[] Qualified(string text)
    {
        Stack<(int Indent, string Line)> outer = [];
        List<string> lines = [];
        foreach (string line in text.Split('\n').Where(line => line.Trim() is not ("" or "{" or "}")))
        {
            int indent = line.Length - line.TrimStart().Length;
            while (outer.TryPeek(out (int Indent, string Line) above) && above.Indent >= indent)
                outer.Pop();
            outer.Push((indent, line.Trim()));
            lines.Add(string.Join(" … ", outer.Reverse().Select(level => level.Line)));
        }

        return [.. lines];
    }
}
