using System.Globalization;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Collections;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Values;
using static Pinyon.Resp.Commands.CollectionHandlers;
using static Pinyon.Resp.Connections.CommandFlags;

namespace Pinyon.Resp.Commands;

/// <summary>The commands on hashes.</summary>
internal static class HashCommands
{
    private const char EventClass = 'h';
    private const CommandFlags Grows = Write | DenyOom | Fast;

    private static readonly KeyspaceEvent SetEvent = new("hset", EventClass);
    private static readonly KeyspaceEvent IncrementEvent = new("hincrby", EventClass);
    private static readonly KeyspaceEvent FloatIncrementEvent = new("hincrbyfloat", EventClass);
    private static readonly FieldCommands Hashes = new(EntryType.Hash, new KeyspaceEvent("hdel", EventClass));

    public static Command[] Rows { get; } =
    [
        Row("hset", -4, Grows, "Sets fields, and counts the new ones.", Set),
        Row("hmset", -4, Grows, "Sets fields, like HSET.", SetAndConfirm),
        Row("hsetnx", 4, Grows, "Sets a field unless it exists.", SetIfAbsent),
        Row("hincrby", 4, Grows, "Adds a number to a field's integer.", IncrementBy),
        Row("hincrbyfloat", 4, Grows, "Adds a number to a field's floating-point number.", IncrementByFloat),
        Row("hdel", -3, Write | Fast, "Removes fields.", Hashes.Remove),
        Row("hlen", 2, ReadOnly | Fast, "Counts the fields.", Hashes.Count),
        Row("hexists", 3, ReadOnly | Fast, "Returns whether a field exists.", Hashes.Contains),
        Row("hstrlen", 3, ReadOnly | Fast, "Returns the length of a field's value.", GetLength),
        new DataCommand("hget", 3, ReadOnly | Fast, "Returns a field's value.", Get)
        {
            ReturnedItems = static _ => 1,
        },
        new DataCommand("hmget", -3, ReadOnly | Fast, "Returns the values of several fields.", GetMany)
        {
            ReturnedItems = static arguments => -(arguments.Count - 2),
        },
        new DataCommand("hgetall", 2, ReadOnly, "Returns all fields and their values.", GetAll)
        {
            ReturnedItems = static _ => long.MaxValue,
        },
        new DataCommand("hkeys", 2, ReadOnly, "Returns all fields.", GetFields)
        {
            ReturnedItems = static _ => long.MaxValue,
        },
        new DataCommand("hvals", 2, ReadOnly, "Returns the values of all fields.", GetValues)
        {
            ReturnedItems = static _ => long.MaxValue,
        },
        new DataCommand("hrandfield", -2, ReadOnly, "Returns random fields.", Handle(Hashes.GetRandom))
        {
            ReturnedItems = RandomCount.CountItems,
        },
        new DataCommand("hscan", -3, ReadOnly, "Returns the next page of fields and values.", Handle(Hashes.Scan))
        {
            ReturnedItems = ScanOptions.CountItems,
        },
    ];

    private static string? Set(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        string? error = SetFields("hset", arguments, keyspace, out int added);
        reply.WriteInteger(added);
        return error;
    }

    private static string? SetAndConfirm(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        reply.WriteOk();
        return SetFields("hmset", arguments, keyspace, out _);
    }

    private static string? SetFields(string name, in CommandArguments arguments, in Keyspace keyspace, out int added)
    {
        added = 0;
        if (arguments.Count % 2 == 1) return RespErrors.WrongArity(name);

        using HashCollection hash = Hashes.Edit(keyspace, arguments[1]);
        for (int i = 2; i < arguments.Count; i += 2)
        {
            if (hash.Set(arguments[i], arguments[i + 1])) added++;
        }

        return Commit(hash, SetEvent, arguments[1], keyspace);
    }

    private static string? SetIfAbsent(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        using HashCollection hash = Hashes.Edit(keyspace, arguments[1]);
        bool exists = hash.Contains(arguments[2]);
        reply.WriteInteger(exists ? 0 : 1);
        if (exists) return null;

        hash.Set(arguments[2], arguments[3]);
        return Commit(hash, SetEvent, arguments[1], keyspace);
    }

    private static string? IncrementBy(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (!arguments.TryGetInt64(3, out long amount)) return RespErrors.NotInteger;

        using HashCollection hash = Hashes.Edit(keyspace, arguments[1]);
        long number = 0;
        if (hash.TryFind(arguments[2], out Item old) && !RespNumbers.TryParseInt64(old.Value, out number))
        {
            return "ERR hash value is not an integer";
        }

        long sum = number + amount;
        if (sum != (Int128)number + amount) return CounterCommands.OverflowError;

        Span<byte> text = stackalloc byte[CounterCommands.MaxIntegerLength];
        sum.TryFormat(text, out int length, provider: CultureInfo.InvariantCulture);
        hash.Set(arguments[2], text[..length], old.ExpiresAt);
        reply.WriteInteger(sum);
        return Commit(hash, IncrementEvent, arguments[1], keyspace);
    }

    private static string? IncrementByFloat(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (ExtendedFloat.Parse(arguments[3]) is not { } amount) return CounterCommands.NotFloatError;
        if (amount.IsInfinite) return "ERR value is NaN or Infinity";

        using HashCollection hash = Hashes.Edit(keyspace, arguments[1]);
        bool exists = hash.TryFind(arguments[2], out Item old);
        if (ExtendedFloat.Parse(exists ? old.Value : "0"u8) is not { } number) return "ERR hash value is not a float";

        ExtendedFloat sum = number.Add(amount);
        if (sum.IsInfinite) return CounterCommands.InfiniteSumError;

        byte[] text = sum.Format();
        hash.Set(arguments[2], text, old.ExpiresAt);
        reply.WriteBulkString(text);
        return Commit(hash, FloatIncrementEvent, arguments[1], keyspace);
    }

    private static string? GetLength(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        using HashCollection hash = Hashes.Read(keyspace, arguments[1]);
        reply.WriteInteger(hash.TryGet(arguments[2], out ReadOnlySpan<byte> value) ? value.Length : 0);
        return null;
    }

    private static void Get(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        using HashCollection hash = Hashes.Read(keyspace, arguments[1]);
        WriteValue(hash, arguments[2], keyspace, reply);
    }

    private static void GetMany(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        using HashCollection hash = Hashes.Read(keyspace, arguments[1]);
        reply.WriteArrayHeader(arguments.Count - 2);
        for (int i = 2; i < arguments.Count; i++) WriteValue(hash, arguments[i], keyspace, reply);
    }

    private static void WriteValue(HashCollection hash, ReadOnlySpan<byte> field, Keyspace keyspace, RespWriter reply)
    {
        if (hash.TryGet(field, out ReadOnlySpan<byte> value)) WriteStored(value, keyspace, reply);
        else reply.WriteNull();
    }

    private static void GetAll(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        using HashCollection hash = Hashes.Read(keyspace, arguments[1]);
        reply.WriteMapHeader(hash.Count);
        foreach (Item item in hash.All)
        {
            WriteStored(item.Name, keyspace, reply);
            WriteStored(item.Value, keyspace, reply);
        }
    }

    private static void GetFields(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        using HashCollection hash = Hashes.Read(keyspace, arguments[1]);
        reply.WriteArrayHeader(hash.Count);
        foreach (Item item in hash.All) WriteStored(item.Name, keyspace, reply);
    }

    private static void GetValues(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        using HashCollection hash = Hashes.Read(keyspace, arguments[1]);
        reply.WriteArrayHeader(hash.Count);
        foreach (Item item in hash.All) WriteStored(item.Value, keyspace, reply);
    }
}
