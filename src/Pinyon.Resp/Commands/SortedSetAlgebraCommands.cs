using Pinyon.Resp.Codec;
using Pinyon.Resp.Collections;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using static Pinyon.Resp.Commands.CollectionHandlers;
using static Pinyon.Resp.Commands.SortedSetCommands;
using static Pinyon.Resp.Connections.CommandFlags;

namespace Pinyon.Resp.Commands;

/// <summary>The commands that compute the union, intersection or difference of sorted sets and plain sets.</summary>
/// <remarks>Sources are opened one at a time, so memory does not grow with the number of keys.</remarks>
internal static class SortedSetAlgebraCommands
{
    public static Command[] Rows { get; } =
    [
        ReadRow("zunion", "Returns the union of sorted sets.", SetOperation.Union),
        ReadRow("zinter", "Returns the intersection of sorted sets.", SetOperation.Intersection),
        ReadRow("zdiff", "Returns the members of a sorted set that no other has.", SetOperation.Difference),
        StoreRow("zunionstore", "Stores the union of sorted sets.", SetOperation.Union),
        StoreRow("zinterstore", "Stores the intersection of sorted sets.", SetOperation.Intersection),
        StoreRow("zdiffstore", "Stores the members of a sorted set that no other has.", SetOperation.Difference),
        new DataCommand("zintercard", -3, ReadOnly, "Counts the members of an intersection.", Handle(CountCommon))
        {
            Keys = KeyPositions.Counted(1),
            ReturnsValue = true,
            IsIntersection = true,
        },
    ];

    private static DataCommand ReadRow(string name, string summary, SetOperation operation)
    {
        return new DataCommand(name, -3, ReadOnly, summary, Handle(Read))
        {
            Keys = KeyPositions.Counted(1),
            ReturnedItems = static _ => long.MaxValue,
            IsIntersection = operation is SetOperation.Intersection,
        };

        string? Read(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
        {
            var combiner = new SortedSetCombiner(arguments.Skip(1), keyspace, operation);
            if (combiner.Parse(name, acceptsWithScores: true) is { } error) return error;

            using var result = new ScoreTable(keyspace);
            combiner.Combine(result);
            ScoreLayout layout = GetLayout(combiner.WithScores, reply);
            WriteHeader(result.Count, layout, reply);
            foreach (ScoreTable.ScoredMember member in result.Sort())
            {
                WriteMember(result.GetName(member), member.Score, layout, keyspace, reply);
            }

            return null;
        }
    }

    private static DataCommand StoreRow(string name, string summary, SetOperation operation)
    {
        var change = new KeyspaceEvent(name, EventClass);
        return new DataCommand(name, -4, Write | DenyOom, summary, Handle(StoreResult))
        {
            Keys = KeyPositions.OneThenCounted,
            Target = TargetKey.First,
            IsIntersection = operation is SetOperation.Intersection,
            ReturnsValue = true,
            Permissions = RespPermissions.Read | RespPermissions.Write,
        };

        string? StoreResult(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
        {
            var combiner = new SortedSetCombiner(arguments.Skip(2), keyspace, operation);
            if (combiner.Parse(name, acceptsWithScores: false) is { } error) return error;

            using var result = SortedSetCollection.Open(keyspace, arguments[1], OpenMode.Replace);
            using (var table = new ScoreTable(keyspace))
            {
                combiner.Combine(table);
                foreach (ScoreTable.ScoredMember member in table.Sort())
                {
                    result.Append(table.GetName(member), Scores.Normalize(member.Score));
                }
            }

            return CommitResult(result, change, arguments[1], keyspace, reply);
        }
    }

    private static string? CountCommon(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        var combiner = new SortedSetCombiner(arguments.Skip(1), keyspace, SetOperation.IntersectionCount);
        if (combiner.Parse("zintercard", acceptsWithScores: false) is { } error) return error;

        using var result = new ScoreTable(keyspace);
        combiner.Combine(result);
        reply.WriteInteger(combiner.Limit == 0 ? result.Count : Math.Min(combiner.Limit, result.Count));
        return null;
    }
}
