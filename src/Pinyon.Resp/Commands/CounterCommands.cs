using System.Globalization;
using Pinyon.Entries;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Commands;

/// <summary>The commands that add to a number that is stored as a decimal string.</summary>
internal static class CounterCommands
{
    /// <summary>The length of the longest 64-bit integer in decimal digits, including a minus sign.</summary>
    public const int MaxIntegerLength = 20;

    public const string OverflowError = "ERR increment or decrement would overflow";
    public const string NotFloatError = "ERR value is not a valid float";
    public const string InfiniteSumError = "ERR increment would produce NaN or Infinity";

    public static Command[] Rows { get; } =
    [
        Row("incr", 2, "Adds 1 to an integer.", static (arguments, keys, reply) => Add(arguments[1], 1, keys, reply)),
        Row("decr", 2, "Subtracts 1 from an integer.",
            static (arguments, keys, reply) => Add(arguments[1], -1, keys, reply)),
        Row("incrby", 3, "Adds a number to an integer.", IncrementBy),
        Row("decrby", 3, "Subtracts a number from an integer.", DecrementBy),
        Row("incrbyfloat", 3, "Adds a number to a floating-point number.", IncrementByFloat),
    ];

    private static DataCommand Row(string name, int arity, string summary, DataHandler handler) =>
        new(name, arity, CommandFlags.Write | CommandFlags.DenyOom | CommandFlags.Fast, summary, handler)
        {
            AccessesValue = true,
        };

    private static void IncrementBy(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (arguments.TryGetInt64(2, out long amount)) Add(arguments[1], amount, keyspace, reply);
        else reply.WriteError(RespErrors.NotInteger);
    }

    private static void DecrementBy(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (!arguments.TryGetInt64(2, out long amount)) reply.WriteError(RespErrors.NotInteger);
        else if (amount == long.MinValue) reply.WriteError("ERR decrement would overflow");
        else Add(arguments[1], -amount, keyspace, reply);
    }

    private static void Add(ReadOnlySpan<byte> key, long amount, Keyspace keyspace, RespWriter reply)
    {
        if (TryAdd(key, amount, keyspace, out long sum) is { } error) reply.WriteError(error);
        else reply.WriteInteger(sum);
    }

    private static string? TryAdd(ReadOnlySpan<byte> key, long amount, Keyspace keyspace, out long sum)
    {
        sum = 0;
        long number = 0;
        StringLookup lookup =
            keyspace.ReadString(key, MaxIntegerLength + 1, out EntryMetadata entry, out ReadOnlySpan<byte> old);
        if (lookup is StringLookup.WrongType) return RespErrors.WrongType;
        if (lookup is StringLookup.Found && !RespNumbers.TryParseInt64(old, out number)) return RespErrors.NotInteger;

        sum = number + amount;
        if (sum != (Int128)number + amount) return OverflowError;

        Span<byte> text = stackalloc byte[MaxIntegerLength];
        sum.TryFormat(text, out int length, provider: CultureInfo.InvariantCulture);
        EntryAttributes attributes = lookup is StringLookup.Found ? entry.Attributes : keyspace.CreateAttributes();
        if (keyspace.Set(key, text[..length], attributes) is { } error) return error;

        keyspace.Notify(KeyspaceEvent.IncrBy, key);
        return null;
    }

    private static void IncrementByFloat(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (TryAddFloat(arguments[1], arguments[2], keyspace, out byte[] sum) is { } error) reply.WriteError(error);
        else reply.WriteBulkString(sum);
    }

    private static string? TryAddFloat(
        ReadOnlySpan<byte> key, ReadOnlySpan<byte> amountText, Keyspace keyspace, out byte[] sumText)
    {
        sumText = [];
        StringLookup lookup = keyspace.ReadString(
            key, ExtendedFloat.MaxTextLength + 1, out EntryMetadata entry, out ReadOnlySpan<byte> old);
        if (lookup is StringLookup.WrongType) return RespErrors.WrongType;
        if (ExtendedFloat.Parse(lookup is StringLookup.Found ? old : "0"u8) is not { } number
            || ExtendedFloat.Parse(amountText) is not { } amount)
        {
            return NotFloatError;
        }

        ExtendedFloat sum = number.Add(amount);
        if (sum.IsInfinite) return InfiniteSumError;

        sumText = sum.Format();
        EntryAttributes attributes = lookup is StringLookup.Found ? entry.Attributes : keyspace.CreateAttributes();
        if (keyspace.Set(key, sumText, attributes) is { } error) return error;

        keyspace.Notify(KeyspaceEvent.IncrByFloat, key);
        return null;
    }
}
