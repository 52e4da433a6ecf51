using Pinyon.Resp.Codec;
using Pinyon.Resp.Collections;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Values;
using static Pinyon.Resp.Commands.CollectionHandlers;
using static Pinyon.Resp.Connections.CommandFlags;

namespace Pinyon.Resp.Commands;

/// <summary>The commands on the members of a set. <see cref="SetAlgebraCommands"/> combine whole sets.</summary>
internal static class SetCommands
{
    /// <summary>The letter that enables the events of sets in <c>notify-keyspace-events</c>.</summary>
    public const char EventClass = 's';

    private static readonly KeyspaceEvent AddEvent = new("sadd", EventClass);
    private static readonly KeyspaceEvent RemoveEvent = new("srem", EventClass);
    private static readonly KeyspaceEvent PopEvent = new("spop", EventClass);

    public static FieldCommands Sets { get; } = new(EntryType.Set, RemoveEvent);

    public static Command[] Rows { get; } =
    [
        Row("sadd", -3, Write | DenyOom | Fast, "Adds members, and counts the new ones.", Add),
        Row("srem", -3, Write | Fast, "Removes members.", Sets.Remove),
        Row("scard", 2, ReadOnly | Fast, "Counts the members.", Sets.Count),
        Row("sismember", 3, ReadOnly | Fast, "Returns whether a member exists.", Sets.Contains),
        Row("smismember", -3, ReadOnly | Fast, "Returns whether each of several members exists.", ContainsEach),
        new DataCommand("smove", 4, Write | Fast, "Moves a member to another set.", Handle(Move))
        {
            Keys = KeyPositions.Two, AccessesValue = true, RunAcrossOwners = static mover => mover.MoveMemberAsync(),
        },
        new DataCommand("smembers", 2, ReadOnly, "Returns all members.", GetAll)
        {
            ReturnedItems = static _ => long.MaxValue,
        },
        new DataCommand("spop", -2, Write | Fast, "Removes random members and returns them.", Handle(Pop))
        {
            ReturnedItems = RandomCount.CountItems, Permissions = RespPermissions.Read | RespPermissions.Write,
        },
        new DataCommand("srandmember", -2, ReadOnly, "Returns random members.", Handle(Sets.GetRandom))
        {
            ReturnedItems = RandomCount.CountItems,
        },
        new DataCommand("sscan", -3, ReadOnly, "Returns the next page of members.", Handle(Sets.Scan))
        {
            ReturnedItems = ScanOptions.CountItems,
        },
    ];

    public static void WriteMembers(HashCollection set, Keyspace keyspace, RespWriter reply)
    {
        reply.WriteSetHeader(set.Count);
        foreach (Item member in set.All) WriteStored(member.Name, keyspace, reply);
    }

    private static string? Add(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        using HashCollection set = Sets.Edit(keyspace, arguments[1]);
        int added = 0;
        for (int i = 2; i < arguments.Count; i++)
        {
            if (set.Set(arguments[i])) added++;
        }

        reply.WriteInteger(added);
        return added == 0 ? null : Commit(set, AddEvent, arguments[1], keyspace);
    }

    private static string? ContainsEach(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        using HashCollection set = Sets.Read(keyspace, arguments[1]);
        reply.WriteArrayHeader(arguments.Count - 2);
        for (int i = 2; i < arguments.Count; i++) reply.WriteInteger(set.Contains(arguments[i]) ? 1 : 0);
        return null;
    }

    private static void GetAll(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        using HashCollection set = Sets.Read(keyspace, arguments[1]);
        WriteMembers(set, keyspace, reply);
    }

    private static string? Move(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        ReadOnlySpan<byte> member = arguments[3];
        using HashCollection source = Sets.Edit(keyspace, arguments[1]);
        bool isMember = source.Contains(member);
        reply.WriteInteger(isMember ? 1 : 0);
        if (source.Count == 0 || arguments[1].SequenceEqual(arguments[2])) return null;

        using HashCollection target = Sets.Edit(keyspace, arguments[2]);
        if (!isMember) return null;

        // The target is stored first, so that a refused write never loses the member.
        bool isAdded = target.Set(member);
        if (isAdded && target.Commit() is { } targetError) return targetError;

        source.Remove(member);
        string? error = Commit(source, RemoveEvent, arguments[1], keyspace);
        if (isAdded) keyspace.Notify(AddEvent, arguments[2]);
        return error;
    }

    private static string? Pop(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        long count = 1;
        bool hasCount = arguments.Count > 2;
        if (arguments.Count > 3) return RespErrors.Syntax;
        if (hasCount && CountArguments.ParsePositive(arguments, 2, out count) is { } error) return error;

        // The reply is written before the commit, so that no member is lost if the reply is too large.
        using HashCollection set = Sets.Edit(keyspace, arguments[1]);
        int popped = (int)Math.Min(count, set.Count);
        if (hasCount) reply.WriteSetHeader(popped);
        else if (popped == 0) reply.WriteNull();
        if (popped == 0) return null;

        for (int i = 0; i < popped; i++)
        {
            byte[] member = set[RandomCount.Generator.Next(set.Count)].Name.ToArray();
            WriteStored(member, keyspace, reply);
            set.Remove(member);
        }

        return Commit(set, PopEvent, arguments[1], keyspace);
    }
}
