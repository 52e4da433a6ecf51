using System.Globalization;
using System.Numerics;
using System.Text;

namespace Pinyon.Resp.Commands;

/// <summary>
/// A number in the 80-bit floating-point format of x86, which Redis uses for <c>INCRBYFLOAT</c> as C's
/// <c>long double</c>. With a <see cref="double"/>, 0.1 + 0.2 would be stored as 0.30000000000000004 instead of 0.3.
/// </summary>
/// <remarks>
/// Every operation computes the exact result with big integers, and then rounds it to 64 significant bits, with ties to
/// even, as IEEE 754 specifies.
/// </remarks>
/// <param name="Significand">The signed significand. The number is this times 2 to the power of the exponent.</param>
/// <param name="Exponent">The binary exponent.</param>
internal readonly record struct ExtendedFloat(BigInteger Significand, int Exponent)
{
    /// <summary>The length of the longest text that is parsed as a number, as in Redis.</summary>
    public const int MaxTextLength = 5119;

    private const int SignificandBits = 64;

    /// <summary>The exponent of the smallest number above zero.</summary>
    private const int MinExponent = -16_445;

    /// <summary>The exponent of the first power of two that is too large for the format.</summary>
    private const int InfiniteExponent = 16_384;

    /// <summary>An exponent beyond which a text of any accepted length is out of range.</summary>
    private const int MaxWrittenExponent = 40_000;

    /// <summary>A power of ten above the largest number, whose reciprocal is below the smallest one.</summary>
    private const int MaxDecimalMagnitude = 5_000;

    private const int FractionDigits = 17;

    private static ExtendedFloat Infinity => new(BigInteger.One, InfiniteExponent);

    public bool IsInfinite => BigInteger.Abs(Significand).GetBitLength() + Exponent > InfiniteExponent;

    /// <summary>Parses a decimal or hexadecimal number, or infinity, with the syntax of C's <c>strtold</c>.</summary>
    /// <returns>The number, or null if the text is not a number, or is too large or too small for the format.</returns>
    public static ExtendedFloat? Parse(ReadOnlySpan<byte> text)
    {
        if (text.Length > MaxTextLength) return null;
        int sign = ReadSign(ref text);
        if (Ascii.EqualsIgnoreCase(text, "inf"u8) || Ascii.EqualsIgnoreCase(text, "infinity"u8)) return Infinity;

        bool isHexadecimal = text.StartsWith("0x"u8) || text.StartsWith("0X"u8);
        if (isHexadecimal) text = text[2..];
        int exponentStart = text.IndexOfAny(isHexadecimal ? "pP"u8 : "eE"u8);
        int? written = exponentStart < 0 ? 0 : ParseExponent(text[(exponentStart + 1)..]);
        if (exponentStart >= 0) text = text[..exponentStart];
        if (written is not { } exponent || ParseDigits(text, isHexadecimal, out int fraction) is not { } digits)
        {
            return null;
        }

        if (digits.IsZero) return default(ExtendedFloat);
        ExtendedFloat number = isHexadecimal
            ? Round(sign * digits, BigInteger.One, exponent - (4 * fraction))
            : FromDecimal(sign * digits, exponent - fraction);
        return number.IsInfinite || number.Significand.IsZero ? null : number;
    }

    /// <summary>Returns the rounded sum. It is infinite if it overflows or an operand is infinite.</summary>
    public ExtendedFloat Add(ExtendedFloat other)
    {
        if (IsInfinite || other.IsInfinite) return Infinity;
        int exponent = Math.Min(Exponent, other.Exponent);
        BigInteger sum = (Significand << (Exponent - exponent)) + (other.Significand << (other.Exponent - exponent));
        return sum.IsZero ? default : Round(sum, BigInteger.One, exponent);
    }

    /// <summary>Formats a finite number with up to 17 decimal places, and without an exponent.</summary>
    public byte[] Format()
    {
        BigInteger scaled =
            Divide(BigInteger.Abs(Significand) * BigInteger.Pow(10, FractionDigits), BigInteger.One, Exponent);
        string digits = scaled.ToString(CultureInfo.InvariantCulture).PadLeft(FractionDigits + 1, '0');
        string sign = Significand.Sign < 0 && !scaled.IsZero ? "-" : "";
        string text = $"{sign}{digits[..^FractionDigits]}.{digits[^FractionDigits..]}";
        return Encoding.ASCII.GetBytes(text.TrimEnd('0').TrimEnd('.'));
    }

    private static int ReadSign(ref ReadOnlySpan<byte> text)
    {
        if (text is not [(byte)'+' or (byte)'-', ..]) return 1;
        int sign = text[0] == '-' ? -1 : 1;
        text = text[1..];
        return sign;
    }

    private static int? ParseExponent(ReadOnlySpan<byte> text)
    {
        int sign = ReadSign(ref text);
        if (text.IsEmpty || text.ContainsAnyExceptInRange((byte)'0', (byte)'9')) return null;

        int exponent = 0;
        foreach (byte digit in text) exponent = Math.Min((10 * exponent) + (digit - '0'), MaxWrittenExponent);
        return sign * exponent;
    }

    // Parses digits with an optional point as one integer, and counts the digits after the point.
    private static BigInteger? ParseDigits(ReadOnlySpan<byte> text, bool isHexadecimal, out int fractionLength)
    {
        string digits = Encoding.Latin1.GetString(text);
        int point = digits.IndexOf('.', StringComparison.Ordinal);
        if (point >= 0) digits = digits.Remove(point, 1);
        fractionLength = point < 0 ? 0 : digits.Length - point;
        Func<char, bool> isDigit = isHexadecimal ? char.IsAsciiHexDigit : char.IsAsciiDigit;
        if (digits.Length == 0 || !digits.All(isDigit)) return null;

        // The leading zero keeps a hexadecimal number positive.
        NumberStyles style = isHexadecimal ? NumberStyles.AllowHexSpecifier : NumberStyles.None;
        return BigInteger.Parse("0" + digits, style, CultureInfo.InvariantCulture);
    }

    private static ExtendedFloat FromDecimal(BigInteger digits, int exponent)
    {
        // Do not compute a huge power for a number that is certainly out of range.
        if (Math.Abs(BigInteger.Log10(BigInteger.Abs(digits)) + exponent) > MaxDecimalMagnitude) return Infinity;
        return exponent >= 0
            ? Round(digits * BigInteger.Pow(10, exponent), BigInteger.One, 0)
            : Round(digits, BigInteger.Pow(10, -exponent), 0);
    }

    // Returns the number that is nearest to numerator / denominator × 2^exponent.
    private static ExtendedFloat Round(BigInteger numerator, BigInteger denominator, int exponent)
    {
        var magnitude = BigInteger.Abs(numerator);
        int topBit = (int)(magnitude.GetBitLength() - denominator.GetBitLength());
        if (magnitude << Math.Max(0, -topBit) < denominator << Math.Max(0, topBit)) topBit--;

        int newExponent = Math.Max(exponent + topBit - (SignificandBits - 1), MinExponent);
        return new(numerator.Sign * Divide(magnitude, denominator, exponent - newExponent), newExponent);
    }

    // Returns the integer that is nearest to dividend / divisor × 2^exponent, with ties to even.
    private static BigInteger Divide(BigInteger dividend, BigInteger divisor, int exponent)
    {
        divisor <<= Math.Max(0, -exponent);
        (BigInteger quotient, BigInteger remainder) = BigInteger.DivRem(dividend << Math.Max(0, exponent), divisor);
        int comparison = (2 * remainder).CompareTo(divisor);
        return comparison > 0 || (comparison == 0 && !quotient.IsEven) ? quotient + 1 : quotient;
    }
}
