using System.Globalization;

namespace Pinyon.Primitives;

/// <summary>Parses and formats sizes such as <c>256MB</c> and durations such as <c>500ms</c>.</summary>
internal static class Quantity
{
    public const string SizeForm = "a size such as 64KB, 256MB or 1GB";
    public const string DurationForm = "a duration such as 500ms, 3s, 2m or 00:02:00";

    // Every size unit is a power of 1024, as in Redis, where `maxmemory 256mb` also means 268,435,456 bytes.
    private static readonly string[] SizeUnits = ["B", "KB", "MB", "GB", "TB"];

    private static readonly (string Name, long Ticks)[] TimeUnits =
    [
        ("h", TimeSpan.TicksPerHour), ("m", TimeSpan.TicksPerMinute), ("s", TimeSpan.TicksPerSecond),
        ("ms", TimeSpan.TicksPerMillisecond),
    ];

    /// <summary>Parses a whole number with an optional size unit. A number without a unit means bytes.</summary>
    public static bool TryParseSize(string text, out long bytes)
    {
        ReadOnlySpan<char> digits = SplitUnit(text, out string unit);
        int shift = unit switch
        {
            "" or "b" => 0,
            "k" or "kb" or "kib" => 10,
            "m" or "mb" or "mib" => 20,
            "g" or "gb" or "gib" => 30,
            "t" or "tb" or "tib" => 40,
            _ => -1,
        };
        bool isNumber = long.TryParse(digits, NumberStyles.None, null, out long number);
        bool isValid = isNumber && shift >= 0 && number <= long.MaxValue >> shift;
        bytes = isValid ? number << shift : 0;
        return isValid;
    }

    /// <summary>
    /// Parses a whole number with a time unit, or the <c>[d.]hh:mm:ss</c> format of <see cref="TimeSpan"/>. A bare
    /// number is rejected because its unit is ambiguous.
    /// </summary>
    public static bool TryParseDuration(string text, out TimeSpan duration)
    {
        if (text.Contains(':', StringComparison.Ordinal))
        {
            // TimeSpan also accepts forms that are easy to misread: 1:30 is 90 minutes, and 24:00:00 is 24 days.
            return TimeSpan.TryParse(text, CultureInfo.InvariantCulture, out duration)
                && text.Split(':') is [var hours, _, _]
                && (duration.Days == 0 || hours.Contains('.', StringComparison.Ordinal));
        }

        bool isNumber = int.TryParse(SplitUnit(text, out string name), NumberStyles.None, null, out int number);
        long ticks = Array.Find(TimeUnits, unit => unit.Name == name).Ticks;
        bool isValid = isNumber && ticks > 0 && number <= long.MaxValue / ticks;
        duration = TimeSpan.FromTicks(isValid ? number * ticks : 0);
        return isValid;
    }

    /// <summary>Formats a size in the largest unit that fits, rounded down to one decimal: <c>1.5GB</c>.</summary>
    public static string FormatSize(long bytes)
    {
        (string unit, long unitBytes) = GetSizeUnit(bytes);
        decimal tenths = decimal.Floor(bytes * 10m / unitBytes);
        return string.Create(CultureInfo.InvariantCulture, $"{tenths / 10:0.#}{unit}");
    }

    /// <summary>
    /// Formats a size in the largest unit that fits, rounded up to a whole number: <c>2GB</c> for 1.5 GB. The result
    /// has no fraction, so a user can copy it into a setting.
    /// </summary>
    public static string FormatSizeRoundedUp(long bytes)
    {
        (string unit, long unitBytes) = GetSizeUnit(bytes);
        return $"{decimal.Ceiling((decimal)bytes / unitBytes)}{unit}";
    }

    /// <summary>Formats a duration in the largest unit that divides it evenly: <c>90s</c>.</summary>
    public static string FormatDuration(TimeSpan duration)
    {
        if (duration == TimeSpan.Zero) return "0s";
        (string? unit, long ticks) = Array.Find(TimeUnits, unit => duration.Ticks % unit.Ticks == 0);
        return unit is null ? $"{duration}" : $"{duration.Ticks / ticks}{unit}";
    }

    private static (string Name, long Bytes) GetSizeUnit(long bytes)
    {
        int power = bytes <= 0 ? 0 : Math.Min((int)long.Log2(bytes) / 10, SizeUnits.Length - 1);
        return (SizeUnits[power], 1L << (10 * power));
    }

    /// <summary>Returns the leading digits of <paramref name="text"/>, and the remainder in lower case.</summary>
    private static ReadOnlySpan<char> SplitUnit(string text, out string unit)
    {
        int end = text.AsSpan().IndexOfAnyExceptInRange('0', '9');
        if (end < 0) end = text.Length;
        unit = text[end..].ToLowerInvariant();
        return text.AsSpan(0, end);
    }
}
