namespace Pinyon.Resp.Codec;

/// <summary>Parses numbers by the rules of Redis.</summary>
internal static class RespNumbers
{
    private const int MaxDigits = 19;

    /// <summary>
    /// Parses a decimal integer in its canonical form: no spaces, plus sign or leading zeros, and no negative zero.
    /// </summary>
    public static bool TryParseInt64(ReadOnlySpan<byte> text, out long value)
    {
        value = 0;
        bool isNegative = text is [(byte)'-', ..];
        ReadOnlySpan<byte> digits = isNegative ? text[1..] : text;
        if (digits.Length is 0 or > MaxDigits) return false;
        if (digits[0] == '0') return text.Length == 1;

        ulong magnitude = 0;
        foreach (byte character in digits)
        {
            uint digit = (uint)(character - '0');
            if (digit > 9) return false;
            magnitude = (magnitude * 10) + digit;
        }

        ulong maxMagnitude = isNegative ? 1UL << 63 : long.MaxValue;
        if (magnitude > maxMagnitude) return false;
        value = isNegative ? -(long)magnitude : (long)magnitude;
        return true;
    }
}
