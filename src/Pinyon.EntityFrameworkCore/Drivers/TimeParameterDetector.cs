using System.Collections;
using System.Data.Common;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Text.RegularExpressions;

namespace Pinyon.EntityFrameworkCore.Drivers;

/// <summary>
/// Detects a parameter that probably stems from the application's clock: a time with a fraction of a second. Times that
/// people enter, and the bounds of days and hours, have none.
/// </summary>
internal static partial class TimeParameterDetector
{
    // A time in text, which is how SQLite stores it, and how several providers pass a list.
    [GeneratedRegex(@"[0-9]:[0-9]{2}:[0-9]{2}\.0*[1-9]", RegexOptions.None, Timeout.Infinite)]
    private static partial Regex FractionalTime { get; }

    /// <summary>Returns whether a value is such a time, or is a parameter, list or range that contains one.</summary>
    public static bool HasFraction(object? value) => value switch
    {
        null or byte[] => false,
        DateTime time => HasFraction(time.Ticks),
        DateTimeOffset time => HasFraction(time.Ticks),
        TimeOnly time => HasFraction(time.Ticks),
        TimeSpan timeOfDay => HasFraction(timeOfDay.Ticks),
        string text => FractionalTime.IsMatch(text),
        IConvertible => false,
        DbParameter parameter => HasFraction(parameter.Value),

        // A lazy sequence could run a query. Its items are checked in the form in which the command sends them.
        ICollection items => items.Cast<object?>().Any(HasFraction),
        _ => HasLibraryFraction(value),
    };

    private static bool HasFraction(long ticks) => ticks % TimeSpan.TicksPerSecond != 0;

    private static bool HasLibraryFraction(object value) => (value.GetType().Namespace, value.GetType().Name) switch
    {
        ("NodaTime", "Instant" or "LocalDateTime" or "ZonedDateTime" or "OffsetDateTime" or "LocalTime" or "OffsetTime")
            => ((IFormattable)value).ToString("fffffffff", CultureInfo.InvariantCulture) is not "000000000",
        ("NodaTime", "Interval") => HasFraction(value.ToString()),
        ("NpgsqlTypes", "NpgsqlRange`1") => HasFractionIn(value, "LowerBound") || HasFractionIn(value, "UpperBound"),
        _ => false,
    };

    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "The driver reads these properties too.")]
    private static bool HasFractionIn(object range, string property) =>
        HasFraction(range.GetType().GetProperty(property)?.GetValue(range));
}
