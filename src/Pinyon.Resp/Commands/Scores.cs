using System.Buffers;
using System.Globalization;
using System.Text;
using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Commands;

/// <summary>Parses and writes the scores of sorted sets by the rules of Redis 7.0.</summary>
internal static class Scores
{
    /// <summary>The length of the longest formatted score, such as <c>-1.2345678901234567e-308</c>.</summary>
    public const int MaxTextLength = 24;

    /// <summary>The smallest number that is written with an exponent because it has more than 17 digits.</summary>
    private const double MinExponentialScore = 1e17;

    private const NumberStyles DecimalStyle =
        NumberStyles.AllowLeadingSign | NumberStyles.AllowDecimalPoint | NumberStyles.AllowExponent;

    private static readonly SearchValues<byte> DecimalCharacters = SearchValues.Create("0123456789+-.eE"u8);

    /// <summary>Parses a score or a weight. A number that is too large or too small for a double is invalid.</summary>
    public static bool TryParse(ReadOnlySpan<byte> text, out double score) =>
        TryParseNumber(text, out score, out bool isOutOfRange) && !isOutOfRange;

    /// <summary>
    /// Parses one end of a score range, for which Redis is more tolerant: an empty text is 0, leading white space is
    /// skipped, a zero byte ends the text, and a number that is out of range is rounded to 0 or to infinity.
    /// </summary>
    public static bool TryParseBound(ReadOnlySpan<byte> text, out double score)
    {
        score = 0;
        if (text.IndexOf((byte)0) is >= 0 and int end) text = text[..end];
        return text.IsEmpty || TryParseNumber(text.TrimStart(" \t\n\v\f\r"u8), out score, out _);
    }

    /// <summary>Returns the score to store. As in a small sorted set of Redis, -0 becomes 0.</summary>
    public static double Normalize(double score) => score == 0 ? 0 : score;

    /// <summary>Writes a score as a double in RESP3, and as a bulk string in RESP2.</summary>
    public static void WriteScore(this RespWriter reply, double score)
    {
        ReadOnlySpan<byte> text = Format(score, stackalloc byte[MaxTextLength]);
        if (reply.Protocol is RespProtocol.Resp2)
        {
            reply.WriteBulkString(text);
            return;
        }

        reply.WriteRaw(","u8);
        reply.WriteRaw(text);
        reply.WriteLineEnd();
    }

    /// <summary>Formats a score like C's <c>%.17g</c>, using a buffer of <see cref="MaxTextLength"/> bytes.</summary>
    public static ReadOnlySpan<byte> Format(double score, Span<byte> buffer)
    {
        if (double.IsInfinity(score)) return score > 0 ? "inf"u8 : "-inf"u8;
        if (score == 0) return double.IsNegative(score) ? "-0"u8 : "0"u8;

        // Most scores are whole numbers, which are much faster to format as integers.
        int length;
        if (double.IsInteger(score) && Math.Abs(score) < MinExponentialScore)
        {
            ((long)score).TryFormat(buffer, out length, provider: CultureInfo.InvariantCulture);
        }
        else
        {
            score.TryFormat(buffer, out length, "g17", CultureInfo.InvariantCulture);
        }

        return buffer[..length];
    }

    // Parses a whole text with the syntax of C's strtod, except NaN.
    private static bool TryParseNumber(ReadOnlySpan<byte> text, out double number, out bool isOutOfRange)
    {
        isOutOfRange = false;
        if (RespNumbers.TryParseInt64(text, out long integer))
        {
            number = integer;
            return true;
        }

        if (!text.ContainsAnyExcept(DecimalCharacters))
        {
            if (!double.TryParse(text, DecimalStyle, CultureInfo.InvariantCulture, out number)) return false;
            ReadOnlySpan<byte> digits = text.IndexOfAny("eE"u8) is >= 0 and int end ? text[..end] : text;
            isOutOfRange = number == 0 ? digits.ContainsAnyInRange((byte)'1', (byte)'9') : double.IsInfinity(number);
            return true;
        }

        number = text.StartsWith("-"u8) ? double.NegativeInfinity : double.PositiveInfinity;
        ReadOnlySpan<byte> unsigned = text is [(byte)'+' or (byte)'-', ..] ? text[1..] : text;
        if (Ascii.EqualsIgnoreCase(unsigned, "inf"u8) || Ascii.EqualsIgnoreCase(unsigned, "infinity"u8)) return true;

        // Only a hexadecimal number remains.
        if (ExtendedFloat.Parse(text) is not { } exact) return false;
        number = Math.CopySign(Math.ScaleB((double)(Int128)exact.Significand, exact.Exponent), number);
        isOutOfRange = number == 0 ? !exact.Significand.IsZero : double.IsInfinity(number);
        return true;
    }
}
