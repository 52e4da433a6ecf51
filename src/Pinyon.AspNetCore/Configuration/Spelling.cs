namespace Pinyon.AspNetCore.Configuration;

/// <summary>Finds the intended name for a misspelled flag or key, for "did you mean" hints.</summary>
internal static class Spelling
{
    private const int MaxEdits = 2;

    /// <summary>
    /// Returns the candidate whose name starts with <paramref name="word"/> or is at most two edits away from it, or
    /// null if there is none. Case and punctuation are ignored.
    /// </summary>
    public static T? FindNearest<T>(string word, IEnumerable<T> candidates, Func<T, string> nameOf)
        where T : class
    {
        string written = Normalize(word);
        return candidates
            .Select(candidate => (Candidate: candidate, Distance: Distance(written, Normalize(nameOf(candidate)))))
            .Where(pair => pair.Distance <= Math.Min(MaxEdits, written.Length / 2))
            .OrderBy(pair => pair.Distance)
            .ThenBy(pair => nameOf(pair.Candidate).Length)
            .Select(pair => pair.Candidate)
            .FirstOrDefault();
    }

    private static int Distance(string written, string name) =>
        written.Length >= 3 && name.StartsWith(written, StringComparison.Ordinal) ? 1 : CountEdits(written, name);

    /// <summary>Computes the Levenshtein distance, keeping only one row of the matrix.</summary>
    private static int CountEdits(string one, string other)
    {
        int[] row = [.. Enumerable.Range(0, other.Length + 1)];
        for (int i = 1; i <= one.Length; i++)
        {
            int diagonal = row[0];
            row[0] = i;
            for (int j = 1; j <= other.Length; j++)
            {
                int replaced = diagonal + (one[i - 1] == other[j - 1] ? 0 : 1);
                diagonal = row[j];
                row[j] = Math.Min(replaced, Math.Min(row[j], row[j - 1]) + 1);
            }
        }

        return row[^1];
    }

    private static string Normalize(string word) =>
        string.Concat(word.Where(char.IsAsciiLetterOrDigit)).ToLowerInvariant();
}
