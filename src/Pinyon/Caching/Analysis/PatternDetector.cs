using System.Buffers;

namespace Pinyon.Analysis;

/// <summary>Turns a key, such as <c>user:42:cart</c>, into a pattern, such as <c>user:*:cart</c>.</summary>
/// <remarks>
/// A key is split into segments at its punctuation. A segment becomes a star if it is not a plain word, or if it is the
/// last one and there is no star yet. These rules need no state, so all nodes agree. Identifiers that are words, as in
/// <c>user:alice:cart</c>, are learned: a prefix that has many different successors becomes a <i>variable prefix</i>,
/// whose next segment is always a star. The pattern of a pattern is the pattern itself. Both steps follow the log
/// parser Drain (He et al., 2017).
/// </remarks>
internal sealed class PatternDetector
{
    /// <summary>The size of a buffer that holds any pattern.</summary>
    public const int MaxLength = MaxExaminedBytes + MaxSegments;

    /// <summary>The number of different successors with which a prefix becomes variable.</summary>
    public const int MaxSuccessors = 64;

    private const int MaxVariablePrefixes = 32;
    private const int MaxSegments = 8;
    private const int MaxWordLength = 48;
    private const int MaxExaminedBytes = 128;

    // The output cache of ASP.NET Core separates segments with the byte 1E.
    private static readonly SearchValues<byte> Separators = SearchValues.Create(":/|#?&=;,\u001e"u8);

    // These characters occur inside names and GUIDs, so they separate only the segments of a key that has no other.
    private static readonly SearchValues<byte> WeakSeparators = SearchValues.Create("_-. "u8);

    private static readonly SearchValues<byte> WordBytes =
        SearchValues.Create("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_-. {}"u8);

    private static readonly SearchValues<byte> Digits = SearchValues.Create("0123456789"u8);

    private readonly HashSet<string> _variablePrefixes = new(StringComparer.Ordinal);

    public IReadOnlyCollection<string> VariablePrefixes => _variablePrefixes;

    public bool TryAddVariablePrefix(string prefix) =>
        _variablePrefixes.Count < MaxVariablePrefixes && _variablePrefixes.Add(prefix);

    /// <summary>Writes a key's pattern into a buffer of <see cref="MaxLength"/>, and returns the pattern.</summary>
    public ReadOnlySpan<char> Detect(scoped ReadOnlySpan<byte> key, Span<char> buffer)
    {
        key = key[..Math.Min(key.Length, MaxExaminedBytes)];
        bool hasSeparator = key.ContainsAny(Separators);
        if (!hasSeparator && !key.ContainsAny(WeakSeparators)) return DetectNumberedName(key, buffer);

        SearchValues<byte> separators = hasSeparator ? Separators : WeakSeparators;
        int length = 0;
        bool hasStar = false;
        bool hasWord = false;
        for (int number = 1; ; number++)
        {
            int end = number < MaxSegments ? key.IndexOfAny(separators) : -1;
            ReadOnlySpan<byte> segment = end < 0 ? key : key[..end];
            bool mayBeWord = end >= 0 || (hasStar && number < MaxSegments);
            bool isVariable = _variablePrefixes.Count > 0
                && _variablePrefixes.GetAlternateLookup<ReadOnlySpan<char>>().Contains(buffer[..length]);
            bool isWord = mayBeWord && !isVariable && IsWord(segment, isFirst: number == 1);
            ReadOnlySpan<byte> kept = isWord ? segment : GetLeadingName(isVariable ? [] : segment);
            foreach (byte letter in kept) buffer[length++] = (char)letter;
            if (!isWord) buffer[length++] = '*';
            hasWord |= !kept.IsEmpty;
            hasStar |= !isWord;

            // After a star, a weak separator is probably part of the identifier.
            bool isComplete = end < 0 || (hasStar && separators == WeakSeparators);
            if (isComplete) return hasWord ? buffer[..length] : PatternTable.OtherKeys;
            buffer[length++] = key[end] < ' ' ? '?' : (char)key[end];
            key = key[(end + 1)..];
        }
    }

    /// <summary>Makes a prefix of a new pattern variable, if it has too many successors in all patterns.</summary>
    public bool TryLearn(string pattern, IReadOnlyCollection<string> patterns)
    {
        if (patterns.Count < MaxSuccessors) return false;

        SearchValues<byte> separators = pattern.Any(c => Separators.Contains((byte)c)) ? Separators : WeakSeparators;
        for (int length = 1; length < pattern.Length; length++)
        {
            if (!separators.Contains((byte)pattern[length - 1])) continue;

            string prefix = pattern[..length];
            int successors = patterns
                .Where(other => other.StartsWith(prefix, StringComparison.Ordinal))
                .Select(other => string.Concat(other.Skip(prefix.Length).TakeWhile(c => !separators.Contains((byte)c))))
                .Distinct(StringComparer.Ordinal)
                .Count();
            if (successors >= MaxSuccessors) return TryAddVariablePrefix(prefix);
        }

        return false;
    }

    // A version, such as "v2", counts as a word. So does a first segment with few digits, such as "oauth2".
    private static bool IsWord(ReadOnlySpan<byte> segment, bool isFirst = false)
    {
        if (segment.Length > MaxWordLength) return false;
        if (!segment.ContainsAnyExcept(WordBytes)) return true;

        int digits = segment.CountAny(Digits);
        if (segment.CountAny(WordBytes) + digits < segment.Length) return false;
        if (segment is [(byte)'v', _]) return true;
        return isFirst && digits <= 2 && !Digits.Contains(segment[0]) && GetLeadingName(segment).IsEmpty;
    }

    // Returns "user_" for "user_42", and nothing for a segment that does not start with such a name.
    private static ReadOnlySpan<byte> GetLeadingName(ReadOnlySpan<byte> segment)
    {
        int letters = Math.Clamp(segment.IndexOfAnyExcept(WordBytes), 0, MaxWordLength);
        return segment[..(segment[..letters].LastIndexOfAny("_."u8) + 1)];
    }

    // Turns "key42" into "key*".
    private static ReadOnlySpan<char> DetectNumberedName(scoped ReadOnlySpan<byte> key, Span<char> buffer)
    {
        ReadOnlySpan<byte> name = key.TrimEnd("0123456789*"u8);
        if (name.Length == key.Length || !IsWord(name)) return PatternTable.OtherKeys;

        for (int i = 0; i < name.Length; i++) buffer[i] = (char)name[i];
        buffer[name.Length] = '*';
        return buffer[..(name.Length + 1)];
    }
}
