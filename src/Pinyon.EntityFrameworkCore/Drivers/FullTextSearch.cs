using System.Text.RegularExpressions;

namespace Pinyon.EntityFrameworkCore.Drivers;

/// <summary>
/// Recognizes SQL Server's full-text search. Its index is updated some time after a commit, so its result changes
/// without any commit, like that of a query that reads the <see cref="DatabaseClock"/>.
/// </summary>
internal static partial class FullTextSearch
{
    [GeneratedRegex(
        @"\b((contains|freetext)(table)?|semantic\w+table)\s*\(",
        RegexOptions.IgnoreCase | RegexOptions.ExplicitCapture,
        Timeout.Infinite)]
    private static partial Regex Functions { get; }

    /// <summary>Returns whether a statement names a full-text function.</summary>
    public static bool IsUsedBy(string sql) => Functions.IsMatch(sql);
}
