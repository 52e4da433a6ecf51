namespace Pinyon.Server.Tests;

/// <summary>Checks pages under docs/ that are wholly or partly generated from the code.</summary>
internal static class GeneratedPage
{
    /// <summary>Checks that a committed page matches its generated text.</summary>
    /// <param name="page">The page's path under docs/.</param>
    /// <param name="make">Returns the expected text, given the current text.</param>
    public static void ShouldBeCurrent(string page, Func<string, string> make)
    {
        string path = Path.Combine(Root(), "docs", page);
        string made = make(File.ReadAllText(path));
        if (Environment.GetEnvironmentVariable("PINYON_APPROVE") is "1") File.WriteAllText(path, made);

        bool isCurrent = File.ReadAllText(path) == made;
        isCurrent.ShouldBeTrue($"docs/{page} is out of date. Run this test with PINYON_APPROVE=1 to regenerate it.");
    }

    /// <summary>Checks the table between the comment that contains the marker and the next comment of a page.</summary>
    public static void TableShouldBeCurrent(string page, string marker, string table) => ShouldBeCurrent(page, text =>
    {
        int start = text.IndexOf('\n', text.IndexOf(marker, StringComparison.Ordinal));
        return $"{text[..start]}\n\n{table}\n{text[text.IndexOf("<!-- End", start, StringComparison.Ordinal)..]}";
    });

    public static string Root()
    {
        string? directory = AppContext.BaseDirectory;
        while (directory is not null && !File.Exists(Path.Combine(directory, "Pinyon.slnx")))
        {
            directory = Path.GetDirectoryName(directory);
        }

        return directory.ShouldNotBeNull("the tests run inside the repository");
    }
}
