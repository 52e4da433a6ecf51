namespace Pinyon.Advanced;

/// <summary>A glob pattern that filters the keys of a scan. The <c>default</c> value matches every key.</summary>
/// <remarks>
/// Matching compares bytes. A pattern of n bytes and a key of m bytes take at most n × m steps, which is why the length
/// of a pattern is limited.
/// </remarks>
public readonly struct KeyPattern
{
    // The syntax is the glob syntax of Redis:
    //   ?  any one byte      [a-z]   one byte in the set        \x  the literal byte x
    //   *  any bytes         [^a-z]  one byte not in the set
    //
    // On a mismatch, the matcher backtracks only to the most recent star, which then consumes one more byte. Earlier
    // stars need no backtracking: the text between two stars was matched at its earliest position, and a later position
    // would only leave less of the key for the rest. This avoids recursion and exponential running time.

    /// <summary>The maximum length of a pattern, in bytes.</summary>
    public const int MaxLength = 512;

    private const byte Star = (byte)'*';
    private const byte AnyByte = (byte)'?';
    private const byte SetStart = (byte)'[';
    private const byte SetEnd = (byte)']';
    private const byte Negation = (byte)'^';
    private const byte RangeDash = (byte)'-';
    private const byte Escape = (byte)'\\';

    internal KeyPattern(ReadOnlyMemory<byte> bytes) => Bytes = bytes;

    /// <summary>The UTF-8 bytes of the glob, as sent to other members. An empty pattern matches every key.</summary>
    internal ReadOnlyMemory<byte> Bytes { get; }

    /// <summary>
    /// Creates a pattern from a glob. The glob can contain <c>*</c>, <c>?</c>, <c>[a-z]</c>, <c>[^a-z]</c>, and
    /// <c>\</c> to escape the next byte.
    /// </summary>
    /// <param name="text">
    /// The glob, at most <see cref="MaxLength"/> bytes in UTF-8. An empty string matches every key.
    /// </param>
    /// <exception cref="ArgumentException">
    /// <paramref name="text"/> is too long or contains an unpaired surrogate.
    /// </exception>
    public static KeyPattern Glob(string text) => new(ValidateLength(StrictUtf8.GetBytes(text)));

    /// <summary>Creates a pattern that matches the keys that start with <paramref name="text"/>.</summary>
    /// <param name="text">
    /// The literal prefix. After glob characters are escaped, it must be shorter than <see cref="MaxLength"/> bytes.
    /// </param>
    /// <exception cref="ArgumentException">
    /// <paramref name="text"/> is too long or contains an unpaired surrogate.
    /// </exception>
    public static KeyPattern StartingWith(string text)
    {
        List<byte> bytes = [];
        foreach (byte b in StrictUtf8.GetBytes(text))
        {
            if (b is Star or AnyByte or SetStart or Escape) bytes.Add(Escape);
            bytes.Add(b);
        }

        bytes.Add(Star);
        return new(ValidateLength([.. bytes]));
    }

    /// <summary>Returns whether <paramref name="key"/> matches the pattern.</summary>
    public bool Matches(ReadOnlySpan<byte> key)
    {
        ReadOnlySpan<byte> pattern = Bytes.Span;
        if (pattern.IsEmpty) return true;

        int position = 0;
        int afterStar = -1;
        int starMatchEnd = 0;
        for (int i = 0; i < key.Length;)
        {
            if (position < pattern.Length && pattern[position] == Star)
            {
                afterStar = ++position;
                starMatchEnd = i;
            }
            else if (position < pattern.Length && MatchesElement(pattern, ref position, key[i]))
            {
                i++;
            }
            else if (afterStar >= 0)
            {
                position = afterStar;
                i = ++starMatchEnd;
            }
            else
            {
                return false;
            }
        }

        return pattern[position..].TrimStart(Star).IsEmpty;
    }

    /// <summary>
    /// Returns whether the pattern element at <paramref name="position"/> matches the byte <paramref name="value"/>. On
    /// a match, advances <paramref name="position"/> past that element.
    /// </summary>
    private static bool MatchesElement(ReadOnlySpan<byte> pattern, ref int position, byte value)
    {
        int next = position;
        bool isMatch = pattern[next++] switch
        {
            AnyByte => true,
            SetStart => MatchesSet(pattern, ref next, value),
            Escape when next < pattern.Length => pattern[next++] == value,
            var literal => literal == value,
        };
        position = isMatch ? next : position;
        return isMatch;
    }

    // Matches one byte against a set such as [a-z]. As in Redis, a set without a closing bracket extends to the end of
    // the pattern, an escaped byte does not start a range, and any byte can end a range, even a closing bracket.
    private static bool MatchesSet(ReadOnlySpan<byte> pattern, ref int position, byte value)
    {
        bool isNegated = position < pattern.Length && pattern[position] == Negation;
        if (isNegated) position++;
        bool isIn = false;
        while (position < pattern.Length && pattern[position] != SetEnd)
        {
            bool isEscaped = pattern[position] == Escape && position + 1 < pattern.Length;
            if (isEscaped) position++;
            byte low = pattern[position++];
            byte high = low;
            if (!isEscaped && pattern[position..] is [RangeDash, _, ..])
            {
                high = pattern[position + 1];
                position += 2;
            }

            isIn |= value >= Math.Min(low, high) && value <= Math.Max(low, high);
        }

        if (position < pattern.Length) position++;
        return isIn != isNegated;
    }

    private static byte[] ValidateLength(byte[] bytes) => bytes.Length <= MaxLength
        ? bytes
        : throw new ArgumentException($"A pattern must have at most {MaxLength} bytes.", nameof(bytes));
}
