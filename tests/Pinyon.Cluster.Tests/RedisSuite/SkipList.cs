using System.Text.RegularExpressions;

namespace Pinyon.Cluster.Tests.RedisSuite;

/// <summary>Reads skipped-tests.txt, in which the indentation tells units, reasons and test names apart.</summary>
internal static class SkipList
{
    private const string ReasonIndent = "  ";
    private const string TestIndent = "    ";

    private static readonly string FilePath =
        Path.Combine(RunScript.Root, "tests", "Pinyon.Cluster.Tests", "RedisSuite", "skipped-tests.txt");

    /// <summary>Returns the names of a unit's skipped tests. Fails the test if one of them has no reason.</summary>
    public static string[] Read(string unit)
    {
        string[] lines =
        [
            .. File.ReadLines(FilePath)
                .SkipWhile(line => line != unit)
                .Skip(1)
                .TakeWhile(line => line.StartsWith(ReasonIndent, StringComparison.Ordinal)),
        ];
        lines.Take(1).Where(IsTest).ShouldBeEmpty("a skipped test needs a reason above it");
        return [.. lines.Where(IsTest).Select(line => line[TestIndent.Length..])];
    }

    /// <summary>Returns whether an entry, which is a name or a slash and a regular expression, skips a test.</summary>
    public static bool Matches(string entry, string testName) =>
        entry.StartsWith('/') ? Regex.IsMatch(testName, entry[1..], RegexOptions.NonBacktracking) : entry == testName;

    private static bool IsTest(string line) => line.StartsWith(TestIndent, StringComparison.Ordinal);
}
