using Pinyon.Resp.Codec;
using Pinyon.Resp.Collections;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using static Pinyon.Resp.Commands.CollectionHandlers;
using static Pinyon.Resp.Commands.SortedSetCommands;
using static Pinyon.Resp.Connections.CommandFlags;

namespace Pinyon.Resp.Commands;

/// <summary>The commands that read, copy, remove or pop consecutive members of a sorted set.</summary>
internal static class SortedSetRangeCommands
{
    private const RespPermissions ReadAndWrite = RespPermissions.Read | RespPermissions.Write;

    private static readonly KeyspaceEvent StoreEvent = new("zrangestore", EventClass);
    private static readonly KeyspaceEvent PopMinEvent = new("zpopmin", EventClass);
    private static readonly KeyspaceEvent PopMaxEvent = new("zpopmax", EventClass);

    public static Command[] Rows { get; } =
    [
        ReadRow("zrange", "Returns a range by rank, by score or by member.", kind: null),
        ReadRow("zrangebyscore", "Returns a range by score.", RangeKind.Score),
        ReadRow("zrangebylex", "Returns a range by member.", RangeKind.Member),
        ReadRow("zrevrange", "Returns a range by rank in reverse order.", RangeKind.Rank, isReversed: true),
        ReadRow("zrevrangebyscore", "Returns a range by score in reverse order.", RangeKind.Score, isReversed: true),
        ReadRow("zrevrangebylex", "Returns a range by member in reverse order.", RangeKind.Member, isReversed: true),
        CountRow("zcount", "Counts the members in a range by score.", RangeKind.Score),
        CountRow("zlexcount", "Counts the members in a range by member.", RangeKind.Member),
        RemoveRow("zremrangebyrank", "Removes a range by rank.", RangeKind.Rank),
        RemoveRow("zremrangebyscore", "Removes a range by score.", RangeKind.Score),
        RemoveRow("zremrangebylex", "Removes a range by member.", RangeKind.Member),
        new DataCommand("zrangestore", -5, Write | DenyOom, "Stores a range under another key.", Handle(Copy))
        {
            Keys = KeyPositions.Two,
            Target = TargetKey.First,
            Permissions = ReadAndWrite,
            ReturnedItems = static arguments =>
                SortedSetRange.Parse(arguments, kind: null, out SortedSetRange range, hasTarget: true) is null
                    ? range.ExpectedCount
                    : 0,
        },
        PopRow("zpopmin", "Removes and returns the members with the lowest scores.", isMax: false),
        PopRow("zpopmax", "Removes and returns the members with the highest scores.", isMax: true),
        new DataCommand("zmpop", -4, Write, "Pops members from the first sorted set that exists.", Handle(PopFromAny))
        {
            RunAcrossOwners = static mover => mover.PopFromAnyAsync(),
            Keys = KeyPositions.Counted(1),
            Permissions = ReadAndWrite,
            ReturnedItems = static arguments =>
                MultiPop.Parse(arguments, "MIN"u8, "MAX"u8, out MultiPop pop) is null ? pop.Count : 0,
        },
    ];

    private static DataCommand ReadRow(string name, string summary, RangeKind? kind, bool isReversed = false)
    {
        return new DataCommand(name, -4, ReadOnly, summary, Handle(Read))
        {
            ReturnedItems = arguments =>
                SortedSetRange.Parse(arguments, kind, out SortedSetRange range, isReversed) is null
                    ? range.ExpectedCount
                    : 0,
        };

        string? Read(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
        {
            if (SortedSetRange.Parse(arguments, kind, out SortedSetRange range, isReversed) is { } error) return error;

            using var set = SortedSetCollection.Open(keyspace, arguments[1], OpenMode.Read);
            RankRange ranks = range.Resolve(set);
            ItemRange members = set.GetRange(ranks.GetFirst(range.IsReversed), ranks.Count, range.IsReversed);
            WriteMembers(members, GetLayout(range.WithScores, reply), keyspace, reply);
            return null;
        }
    }

    private static DataCommand CountRow(string name, string summary, RangeKind kind) =>
        Row(name, 4, ReadOnly | Fast, summary, (arguments, keyspace, reply) =>
        {
            if (SortedSetRange.Parse(arguments, kind, out SortedSetRange range) is { } error) return error;

            using var set = SortedSetCollection.Open(keyspace, arguments[1], OpenMode.Read);
            reply.WriteInteger(range.Resolve(set).Count);
            return null;
        });

    private static DataCommand RemoveRow(string name, string summary, RangeKind kind)
    {
        var change = new KeyspaceEvent(name, EventClass);
        return Row(name, 4, Write, summary, (arguments, keyspace, reply) =>
        {
            if (SortedSetRange.Parse(arguments, kind, out SortedSetRange range) is { } error) return error;

            using var set = SortedSetCollection.Open(keyspace, arguments[1], OpenMode.Write);
            RankRange ranks = range.Resolve(set);
            set.RemoveRange(ranks.Start, ranks.Count);
            reply.WriteInteger(ranks.Count);
            return ranks.Count == 0 ? null : Commit(set, change, arguments[1], keyspace);
        });
    }

    private static DataCommand PopRow(string name, string summary, bool isMax) =>
        new(name, -2, Write | Fast, summary, Handle((arguments, keys, reply) => Pop(arguments, isMax, keys, reply)))
        {
            ReturnedItems = RandomCount.CountItems,
            Permissions = ReadAndWrite,
        };

    private static string? Copy(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (SortedSetRange.Parse(arguments, kind: null, out SortedSetRange range, hasTarget: true) is { } error)
        {
            return error;
        }

        using var source = SortedSetCollection.Open(keyspace, arguments[2], OpenMode.Read);
        using var result = SortedSetCollection.Open(keyspace, arguments[1], OpenMode.Replace);
        RankRange ranks = range.Resolve(source);
        long copiedBytes = 0;
        foreach (Item member in source.GetRange(ranks.Start, ranks.Count))
        {
            // The result needs memory like a reply with the same members.
            copiedBytes += member.EncodedLength;
            keyspace.CheckReplyLength(reply, copiedBytes);
            result.Append(member.Name, member.Score);
        }

        return CommitResult(result, StoreEvent, arguments[1], keyspace, reply);
    }

    private static string? Pop(CommandArguments arguments, bool isMax, Keyspace keyspace, RespWriter reply)
    {
        if (arguments.Count > 3) return RespErrors.Syntax;
        long count = 1;
        bool hasCount = arguments.Count > 2;
        if (hasCount && CountArguments.ParsePositive(arguments, 2, out count) is { } error) return error;

        using var set = SortedSetCollection.Open(keyspace, arguments[1], OpenMode.Write);
        ScoreLayout layout = hasCount ? GetLayout(withScores: true, reply) : ScoreLayout.Alternating;
        return PopMembers(set, arguments[1], isMax, count, layout, keyspace, reply);
    }

    private static string? PopFromAny(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (MultiPop.Parse(arguments, "MIN"u8, "MAX"u8, out MultiPop pop) is { } error) return error;
        for (int i = 0; i < pop.KeyCount; i++)
        {
            ReadOnlySpan<byte> key = arguments[MultiPop.FirstKey + i];
            using var set = SortedSetCollection.Open(keyspace, key, OpenMode.Write);
            if (set.Count == 0) continue;

            reply.WriteArrayHeader(2);
            reply.WriteBulkString(key);
            return PopMembers(set, key, pop.IsAtEnd, pop.Count, ScoreLayout.Pairs, keyspace, reply);
        }

        reply.WriteNullArray();
        return null;
    }

    // The reply is written before the commit, so that no member is lost if the reply is too large.
    private static string? PopMembers(
        SortedSetCollection set,
        ReadOnlySpan<byte> key,
        bool isMax,
        long count,
        ScoreLayout layout,
        Keyspace keyspace,
        RespWriter reply)
    {
        var ranks = RankRange.AtEdge(isMax, count, set.Count);
        WriteMembers(set.GetRange(ranks.GetFirst(isMax), ranks.Count, isMax), layout, keyspace, reply);
        set.RemoveRange(ranks.Start, ranks.Count);
        return ranks.Count == 0 ? null : Commit(set, isMax ? PopMaxEvent : PopMinEvent, key, keyspace);
    }
}
