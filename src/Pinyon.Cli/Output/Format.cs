namespace Pinyon.Cli.Output;

/// <summary>Formats numbers for people.</summary>
internal static class Format
{
    private const int MaxListedNames = 5;

    /// <summary>Lists a few names, and counts the rest: <c>a, b and c</c>, <c>a, b, c, d and 9 more</c>.</summary>
    public static string Names(IEnumerable<string> names)
    {
        string[] all = [.. names];
        string[] listed = all.Length <= MaxListedNames
            ? all
            : [.. all[..(MaxListedNames - 1)], $"{all.Length - MaxListedNames + 1} more"];
        return listed.Length < 2 ? string.Concat(listed) : $"{string.Join(", ", listed[..^1])} and {listed[^1]}";
    }

    /// <summary>Formats a number with its noun: <c>1 entry</c>, <c>1,234 entries</c>.</summary>
    public static string Count(long count, string singular, string plural) =>
        $"{count:N0} {(count == 1 ? singular : plural)}";

    /// <summary>Formats a duration in its two largest units, rounded down: <c>850ms</c>, <c>3m 20s</c>.</summary>
    public static string Duration(TimeSpan duration) => duration switch
    {
        { Days: > 0 } => $"{duration.Days}d {duration.Hours}h",
        { Hours: > 0 } => $"{duration.Hours}h {duration.Minutes}m",
        { Minutes: > 0 } => $"{duration.Minutes}m {duration.Seconds}s",
        { Seconds: > 0 } => $"{duration.Seconds}s",
        _ => $"{Math.Max(0, (long)duration.TotalMilliseconds)}ms",
    };
}
