using System.Collections;
using Pinyon.Entries;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Collections;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Values;
using static Pinyon.Resp.Commands.CollectionHandlers;
using static Pinyon.Resp.Commands.SetCommands;
using static Pinyon.Resp.Connections.CommandFlags;

namespace Pinyon.Resp.Commands;

/// <summary>The commands that compute the union, intersection or difference of sets.</summary>
/// <remarks>At most two source sets are open at a time, so memory does not grow with the number of keys.</remarks>
internal static class SetAlgebraCommands
{
    private const int BitsPerByte = 8;

    /// <summary>Adds a combination of the sets whose keys are the arguments from an index on to a result.</summary>
    private delegate void Operation(CommandArguments arguments, int first, Keyspace keyspace, HashCollection result);

    public static Command[] Rows { get; } =
    [
        ReadRow("sunion", "Returns the union of sets.", Unite),
        ReadRow("sinter", "Returns the intersection of sets.", Intersect),
        ReadRow("sdiff", "Returns the members of a set that no other given set has.", Subtract),
        StoreRow("sunionstore", "Stores the union of sets.", Unite),
        StoreRow("sinterstore", "Stores the intersection of sets.", Intersect),
        StoreRow("sdiffstore", "Stores the members of a set that no other given set has.", Subtract),
        new DataCommand("sintercard", -3, ReadOnly, "Counts the members of an intersection.", Handle(CountCommon))
        {
            Keys = KeyPositions.Counted(1), AccessesValue = true, IsIntersection = true,
        },
    ];

    private static DataCommand ReadRow(string name, string summary, Operation operation)
    {
        return new DataCommand(name, -2, ReadOnly, summary, Read)
        {
            Keys = KeyPositions.All,
            ReturnedItems = static _ => long.MaxValue,
            IsIntersection = operation == Intersect,
        };

        void Read(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
        {
            // The result is never committed, so its key does not matter.
            using var result = HashCollection.Open(keyspace, arguments[1], EntryType.Set, OpenMode.Replace);
            operation(arguments, 1, keyspace, result);
            WriteMembers(result, keyspace, reply);
        }
    }

    private static DataCommand StoreRow(string name, string summary, Operation operation)
    {
        var storeEvent = new KeyspaceEvent(name, EventClass);
        return new DataCommand(name, -3, Write | DenyOom, summary, Handle(Store))
        {
            Keys = KeyPositions.All,
            Target = TargetKey.First,
            IsIntersection = operation == Intersect,
            Permissions = RespPermissions.Read | RespPermissions.Write,
            AccessesValue = true,
            CopiedLength = static (_, length) => length,
        };

        string? Store(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
        {
            using var result = HashCollection.Open(keyspace, arguments[1], EntryType.Set, OpenMode.Replace);
            operation(arguments, 2, keyspace, result);
            return CommitResult(result, storeEvent, arguments[1], keyspace, reply);
        }
    }

    private static void Unite(CommandArguments arguments, int first, Keyspace keyspace, HashCollection result)
    {
        long length = 0;
        for (int i = first; i < arguments.Count; i++)
        {
            using HashCollection set = Sets.Read(keyspace, arguments[i]);
            foreach (Item member in set.All) Add(member, result, keyspace, ref length);
        }
    }

    private static void Intersect(CommandArguments arguments, int first, Keyspace keyspace, HashCollection result)
    {
        int smallest = FindSmallest(arguments, first..arguments.Count, keyspace);
        using HashCollection set = Sets.Read(keyspace, arguments[smallest]);
        BitArray selected = Select(set, smallest, arguments, first..arguments.Count, keyspace, isInOthers: true);
        AddSelected(set, selected, result, keyspace);
    }

    private static void Subtract(CommandArguments arguments, int first, Keyspace keyspace, HashCollection result)
    {
        using HashCollection set = Sets.Read(keyspace, arguments[first]);
        BitArray selected = Select(set, first, arguments, first..arguments.Count, keyspace, isInOthers: false);
        AddSelected(set, selected, result, keyspace);
    }

    private static string? CountCommon(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (ParseCountArguments(arguments, out Range keys, out long limit) is { } error) return error;

        int smallest = FindSmallest(arguments, keys, keyspace);
        using HashCollection set = Sets.Read(keyspace, arguments[smallest]);
        BitArray selected = Select(set, smallest, arguments, keys, keyspace, isInOthers: true);
        int count = Enumerable.Range(0, selected.Length).Count(selected.Get);
        reply.WriteInteger(limit == 0 ? count : Math.Min(count, limit));
        return null;
    }

    private static string? ParseCountArguments(CommandArguments arguments, out Range keys, out long limit)
    {
        const int FirstKey = 2;
        keys = default;
        limit = 0;
        if (!arguments.TryGetInt64(1, out long count) || count < 1) return "ERR numkeys should be greater than 0";
        if (count > arguments.Count - FirstKey) return "ERR Number of keys can't be greater than number of args";

        keys = FirstKey..(FirstKey + (int)count);
        for (int i = keys.End.Value; i < arguments.Count; i += 2)
        {
            if (i + 1 == arguments.Count || !arguments.Is(i, "LIMIT"u8)) return RespErrors.Syntax;
            if (!arguments.TryGetInt64(i + 1, out limit) || limit < 0) return "ERR LIMIT can't be negative";
        }

        return null;
    }

    // Returns the index of the key with the shortest value.
    private static int FindSmallest(CommandArguments arguments, Range keys, Keyspace keyspace)
    {
        int smallest = keys.Start.Value;
        long minLength = long.MaxValue;
        for (int i = keys.Start.Value; i < keys.End.Value; i++)
        {
            long length = keyspace.TryPeek(arguments[i], out EntryMetadata entry) ? entry.Length : 0;
            if (length >= minLength) continue;
            minLength = length;
            smallest = i;
        }

        return smallest;
    }

    // Returns a bit for each member of the set whose key is at setIndex. The bit is set if the sets of all the other
    // keys have the member or, if isInOthers is false, if none of them has it.
    private static BitArray Select(
        HashCollection set, int setIndex, CommandArguments arguments, Range keys, Keyspace keyspace, bool isInOthers)
    {
        set.Heap.Add(set.Count / BitsPerByte);
        var selected = new BitArray(set.Count, defaultValue: true);
        for (int i = keys.Start.Value; i < keys.End.Value; i++)
        {
            if (i == setIndex) continue;
            using HashCollection other = Sets.Read(keyspace, arguments[i]);
            int rank = 0;
            foreach (Item member in set.All)
            {
                selected[rank] = selected[rank] && other.Contains(member.Name) == isInOthers;
                rank++;
            }
        }

        return selected;
    }

    private static void AddSelected(HashCollection set, BitArray selected, HashCollection result, Keyspace keyspace)
    {
        long length = 0;
        int rank = 0;
        foreach (Item member in set.All)
        {
            if (selected[rank++]) Add(member, result, keyspace, ref length);
        }
    }

    // Adds a member to a result whose members have the given total length so far.
    private static void Add(Item member, HashCollection result, Keyspace keyspace, ref long length)
    {
        if (result.Set(member.Name)) length += member.EncodedLength;
        CollectionErrors.ThrowIfResultTooLarge(length, keyspace.View.MaxResultLength);
    }
}
