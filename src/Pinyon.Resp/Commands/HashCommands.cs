using System.Globalization;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Collections;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using static Pinyon.Resp.Commands.FieldCommands;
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
        new DataCommand("hrandfield", -2, ReadOnly, "Returns random fields.", Hashes.GetRandom)
        {
            ReturnedItems = RandomCount.CountItems,
        },
        new DataCommand("hscan", -3, ReadOnly, "Returns the next page of fields and their values.", Hashes.Scan)
        {
            ReturnedItems = ScanOptions.CountItems,
        },
    ];

    private static DataCommand Row(string name, int arity, CommandFlags flags, string summary, DataHandler handler) =>
        new(name, arity, flags, summary, handler) { AccessesValue = true };

    private static void Set(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (TrySet("hset", arguments, keyspace, reply, out int added)) reply.WriteInteger(added);
    }

    private static void SetAndConfirm(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (TrySet("hmset", arguments, keyspace, reply, out _)) reply.WriteOk();
    }

    // Returns false if it has written an error.
    private static bool TrySet(
        string commandName, CommandArguments arguments, Keyspace keyspace, RespWriter reply, out int added)
    {
        added = 0;
        if (arguments.Count % 2 == 1)
        {
            reply.WriteError(RespErrors.WrongArity(commandName));
            return false;
        }

        using HashCollection hash = Hashes.Edit(keyspace, arguments[1]);
        for (int i = 2; i < arguments.Count; i += 2)
        {
            if (hash.Set(arguments[i], arguments[i + 1])) added++;
        }

        return TryCommit(hash, SetEvent, arguments[1], keyspace, reply);
    }

    private static void SetIfAbsent(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        using HashCollection hash = Hashes.Edit(keyspace, arguments[1]);
        if (hash.Contains(arguments[2]))
        {
            reply.WriteInteger(0);
            return;
        }

        hash.Set(arguments[2], arguments[3]);
        if (TryCommit(hash, SetEvent, arguments[1], keyspace, reply)) reply.WriteInteger(1);
    }

    private static void IncrementBy(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (TryAdd(arguments, keyspace, out long sum) is { } error) reply.WriteError(error);
        else reply.WriteInteger(sum);
    }

    private static string? TryAdd(CommandArguments arguments, Keyspace keyspace, out long sum)
    {
        sum = 0;
        if (!arguments.TryGetInt64(3, out long amount)) return RespErrors.NotInteger;

        using HashCollection hash = Hashes.Edit(keyspace, arguments[1]);
        long number = 0;
        if (hash.TryGet(arguments[2], out ReadOnlySpan<byte> old) && !RespNumbers.TryParseInt64(old, out number))
        {
            return "ERR hash value is not an integer";
        }

        sum = number + amount;
        if (sum != (Int128)number + amount) return CounterCommands.OverflowError;

        Span<byte> text = stackalloc byte[CounterCommands.MaxIntegerLength];
        sum.TryFormat(text, out int length, provider: CultureInfo.InvariantCulture);
        hash.Set(arguments[2], text[..length]);
        if (hash.Commit() is { } error) return error;

        keyspace.Notify(IncrementEvent, arguments[1]);
        return null;
    }

    private static void IncrementByFloat(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (TryAddFloat(arguments, keyspace, out byte[] sum) is { } error) reply.WriteError(error);
        else reply.WriteBulkString(sum);
    }

    private static string? TryAddFloat(CommandArguments arguments, Keyspace keyspace, out byte[] sumText)
    {
        sumText = [];
        if (ExtendedFloat.Parse(arguments[3]) is not { } amount) return CounterCommands.NotFloatError;
        if (amount.IsInfinite) return "ERR value is NaN or Infinity";

        using HashCollection hash = Hashes.Edit(keyspace, arguments[1]);
        bool exists = hash.TryGet(arguments[2], out ReadOnlySpan<byte> old);
        if (ExtendedFloat.Parse(exists ? old : "0"u8) is not { } number) return "ERR hash value is not a float";

        ExtendedFloat sum = number.Add(amount);
        if (sum.IsInfinite) return CounterCommands.InfiniteSumError;

        sumText = sum.Format();
        hash.Set(arguments[2], sumText);
        if (hash.Commit() is { } error) return error;

        keyspace.Notify(FloatIncrementEvent, arguments[1]);
        return null;
    }

    private static void GetLength(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        using HashCollection hash = Hashes.Read(keyspace, arguments[1]);
        reply.WriteInteger(hash.TryGet(arguments[2], out ReadOnlySpan<byte> value) ? value.Length : 0);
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
