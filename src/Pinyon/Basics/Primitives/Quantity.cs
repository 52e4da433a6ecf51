using System.Globalization;

namespace Pinyon.Primitives;

/// <summary>Parses and formats sizes such as <c>256MB</c> and durations such as <c>500ms</c>.</summary>
internal static class Quantity
{
    public const string SizeForm = "a size such as 64KB, 256MB or 1GB";
    public const string DurationForm = "a duration such as 500ms, 3s, 2m or 00:02:00";

    // Every size unit is a power of 1024, as in Redis, where `maxmemory 256mb` also means 268,435,456 bytes.
    private static readonly string[] SizeUnits = ["B", "KB", "MB", "GB", "TB"];

    // Durations are formatted without days, because members compare the text of their settings.
    private static readonly (string Name, long Ticks)[] TimeUnits =
    [
        ("h", TimeSpan.TicksPerHour), ("m", TimeSpan.TicksPerMinute), ("s", TimeSpan.TicksPerSecond),
        ("ms", TimeSpan.TicksPerMillisecond),
    ];

    /// <summary>
    /// Parses a number with an optional size unit, such as <c>0.5GB</c> or <c>256 Mi</c>, and rounds down to whole
    /// bytes. A number without a unit means bytes, and must be whole.
    /// </summary>
    public static bool TryParseSize(string text, out long bytes)
    {
        ReadOnlySpan<char> rest = text.AsSpan().Trim();
        bool isNumber = TryReadTerm(ref rest, out decimal number, out string unit);
        int shift = unit.ToLowerInvariant() switch
        {
            "" or "b" when number.Scale == 0 => 0,
            "k" or "kb" or "ki" or "kib" => 10,
            "m" or "mb" or "mi" or "mib" => 20,
            "g" or "gb" or "gi" or "gib" => 30,
            "t" or "tb" or "ti" or "tib" => 40,
            _ => -1,
        };
        bool isWellFormed = isNumber && rest.IsEmpty && shift >= 0;
        bytes = 0;
        return isWellFormed && TryAdd(ref bytes, number, 1L << shift);
    }

    /// <summary>
    /// Parses one or more numbers with descending time units, such as <c>1.5s</c> or <c>1h 30m</c>, or the
    /// <c>[d.]hh:mm:ss</c> format of <see cref="TimeSpan"/>. A bare number is rejected because its unit is ambiguous.
    /// So is the unit <c>M</c>, which means months in other programs.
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

        duration = default;
        ReadOnlySpan<char> rest = text.AsSpan().Trim();
        long ticks = 0;
        long previousUnit = long.MaxValue;
        do
        {
            if (!TryReadTerm(ref rest, out decimal number, out string name) || name is "M") return false;
            name = name.ToLowerInvariant();
            long unit = name is "d" ? TimeSpan.TicksPerDay : Array.Find(TimeUnits, each => each.Name == name).Ticks;
            if (unit == 0 || unit >= previousUnit || !TryAdd(ref ticks, number, unit)) return false;
            previousUnit = unit;
        }
        while (!rest.IsEmpty);

        duration = TimeSpan.FromTicks(ticks);
        return true;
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

    /// <summary>Removes a number and the letters of its unit from the start of <paramref name="text"/>.</summary>
    private static bool TryReadTerm(ref ReadOnlySpan<char> text, out decimal number, out string unit)
    {
        ReadOnlySpan<char> digits = ReadWhile(ref text, static each => char.IsAsciiDigit(each) || each is '.');
        unit = ReadWhile(ref text, char.IsAsciiLetter).ToString();
        return decimal.TryParse(digits, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out number);
    }

    /// <summary>Removes the leading characters that match, and the white space after them.</summary>
    private static ReadOnlySpan<char> ReadWhile(scoped ref ReadOnlySpan<char> text, Func<char, bool> matches)
    {
        int length = 0;
        while (length < text.Length && matches(text[length])) length++;
        ReadOnlySpan<char> start = text[..length];
        text = text[length..].TrimStart();
        return start;
    }

    /// <summary>Adds a number of units to <paramref name="total"/>, unless the sum would overflow.</summary>
    private static bool TryAdd(ref long total, decimal number, long unit)
    {
        if (number > (decimal)(long.MaxValue - total) / unit) return false;
        total += (long)(number * unit);
        return true;
    }
}
