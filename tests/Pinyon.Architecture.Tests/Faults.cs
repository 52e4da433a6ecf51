namespace Pinyon.Architecture.Tests;

internal static class Faults
{
    /// <summary>Fails the test if there are violations, and lists one per line.</summary>
    public static void ShouldBeNone(this IEnumerable<string> faults) => Fail([.. faults]);

    /// <summary>
    /// Fails the test for every violation that is not known, and for every known violation that no longer occurs.
    /// </summary>
    /// <param name="faults">
    /// The violations. Each starts with the text that identifies it in <paramref name="known"/>, followed by a colon or
    /// a line break.
    /// </param>
    /// <param name="known">The violations that are tolerated until they are fixed.</param>
    public static void ShouldBeOnly(this IEnumerable<string> faults, KnownFaults known)
    {
        string[] all = [.. faults];
        string[] unknown = [.. all.Where(fault => !known.Entries.Any(entry => Is(fault, entry)))];
        string[] gone = [.. known.Entries.Where(entry => !all.Any(fault => Is(fault, entry)))];
        if (gone.Length > 0 && known.TryDelete(gone))
            gone = [];

        Fail([.. unknown, .. gone.Select(entry => $"no longer true, delete it from the known violations: {entry}")]);
    }

    private static void Fail(string[] faults)
    {
        if (faults.Length > 0)
            Assert.Fail($"{faults.Length} found:\n{string.Join('\n', faults)}");
    }

    private static bool Is(string fault, string entry) =>
        fault.StartsWith(entry, StringComparison.Ordinal)
        && (fault.Length == entry.Length || fault[entry.Length] is ':' or '\n');
}
