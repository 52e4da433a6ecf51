namespace Pinyon.Architecture.Tests;

internal static class Violations
{
    /// <summary>Fails the test if there are violations, and lists one per line.</summary>
    public static void ShouldBeNone(this IEnumerable<string> violations) => Fail([.. violations]);

    /// <summary>
    /// Fails the test for every violation that is not known, and for every known violation that no longer occurs.
    /// </summary>
    /// <param name="violations">
    /// The violations. Each starts with the text that identifies it in <paramref name="known"/>, followed by a colon or
    /// a line break.
    /// </param>
    /// <param name="known">The violations that are tolerated until they are fixed.</param>
    public static void ShouldBeOnly(this IEnumerable<string> violations, KnownViolations known)
    {
        string[] all = [.. violations];
        string[] unknown = [.. all.Where(violation => !known.Entries.Any(entry => Is(violation, entry)))];
        string[] gone = [.. known.Entries.Where(entry => !all.Any(violation => Is(violation, entry)))];
        if (gone.Length > 0 && known.TryDelete(gone))
            gone = [];

        Fail([.. unknown, .. gone.Select(entry => $"no longer true, delete it from the known violations: {entry}")]);
    }

    private static void Fail(string[] violations)
    {
        if (violations.Length > 0)
            Assert.Fail($"{violations.Length} found:\n{string.Join('\n', violations)}");
    }

    private static bool Is(string violation, string entry) =>
        violation.StartsWith(entry, StringComparison.Ordinal)
        && (violation.Length == entry.Length || violation[entry.Length] is ':' or '\n');
}
