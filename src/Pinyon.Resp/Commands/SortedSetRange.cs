using Pinyon.Resp.Codec;
using Pinyon.Resp.Collections;

namespace Pinyon.Resp.Commands;

/// <summary>The range that a command such as ZRANGE or ZCOUNT selects, and the command's options.</summary>
internal ref struct SortedSetRange
{
    private RangeKind _kind;
    private long _firstIndex;
    private long _lastIndex;
    private ScoreBound _min;
    private ScoreBound _max;
    private long _offset;
    private long _limit;

    public bool IsReversed { get; private set; }

    public bool WithScores { get; private set; }

    /// <summary>
    /// The number of members for which to reserve memory. A range of scores or members without a limit counts as one
    /// member, because a narrow range must not reserve a whole large set. A longer reply repeats the command.
    /// </summary>
    public readonly long ExpectedCount =>
        _kind is RangeKind.Rank ? RankRange.GetMaxCount(_firstIndex, _lastIndex) : Math.Max(_limit, 1);

    /// <summary>Parses the two ends of a range and the options after them. Returns an error text or null.</summary>
    /// <param name="arguments">The whole command.</param>
    /// <param name="kind">The kind of range, or null if options select the kind and the direction.</param>
    /// <param name="range">The parsed range.</param>
    /// <param name="isReversed">Whether the command's name asks for descending order.</param>
    /// <param name="hasTarget">Whether the command is ZRANGESTORE, which has two keys and returns no scores.</param>
    public static string? Parse(
        CommandArguments arguments,
        RangeKind? kind,
        out SortedSetRange range,
        bool isReversed = false,
        bool hasTarget = false)
    {
        range = new SortedSetRange { _limit = -1, IsReversed = isReversed };
        int first = hasTarget ? 3 : 2;
        if (range.ParseOptions(arguments.Skip(first + 2), kind, hasTarget) is { } error) return error;
        if (range._kind is RangeKind.Rank)
        {
            bool areIntegers = arguments.TryGetInt64(first, out range._firstIndex)
                && arguments.TryGetInt64(first + 1, out range._lastIndex);
            return areIntegers ? null : RespErrors.NotInteger;
        }

        ReadOnlySpan<byte> min = arguments[range.IsReversed ? first + 1 : first];
        ReadOnlySpan<byte> max = arguments[range.IsReversed ? first : first + 1];
        if (range._kind is RangeKind.Score)
        {
            return TryParseScore(min, isMax: false, out range._min) && TryParseScore(max, isMax: true, out range._max)
                ? null
                : "ERR min or max is not a float";
        }

        return TryParseMember(min, isMax: false, out range._min) && TryParseMember(max, isMax: true, out range._max)
            ? null
            : "ERR min or max not valid string range item";
    }

    /// <summary>Returns the ranks of the selected members.</summary>
    public readonly RankRange Resolve(SortedSetCollection set)
    {
        if (_kind is RangeKind.Rank)
        {
            var indexes = RankRange.FromIndexes(_firstIndex, _lastIndex, set.Count);
            return IsReversed ? indexes with { Start = set.Count - indexes.End } : indexes;
        }

        int start = set.GetRank(_min);
        return new RankRange(start, Math.Max(0, set.GetRank(_max) - start)).Slice(_offset, _limit, IsReversed);
    }

    private static bool TryParseScore(ReadOnlySpan<byte> text, bool isMax, out ScoreBound bound)
    {
        bool isExclusive = text.StartsWith("("u8);
        bool isNumber = Scores.TryParseBound(isExclusive ? text[1..] : text, out double score);
        bound = new ScoreBound(score, isAfterEqual: isMax != isExclusive);
        return isNumber;
    }

    private static bool TryParseMember(ReadOnlySpan<byte> text, bool isMax, out ScoreBound bound)
    {
        bound = text switch
        {
            [(byte)'[', .. var member] => new ScoreBound(score: null, member, isAfterEqual: isMax),
            [(byte)'(', .. var member] => new ScoreBound(score: null, member, isAfterEqual: !isMax),
            [(byte)'+'] => new ScoreBound(double.PositiveInfinity, isAfterEqual: true),
            _ => new ScoreBound(double.NegativeInfinity, isAfterEqual: false),
        };
        return text is [(byte)'[' or (byte)'(', ..] or [(byte)'+' or (byte)'-'];
    }

    private string? ParseOptions(scoped CommandArguments options, RangeKind? kind, bool hasTarget)
    {
        bool acceptsDirection = kind is null;
        for (int i = 0; i < options.Count; i++)
        {
            if (!hasTarget && options.Is(i, "WITHSCORES"u8))
            {
                WithScores = true;
            }
            else if (options.Is(i, "LIMIT"u8) && i + 2 < options.Count)
            {
                if (!options.TryGetInt64(++i, out _offset)) return RespErrors.NotInteger;
                if (!options.TryGetInt64(++i, out _limit)) return RespErrors.NotInteger;
            }
            else if (acceptsDirection && !IsReversed && options.Is(i, "REV"u8))
            {
                IsReversed = true;
            }
            else if (kind is null && options.Is(i, "BYSCORE"u8))
            {
                kind = RangeKind.Score;
            }
            else if (kind is null && options.Is(i, "BYLEX"u8))
            {
                kind = RangeKind.Member;
            }
            else
            {
                return RespErrors.Syntax;
            }
        }

        _kind = kind ?? RangeKind.Rank;
        return _kind switch
        {
            RangeKind.Rank when _limit != -1 =>
                "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX",
            RangeKind.Member when WithScores => "ERR syntax error, WITHSCORES not supported in combination with BYLEX",
            _ => null,
        };
    }
}

/// <summary>The meaning of the two arguments that select a range of a sorted set.</summary>
internal enum RangeKind
{
    Rank,

    Score,

    /// <summary>The arguments are compared with the members, which should all have the same score.</summary>
    Member,
}
