namespace Pinyon.Advanced;

/// <summary>A glob pattern that filters the keys of a scan. The <c>default</c> value matches every key.</summary>
/// <remarks>
/// Matching compares bytes, and takes time in proportion to the key's length. Create a pattern once and reuse it.
/// </remarks>
public readonly struct KeyPattern
{
    // The syntax is the glob syntax of Redis:
    //   ?  any one byte      [a-z]   one byte in the set        \x  the literal byte x
    //   *  any bytes         [^a-z]  one byte not in the set
    //
    // The elements before the first star are compared directly. The rest of the pattern is an automaton with one state
    // per element, which reads each byte of the key once and keeps all its possible states as bits. This is the
    // Shift-And algorithm of Baeza-Yates and Gonnet, "A new approach to text searching" (1992). A star lets the state
    // before it stay active.

    /// <summary>The maximum length of a pattern, in bytes.</summary>
    public const int MaxLength = 512;

    /// <summary>The number of the automaton's states that one step processes.</summary>
    internal const int StatesPerWord = 64;

    private const byte Star = (byte)'*';
    private const byte AnyByte = (byte)'?';
    private const byte SetStart = (byte)'[';
    private const byte SetEnd = (byte)']';
    private const byte Negation = (byte)'^';
    private const byte RangeDash = (byte)'-';
    private const byte Escape = (byte)'\\';

    /// <summary>The automaton for the elements after the first star, or null if there are none.</summary>
    private readonly Automaton? _rest;

    internal KeyPattern(ReadOnlyMemory<byte> bytes)
    {
        Bytes = bytes;
        ReadOnlySpan<byte> rest = GetSearchedPart(bytes.Span);
        _rest = rest.IsEmpty ? null : new Automaton(rest);
    }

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
        for (; position < pattern.Length && pattern[position] != Star; key = key[1..])
        {
            if (key.IsEmpty || !MatchesElement(pattern, ref position, key[0])) return false;
        }

        return position == pattern.Length ? key.IsEmpty : _rest?.Matches(key) ?? true;
    }

    /// <summary>Returns whether matching a glob reads the whole key, and not only a prefix.</summary>
    internal static bool Searches(ReadOnlySpan<byte> glob) => !GetSearchedPart(glob).IsEmpty;

    // Returns the part of a pattern that follows its first stars.
    private static ReadOnlySpan<byte> GetSearchedPart(ReadOnlySpan<byte> pattern)
    {
        int position = 0;
        while (position < pattern.Length && pattern[position] != Star) MatchesElement(pattern, ref position, 0);
        return pattern[position..].TrimStart(Star);
    }

    /// <summary>
    /// Returns whether the pattern element at <paramref name="position"/> matches the byte <paramref name="value"/>,
    /// and advances <paramref name="position"/> past that element.
    /// </summary>
    private static bool MatchesElement(ReadOnlySpan<byte> pattern, ref int position, byte value) =>
        pattern[position++] switch
        {
            AnyByte => true,
            SetStart => MatchesSet(pattern, ref position, value),
            Escape when position < pattern.Length => pattern[position++] == value,
            var literal => literal == value,
        };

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

    /// <summary>Matches a pattern that is preceded by a star. State n means that n elements have matched.</summary>
    private sealed class Automaton
    {
        private const int ByteValues = 256;

        /// <summary>For each byte value, a row of words with the states that this value can enter.</summary>
        private readonly ulong[] _entered;

        /// <summary>The states that a star follows.</summary>
        private readonly ulong[] _kept;
        private readonly int _lastState;

        public Automaton(ReadOnlySpan<byte> pattern)
        {
            int words = (pattern.Length / StatesPerWord) + 1;
            _entered = new ulong[ByteValues * words];
            _kept = new ulong[words];
            _kept[0] = 1;
            for (int position = 0; position < pattern.Length;)
            {
                int start = position++;
                if (pattern[start] != Star) _lastState++;
                (int word, int bit) = Math.DivRem(_lastState, StatesPerWord);
                if (pattern[start] == Star)
                {
                    _kept[word] |= 1UL << bit;
                    continue;
                }

                bool isLiteral = pattern[start] is not (AnyByte or SetStart or Escape);
                if (isLiteral) _entered[(pattern[start] * words) + word] |= 1UL << bit;
                for (int value = 0; value < ByteValues && !isLiteral; value++)
                {
                    position = start;
                    bool isMatch = MatchesElement(pattern, ref position, (byte)value);
                    if (isMatch) _entered[(value * words) + word] |= 1UL << bit;
                }
            }
        }

        public bool Matches(ReadOnlySpan<byte> key)
        {
            ReadOnlySpan<ulong> kept = _kept;
            Span<ulong> states = stackalloc ulong[kept.Length];
            states.Clear();
            states[0] = 1;
            foreach (byte value in key)
            {
                ReadOnlySpan<ulong> entered = _entered.AsSpan(value * states.Length, states.Length);
                ulong carry = 0;
                for (int word = 0; word < states.Length; word++)
                {
                    ulong active = states[word];
                    states[word] = (((active << 1) | carry) & entered[word]) | (active & kept[word]);
                    carry = active >> (StatesPerWord - 1);
                }
            }

            return (states[_lastState / StatesPerWord] & (1UL << (_lastState % StatesPerWord))) != 0;
        }
    }
}
