using System.Text.RegularExpressions;
using Pinyon.AspNetCore.Hybrid;

namespace Pinyon.EntityFrameworkCore.Drivers;

/// <summary>Limits the life of a result that reads the database's clock, and so changes without any commit.</summary>
internal static partial class DatabaseClock
{
    /// <summary>The longest life of such a result, in milliseconds.</summary>
    public const long MaxLifetime = 5000;

    // The clocks of PostgreSQL, SQLite, SQL Server and MySQL. A match in a comment or a text only shortens a life.
    [GeneratedRegex(
        """
        \b(now|age|timeofday|getdate|getutcdate|sys(utc)?date\w*|cur(date|time)|utc_(date|time)\w*)\s*\(
        | \b(clock|statement|transaction|unix)_timestamp\s*\( | \b(date|time|datetime|julianday|unixepoch)\(\)
        | \b(current_(date|time|timestamp)|localtime(stamp)?)\b | '(now|today|tomorrow|yesterday)'
        """,
        RegexOptions.IgnoreCase | RegexOptions.IgnorePatternWhitespace | RegexOptions.ExplicitCapture,
        Timeout.Infinite)]
    private static partial Regex Clocks { get; }

    /// <summary>Returns whether a statement names a clock.</summary>
    public static bool IsReadBy(string sql) => Clocks.IsMatch(sql);

    /// <summary>Returns the <see cref="Dependency.ExpiresAt"/> of a statement that starts now.</summary>
    public static long GetExpiration(bool readsClock, EntryDependencies factory) =>
        readsClock ? factory.Now + MaxLifetime : long.MaxValue;
}
