namespace Pinyon.Architecture.Tests;

/// <summary>A text file that lists the violations that are tolerated until they are fixed, one per line.</summary>
/// <remarks>
/// The list can only shrink. A violation that is not listed fails its test, and so does an entry that no longer
/// applies. <c>PINYON_APPROVE=1 ./test.sh integration Architecture</c> deletes obsolete entries and never adds one.
/// </remarks>
internal sealed class KnownViolations
{
    private readonly string _path;
    private readonly bool _isApproving;

    private KnownViolations(string path, bool isApproving)
    {
        _path = path;
        _isApproving = isApproving;
        Entries = File.Exists(path) ? [.. File.ReadLines(path).Where(line => line.Length > 0)] : [];
    }

    public string[] Entries { get; private set; }

    /// <summary>Reads a list from this test project. A missing file is an empty list.</summary>
    public static KnownViolations Read(string name) => new(
        Path.Combine(SourceTree.Current.Root, "tests", "Pinyon.Architecture.Tests", name),
        Environment.GetEnvironmentVariable("PINYON_APPROVE") == "1");

    internal static KnownViolations Read(string path, bool isApproving) => new(path, isApproving);

    /// <summary>Deletes the entries from the file if <c>PINYON_APPROVE</c> is set.</summary>
    public bool TryDelete(string[] entries)
    {
        if (!_isApproving)
            return false;

        Entries = [.. Entries.Except(entries, StringComparer.Ordinal)];
        if (Entries.Length > 0)
            File.WriteAllText(_path, string.Join('\n', Entries) + '\n');
        else
            File.Delete(_path);
        return true;
    }
}
