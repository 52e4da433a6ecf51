namespace Pinyon.Resp.Scripting.Lua;

/// <summary>
/// Matches the patterns of Lua's string library, as section 5.4.1 of the Lua 5.1 manual defines them. Lua's own matcher
/// cannot be interrupted, and can backtrack for years. This one gives up after a number of steps.
/// </summary>
/// <param name="text">The text to search.</param>
/// <param name="pattern">The pattern.</param>
/// <param name="captures">Receives the captures, and limits their number.</param>
/// <param name="maxSteps">The number of comparisons after which the search fails with an <see cref="Error"/>.</param>
internal ref struct LuaPattern(
    ReadOnlySpan<byte> text, ReadOnlySpan<byte> pattern, Span<(int Start, int Length)> captures, long maxSteps)
{
    /// <summary>The length of a capture of the form <c>()</c>, whose value is its position.</summary>
    public const int PositionCapture = -2;

    private const int OpenCapture = -1;
    private const int NoMatch = -1;
    private const int MaxDepth = 200;

    private readonly ReadOnlySpan<byte> _text = text;
    private readonly ReadOnlySpan<byte> _pattern = pattern;
    private readonly Span<(int Start, int Length)> _captures = captures;
    private int _depth;

    public int CaptureCount { get; private set; }

    public long Steps { get; private set; }

    /// <summary>The reason why the search was given up, or null.</summary>
    public string? Error { get; private set; }

    /// <summary>Finds the first match at or after <paramref name="start"/>, and moves that position to it.</summary>
    /// <returns>The position after the match, or a negative number.</returns>
    public int Find(ref int start, bool isPlain)
    {
        bool isAnchored = !isPlain && _pattern is [(byte)'^', ..];
        for (; start <= _text.Length && Error is null; start++)
        {
            int end = isPlain ? MatchLiteral(start, _pattern) : Match(start, isAnchored ? 1 : 0);
            if (end >= 0) return FindOpenCapture() < 0 ? end : Fail("unfinished capture");
            if (isAnchored) break;
        }

        return NoMatch;
    }

    private static bool IsInClass(byte value, byte name)
    {
        char character = (char)value;
        bool? isMember = (char)(name | 0x20) switch
        {
            'a' => char.IsAsciiLetter(character),
            'c' => value is < 32 or 127,
            'd' => char.IsAsciiDigit(character),
            'l' => char.IsAsciiLetterLower(character),
            'p' => value is > 32 and < 127 && !char.IsAsciiLetterOrDigit(character),
            's' => character is ' ' or (>= '\t' and <= '\r'),
            'u' => char.IsAsciiLetterUpper(character),
            'w' => char.IsAsciiLetterOrDigit(character),
            'x' => char.IsAsciiHexDigit(character),
            'z' => value == 0,
            _ => null,
        };
        return isMember is null ? value == name : isMember != char.IsAsciiLetterUpper((char)name);
    }

    // An item is a character, a dot, a class such as %d, or a set in brackets.
    private static bool IsInItem(byte value, ReadOnlySpan<byte> item) => item switch
    {
        [(byte)'.'] => true,
        [(byte)'%', var name] => IsInClass(value, name),
        [(byte)'[', (byte)'^', .. var set, _] => !IsInSet(value, set),
        [(byte)'[', .. var set, _] => IsInSet(value, set),
        _ => value == item[0],
    };

    private static bool IsInSet(byte value, ReadOnlySpan<byte> set)
    {
        while (!set.IsEmpty)
        {
            (bool isMember, int length) = set switch
            {
                [(byte)'%', var name, ..] => (IsInClass(value, name), 2),
                [var low, (byte)'-', var high, ..] => (low <= value && value <= high, 3),
                _ => (value == set[0], 1),
            };
            if (isMember) return true;
            set = set[length..];
        }

        return false;
    }

    // Matches the pattern from an index on against the text from a position on, and returns the end of the match.
    private int Match(int position, int index)
    {
        if (_depth == MaxDepth) return Fail("pattern too complex");
        _depth++;
        while (position >= 0 && index < _pattern.Length) position = Spend(1) ? MatchNext(position, ref index) : NoMatch;
        _depth--;
        return position;
    }

    // Matches one element and advances the index. An element that can backtrack also matches the rest of the pattern.
    private int MatchNext(int position, ref int index)
    {
        int first = index;
        switch (_pattern[first..])
        {
            case [(byte)'$']:
                index++;
                return position == _text.Length ? position : NoMatch;
            case [(byte)'(' or (byte)')', ..]:
                index = _pattern.Length;
                return _pattern[first] == '(' ? StartCapture(position, first + 1) : EndCapture(position, first + 1);
            case [(byte)'%', (byte)'b', .. var rest]:
                index += 4;
                return rest.Length < 2 ? Fail("unbalanced pattern") : MatchBalanced(position, rest[0], rest[1]);
            case [(byte)'%', (byte)'f', .. var rest]:
                index += 2;
                if (rest is not [(byte)'[', ..]) return Fail("missing '[' after '%f' in pattern");
                return TryReadItem(ref index, out ReadOnlySpan<byte> set) ? MatchFrontier(position, set) : NoMatch;
            case [(byte)'%', >= (byte)'0' and <= (byte)'9' and var digit, ..]:
                index += 2;
                return MatchCapture(position, digit - '1');
        }

        if (!TryReadItem(ref index, out ReadOnlySpan<byte> item)) return NoMatch;
        if (_pattern[index..] is not [(byte)'*' or (byte)'+' or (byte)'-' or (byte)'?', ..])
        {
            return Accepts(position, item) ? position + 1 : NoMatch;
        }

        int quantifier = index;
        index = _pattern.Length;
        return MatchRepeated(position, item, quantifier);
    }

    private int MatchRepeated(int position, ReadOnlySpan<byte> item, int quantifierIndex)
    {
        char quantifier = (char)_pattern[quantifierIndex];
        int end;
        if (quantifier is '-')
        {
            while ((end = Match(position, quantifierIndex + 1)) < 0 && Accepts(position, item)) position++;
            return end;
        }

        int count = 0;
        int maxCount = quantifier is '?' ? 1 : int.MaxValue;
        while (count < maxCount && Accepts(position + count, item)) count++;
        for (int minCount = quantifier is '+' ? 1 : 0; count >= minCount && Error is null; count--)
        {
            if ((end = Match(position + count, quantifierIndex + 1)) >= 0) return end;
        }

        return NoMatch;
    }

    private int StartCapture(int position, int index)
    {
        if (CaptureCount == _captures.Length) return Fail("too many captures");
        bool isPosition = _pattern[index..] is [(byte)')', ..];
        _captures[CaptureCount++] = (position, isPosition ? PositionCapture : OpenCapture);
        int end = Match(position, isPosition ? index + 1 : index);
        if (end < 0) CaptureCount--;
        return end;
    }

    private int EndCapture(int position, int index)
    {
        int open = FindOpenCapture();
        if (open < 0) return Fail("invalid pattern capture");
        _captures[open].Length = position - _captures[open].Start;
        int end = Match(position, index);
        if (end < 0) _captures[open].Length = OpenCapture;
        return end;
    }

    private readonly int FindOpenCapture()
    {
        int number = CaptureCount - 1;
        while (number >= 0 && _captures[number].Length != OpenCapture) number--;
        return number;
    }

    private int MatchCapture(int position, int number) => (uint)number < CaptureCount && _captures[number].Length >= 0
        ? MatchLiteral(position, _text.Slice(_captures[number].Start, _captures[number].Length))
        : Fail("invalid capture index");

    private int MatchLiteral(int position, ReadOnlySpan<byte> literal)
    {
        int length = _text[position..].CommonPrefixLength(literal);
        return Spend(1 + (length / 16)) && length == literal.Length ? position + length : NoMatch;
    }

    private int MatchBalanced(int position, byte opener, byte closer)
    {
        if (position == _text.Length || _text[position] != opener) return NoMatch;
        for (int open = 1; ++position < _text.Length && Spend(1);)
        {
            if (_text[position] == closer) open--;
            else if (_text[position] == opener) open++;
            if (open == 0) return position + 1;
        }

        return NoMatch;
    }

    private readonly int MatchFrontier(int position, ReadOnlySpan<byte> set)
    {
        byte previous = position > 0 ? _text[position - 1] : default;
        byte next = position < _text.Length ? _text[position] : default;
        return !IsInItem(previous, set) && IsInItem(next, set) ? position : NoMatch;
    }

    private bool TryReadItem(scoped ref int index, out ReadOnlySpan<byte> item)
    {
        ReadOnlySpan<byte> rest = _pattern[index..];
        int length = rest[0] == '%' ? 2 : 1;
        if (rest[0] == '[')
        {
            // The first character of a set does not end it, even if it is a bracket.
            length = rest is [_, (byte)'^', ..] ? 2 : 1;
            do length += rest[length..] is [(byte)'%', ..] ? 2 : 1;
            while (length < rest.Length && rest[length] != ']');
            length++;
        }

        item = rest[..Math.Min(length, rest.Length)];
        index += length;
        if (length > rest.Length) Fail($"malformed pattern ({(rest[0] == '%' ? "ends with '%'" : "missing ']'")})");
        return Spend(length - 1);
    }

    private bool Accepts(int position, ReadOnlySpan<byte> item) =>
        position < _text.Length && Spend(item.Length) && IsInItem(_text[position], item);

    private bool Spend(int steps)
    {
        Steps += steps;
        if (Steps > maxSteps) Fail("pattern matching took too many steps");
        return Error is null;
    }

    private int Fail(string error)
    {
        Error ??= error;
        return NoMatch;
    }
}
