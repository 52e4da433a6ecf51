using System.Globalization;

namespace Pinyon.Resp.Scripting.Lua;

/// <summary>Formats the numbers that a script passes to commands or returns as doubles, as Redis 8 does.</summary>
internal static class LuaNumbers
{
    private const double MaxWholeNumber = 1L << 62;

    /// <summary>The most zeros that are written between a whole number's digits and its end.</summary>
    private const int MaxTrailingZeros = 7;

    /// <summary>The most decimal places of a number that is far from 1 and has no exponent.</summary>
    private const int MaxDecimals = 6;

    /// <summary>The largest decimal exponent of a number that has no exponent, however many decimals it has.</summary>
    private const int MaxPlainExponent = 3;

    /// <summary>Returns the shortest digits that are parsed as the same number.</summary>
    public static string Format(double number)
    {
        if (double.IsNaN(number)) return "nan";
        if (double.IsInfinity(number)) return number > 0 ? "inf" : "-inf";

        // INCRBY would reject "-0" or "1e+17".
        if (double.IsInteger(number) && Math.Abs(number) <= MaxWholeNumber) return $"{(long)number:D}";

        (string digits, int exponent) = GetShortestDigits(Math.Abs(number));
        return (number < 0 ? "-" : "") + Place(digits, exponent);
    }

    // Returns the significant digits, and the decimal exponent of the first one.
    private static (string Digits, int Exponent) GetShortestDigits(double magnitude)
    {
        string[] parts = magnitude.ToString("R", CultureInfo.InvariantCulture).Split('E');
        int wholeDigits = parts[0].Split('.')[0].Length;
        string padded = parts[0].Replace(".", "", StringComparison.Ordinal);
        string digits = padded.TrimStart('0');
        int exponent = parts.Length > 1 ? int.Parse(parts[1], CultureInfo.InvariantCulture) : 0;
        return (digits.TrimEnd('0'), exponent + wholeDigits - 1 - (padded.Length - digits.Length));
    }

    private static string Place(string digits, int exponent)
    {
        int decimals = digits.Length - 1 - exponent;
        if (decimals is <= 0 and >= -MaxTrailingZeros) return digits + new string('0', -decimals);
        if (decimals > 0 && (decimals <= MaxDecimals || Math.Abs(exponent) <= MaxPlainExponent))
        {
            return exponent < 0 ? $"0.{new string('0', -exponent - 1)}{digits}" : digits.Insert(exponent + 1, ".");
        }

        string mantissa = digits.Length > 1 ? digits.Insert(1, ".") : digits;
        return $"{mantissa}e{exponent:+0;-0}";
    }
}
