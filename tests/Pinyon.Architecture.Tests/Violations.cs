namespace Pinyon.Architecture.Tests;

internal static class Violations
{
    /// <summary>Fails the test if there are violations, and lists one per line.</summary>
    public static void ShouldBeNone(this IEnumerable<string> violations)
    {
        string[] all = [.. violations];
        if (all.Length > 0) Assert.Fail($"{all.Length} found:\n{string.Join('\n', all)}");
    }
}
