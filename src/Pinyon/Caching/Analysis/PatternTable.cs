using System.Text;

namespace Pinyon.Analysis;

/// <summary>A bounded table of counters by key pattern, with one row for all other keys. Not thread-safe.</summary>
/// <param name="configured">The patterns that take precedence over detected ones, and always keep their rows.</param>
/// <param name="maxRows">The number of rows from which further detected patterns count as other keys.</param>
internal sealed class PatternTable(ConfiguredPatterns configured, int maxRows = PatternTable.MaxRows)
{
    /// <summary>The pattern of the row for the keys that no other row describes.</summary>
    public const string OtherKeys = "*";

    /// <summary>The number of detected patterns that a node counts for one group.</summary>
    public const int MaxRows = 96;

    private readonly Dictionary<string, PatternRow> _rows = new(StringComparer.Ordinal);
    private readonly PatternDetector _detector = new();

    public IReadOnlyCollection<PatternRow> Rows => _rows.Values;

    /// <inheritdoc cref="PatternDetector.VariablePrefixes"/>
    public IReadOnlyCollection<string> VariablePrefixes => _detector.VariablePrefixes;

    private bool IsFull => _rows.Count >= maxRows + configured.Texts.Count;

    /// <summary>Returns the row of a key. Allocates only for a new pattern.</summary>
    public PatternRow GetRow(ReadOnlySpan<byte> key)
    {
        if (configured.FindMatch(key) is { } match) return GetOrAdd(match);

        ReadOnlySpan<char> pattern = _detector.Detect(key, stackalloc char[PatternDetector.MaxLength]);
        if (_rows.GetAlternateLookup<ReadOnlySpan<char>>().TryGetValue(pattern, out PatternRow? row)) return row;
        if (IsFull) return GetOrAdd(OtherKeys);

        row = GetOrAdd(pattern.ToString());
        if (!_detector.TryLearn(row.Pattern, _rows.Keys)) return row;

        Regroup();
        return GetRow(key);
    }

    /// <summary>Adds the rows of another table, and adopts the variable prefixes that it has learned.</summary>
    public void Add(IEnumerable<PatternRow> rows, IEnumerable<string> variablePrefixes)
    {
        foreach (string prefix in variablePrefixes)
        {
            if (_detector.TryAddVariablePrefix(prefix)) Regroup();
        }

        foreach (PatternRow row in rows)
        {
            (IsFixed(row) ? GetOrAdd(row.Pattern) : GetRow(Encoding.UTF8.GetBytes(row.Pattern))).Add(row);
        }
    }

    /// <summary>Frees some rows of a full table, so that rare patterns cannot keep a frequent one out.</summary>
    public void TrimIfFull()
    {
        if (IsFull) Trim(maxRows * 3 / 4);
    }

    /// <summary>Keeps the given number of detected patterns, and counts the least important as other keys.</summary>
    public void Trim(int count)
    {
        foreach (PatternRow row in SortByImportance().Where(row => !IsFixed(row)).Skip(count))
        {
            _rows.Remove(row.Pattern);
            GetOrAdd(OtherKeys).Add(row);
        }
    }

    /// <summary>Returns the rows by their share of reads, misses, memory or stale values, highest first.</summary>
    public PatternRow[] SortByImportance()
    {
        PatternRow total = Sum();
        return [.. Rows.OrderByDescending(GetImportance).ThenBy(row => row.Pattern, StringComparer.Ordinal)];

        double GetImportance(PatternRow row) => Share(row.Reads, total.Reads)
            + Share(row.Misses, total.Misses)
            + Share(row[Tally.Bytes], total[Tally.Bytes])
            + Share(row[Tally.StaleAudits], total[Tally.StaleAudits]);

        static double Share(long part, long whole) => (double)part / Math.Max(whole, 1);
    }

    public PatternRow Sum()
    {
        var total = PatternRow.Create(OtherKeys);
        foreach (PatternRow row in Rows) total.Add(row);
        return total;
    }

    private bool IsFixed(PatternRow row) => row.Pattern is OtherKeys || configured.Texts.Contains(row.Pattern);

    private PatternRow GetOrAdd(string pattern) =>
        _rows.TryGetValue(pattern, out PatternRow? row) ? row : _rows[pattern] = PatternRow.Create(pattern);

    private void Regroup()
    {
        PatternRow[] rows = [.. Rows];
        _rows.Clear();
        Add(rows, variablePrefixes: []);
    }
}
