using Pinyon.Resp.Codec;
using Pinyon.Resp.Collections;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Values;
using static Pinyon.Resp.Commands.CollectionHandlers;
using static Pinyon.Resp.Connections.CommandFlags;

namespace Pinyon.Resp.Commands;

/// <summary>The commands on single members of a sorted set, and the steps that all sorted set commands share.</summary>
internal static class SortedSetCommands
{
    /// <summary>The letter that enables the events of sorted sets in <c>notify-keyspace-events</c>.</summary>
    public const char EventClass = 'z';

    private static readonly KeyspaceEvent AddEvent = new("zadd", EventClass);
    private static readonly KeyspaceEvent IncrementEvent = new("zincr", EventClass);
    private static readonly KeyspaceEvent RemoveEvent = new("zrem", EventClass);

    public static Command[] Rows { get; } =
    [
        Row("zadd", -4, Write | DenyOom | Fast, "Adds members or changes their scores.",
            static (arguments, keyspace, reply) => Add(arguments, increments: false, keyspace, reply)),
        Row("zincrby", 4, Write | DenyOom | Fast, "Adds a number to a member's score.",
            static (arguments, keyspace, reply) => Add(arguments, increments: true, keyspace, reply)),
        Row("zrem", -3, Write | Fast, "Removes members.", Remove),
        Row("zcard", 2, ReadOnly | Fast, "Counts the members.", Count),
        Row("zscore", 3, ReadOnly | Fast, "Returns a member's score.", GetScores),
        Row("zmscore", -3, ReadOnly | Fast, "Returns the scores of several members.", GetScoreArray),
        Row("zrank", -3, ReadOnly | Fast, "Returns a member's rank, counted from the lowest score.",
            static (arguments, keyspace, reply) => GetRank(arguments, isReversed: false, keyspace, reply)),
        Row("zrevrank", -3, ReadOnly | Fast, "Returns a member's rank, counted from the highest score.",
            static (arguments, keyspace, reply) => GetRank(arguments, isReversed: true, keyspace, reply)),
        new DataCommand("zrandmember", -2, ReadOnly, "Returns random members.", Handle(GetRandom))
        {
            ReturnedItems = RandomCount.CountItems,
        },
        new DataCommand("zscan", -3, ReadOnly, "Returns the next page of members and scores.", Handle(Scan))
        {
            ReturnedItems = ScanOptions.CountItems,
        },
    ];

    /// <summary>Writes an array of members in the given layout.</summary>
    public static void WriteMembers(ItemRange members, ScoreLayout layout, Keyspace keyspace, RespWriter reply)
    {
        WriteHeader(members.Count, layout, reply);
        foreach (Item member in members) WriteMember(member.Name, member.Score, layout, keyspace, reply);
    }

    /// <summary>Returns the layout of a reply to a command that accepts <c>WITHSCORES</c>.</summary>
    public static ScoreLayout GetLayout(bool withScores, RespWriter reply)
    {
        if (!withScores) return ScoreLayout.None;
        return reply.Protocol is RespProtocol.Resp3 ? ScoreLayout.Pairs : ScoreLayout.Alternating;
    }

    /// <summary>Begins a reply whose members are written with <see cref="WriteMember"/>.</summary>
    public static void WriteHeader(int members, ScoreLayout layout, RespWriter reply) =>
        reply.WriteArrayHeader(layout is ScoreLayout.Alternating ? 2 * members : members);

    public static void WriteMember(
        ReadOnlySpan<byte> name, double score, ScoreLayout layout, in Keyspace keyspace, RespWriter reply)
    {
        if (layout is ScoreLayout.Pairs) reply.WriteArrayHeader(2);
        WriteStored(name, keyspace, reply);
        if (layout is not ScoreLayout.None) reply.WriteScore(score);
    }

    private static void WriteScoreOrNull(double? score, RespWriter reply)
    {
        if (score is { } value) reply.WriteScore(value);
        else reply.WriteNull();
    }

    private static string? Add(CommandArguments arguments, bool increments, Keyspace keyspace, RespWriter reply)
    {
        if (AddOptions.Parse(arguments, increments, out AddOptions options) is { } error) return error;

        using var set = SortedSetCollection.Open(keyspace, arguments[1], OpenMode.Write);
        int oldCount = set.Count;
        int changed = 0;
        double? lastScore = null;
        for (int i = options.FirstScore; i < arguments.Count; i += 2)
        {
            _ = Scores.TryParse(arguments[i], out double score);
            double? oldScore = set.GetScore(arguments[i + 1]);
            if (options.Increments && oldScore is { } addend) score += addend;
            if (!options.Allows(oldScore, score)) continue;
            if (double.IsNaN(score)) return "ERR resulting score is not a number (NaN)";

            lastScore = score;
            if (score == oldScore) continue;
            set.Set(arguments[i + 1], Scores.Normalize(score));
            changed++;
        }

        if (options.Increments) WriteScoreOrNull(lastScore, reply);
        else reply.WriteInteger(options.CountsChanges ? changed : set.Count - oldCount);
        KeyspaceEvent change = options.Increments ? IncrementEvent : AddEvent;
        return changed == 0 ? null : Commit(set, change, arguments[1], keyspace);
    }

    private static string? Remove(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        using var set = SortedSetCollection.Open(keyspace, arguments[1], OpenMode.Write);
        int oldCount = set.Count;
        for (int i = 2; i < arguments.Count; i++) set.Remove(arguments[i]);
        reply.WriteInteger(oldCount - set.Count);
        return set.Count == oldCount ? null : Commit(set, RemoveEvent, arguments[1], keyspace);
    }

    private static string? Count(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        using var set = SortedSetCollection.Open(keyspace, arguments[1], OpenMode.Read);
        reply.WriteInteger(set.Count);
        return null;
    }

    private static string? GetScoreArray(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        reply.WriteArrayHeader(arguments.Count - 2);
        return GetScores(arguments, keyspace, reply);
    }

    private static string? GetScores(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        using var set = SortedSetCollection.Open(keyspace, arguments[1], OpenMode.Read);
        for (int i = 2; i < arguments.Count; i++) WriteScoreOrNull(set.GetScore(arguments[i]), reply);
        return null;
    }

    private static string? GetRank(CommandArguments arguments, bool isReversed, Keyspace keyspace, RespWriter reply)
    {
        bool withScore = arguments.Count == 4 && arguments.Is(3, "WITHSCORE"u8);
        if (arguments.Count > 3 && !withScore) return RespErrors.WrongArity(isReversed ? "zrevrank" : "zrank");

        using var set = SortedSetCollection.Open(keyspace, arguments[1], OpenMode.Read);
        if (set.GetScore(arguments[2]) is not { } score)
        {
            if (withScore) reply.WriteNullArray();
            else reply.WriteNull();
            return null;
        }

        int rank = set.GetRank(new ScoreBound(score, arguments[2], isAfterEqual: false));
        if (withScore) reply.WriteArrayHeader(2);
        reply.WriteInteger(isReversed ? set.Count - 1 - rank : rank);
        if (withScore) reply.WriteScore(score);
        return null;
    }

    private static string? GetRandom(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        bool hasCount = arguments.Count > 2;
        var count = new RandomCount(1, WithValues: false);
        if (hasCount && RandomCount.Parse(arguments, "WITHSCORES"u8, out count) is { } error) return error;

        using var set = SortedSetCollection.Open(keyspace, arguments[1], OpenMode.Read);
        int[] ranks = count.PickIndexes(set.Count, set.Heap);
        ScoreLayout layout = GetLayout(count.WithValues, reply);
        if (hasCount) WriteHeader(ranks.Length, layout, reply);
        else if (ranks.Length == 0) reply.WriteNull();

        foreach (int rank in ranks)
        {
            Item member = set[rank];
            WriteMember(member.Name, member.Score, layout, keyspace, reply);
        }

        return null;
    }

    private static string? Scan(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (ScanOptions.ParseCursor(arguments[2], out ulong cursor) is { } cursorError) return cursorError;

        // As in Redis, the options of a missing key's scan may be invalid.
        using var set = SortedSetCollection.Open(keyspace, arguments[1], OpenMode.Read);
        string? error = ScanOptions.Parse(arguments, EntryType.SortedSet, out ScanOptions options);
        if (error is not null && set.Count > 0) return error;

        ItemRange page = set.Scan(ref cursor, options.Count);
        WriteScanHeader(page, cursor, options, withValues: true, reply);
        Span<byte> buffer = stackalloc byte[Scores.MaxTextLength];
        foreach (Item member in page)
        {
            if (!options.Matches(member.Name)) continue;
            WriteStored(member.Name, keyspace, reply);
            reply.WriteBulkString(Scores.Format(member.Score, buffer));
        }

        return null;
    }
}
