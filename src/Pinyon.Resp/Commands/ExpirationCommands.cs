using Pinyon.Entries;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using static Pinyon.Resp.Keyspaces.ExpirationOption;

namespace Pinyon.Resp.Commands;

/// <summary>The commands that set and read a key's time to live. They leave a time to idle unchanged.</summary>
internal static class ExpirationCommands
{
    private const long NoSuchKey = -2;
    private const long NoTimeToLive = -1;

    [Flags]
    public enum Conditions
    {
        None = 0,
        HasNoTimeToLive = 1,
        HasTimeToLive = 2,
        IsLater = 4,
        IsEarlier = 8,
    }

    public static Command[] Rows { get; } =
    [
        Setter("expire", Seconds, "Lets a key expire after a number of seconds."),
        Setter("pexpire", Milliseconds, "Lets a key expire after a number of milliseconds."),
        Setter("expireat", UnixSeconds, "Lets a key expire at a Unix time in seconds."),
        Setter("pexpireat", UnixMilliseconds, "Lets a key expire at a Unix time in milliseconds."),
        Getter("ttl", Seconds, "Returns a key's remaining time to live in seconds."),
        Getter("pttl", Milliseconds, "Returns a key's remaining time to live in milliseconds."),
        Getter("expiretime", UnixSeconds, "Returns the Unix time in seconds at which a key expires."),
        Getter("pexpiretime", UnixMilliseconds, "Returns the Unix time in milliseconds at which a key expires."),
        new DataCommand("persist", 2, CommandFlags.Write | CommandFlags.Fast, "Removes a time to live.", RemoveTime),
    ];

    private static DataCommand Setter(string name, ExpirationOption unit, string summary) =>
        new(name, -3, CommandFlags.Write | CommandFlags.Fast, summary, (arguments, keyspace, reply) =>
        {
            if (SetTime(name, unit, arguments, keyspace, out bool isSet) is { } error) reply.WriteError(error);
            else reply.WriteInteger(isSet ? 1 : 0);
        });

    private static DataCommand Getter(string name, ExpirationOption unit, string summary) =>
        new(name, 2, CommandFlags.ReadOnly | CommandFlags.Fast, summary,
            (arguments, keyspace, reply) => reply.WriteInteger(GetTime(unit, arguments[1], keyspace)));

    private static long GetTime(ExpirationOption unit, ReadOnlySpan<byte> key, Keyspace keyspace)
    {
        if (!keyspace.TryPeek(key, out EntryMetadata entry)) return NoSuchKey;
        return keyspace.GetExpiresAt(entry) is { } time ? unit.FromUnixTime(time, keyspace.Now) : NoTimeToLive;
    }

    // Returns an error text if the arguments are invalid or the change is refused.
    private static string? SetTime(
        string name, ExpirationOption unit, CommandArguments arguments, Keyspace keyspace, out bool isSet)
    {
        isSet = false;
        if (ParseConditions(arguments, out Conditions conditions) is { } error) return error;
        if (!arguments.TryGetInt64(2, out long amount)) return RespErrors.NotInteger;
        if (!unit.TryToUnixTime(amount, keyspace.Now, out long time)) return KeyspaceErrors.InvalidExpireTime(name);
        if (!keyspace.TryPeek(arguments[1], out EntryMetadata entry)) return null;

        isSet = GetMetConditions(keyspace.GetExpiresAt(entry), time).HasFlag(conditions);
        return isSet ? keyspace.Expire(arguments[1], entry, time) : null;
    }

    /// <summary>Returns the condition that an option such as NX names, or none.</summary>
    public static Conditions ParseCondition(CommandArguments arguments, int index)
    {
        if (arguments.Is(index, "NX"u8)) return Conditions.HasNoTimeToLive;
        if (arguments.Is(index, "XX"u8)) return Conditions.HasTimeToLive;
        if (arguments.Is(index, "GT"u8)) return Conditions.IsLater;
        return arguments.Is(index, "LT"u8) ? Conditions.IsEarlier : Conditions.None;
    }

    /// <summary>Compares a new expiration time with the current one. Null is later than any time.</summary>
    public static Conditions GetMetConditions(long? current, long time)
    {
        if (current is null) return Conditions.HasNoTimeToLive | Conditions.IsEarlier;
        if (time == current) return Conditions.HasTimeToLive;
        return Conditions.HasTimeToLive | (time > current ? Conditions.IsLater : Conditions.IsEarlier);
    }

    private static string? ParseConditions(CommandArguments arguments, out Conditions conditions)
    {
        conditions = Conditions.None;
        for (int i = 3; i < arguments.Count; i++)
        {
            Conditions condition = ParseCondition(arguments, i);
            if (condition is Conditions.None) return $"ERR Unsupported option {arguments.Quote(i)}";
            conditions |= condition;
        }

        if (conditions.HasFlag(Conditions.HasNoTimeToLive) && conditions is not Conditions.HasNoTimeToLive)
        {
            return "ERR NX and XX, GT or LT options at the same time are not compatible";
        }

        return conditions.HasFlag(Conditions.IsLater | Conditions.IsEarlier)
            ? "ERR GT and LT options at the same time are not compatible"
            : null;
    }

    private static void RemoveTime(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        ReadOnlySpan<byte> key = arguments[1];
        bool hadTimeToLive = keyspace.TryPeek(key, out EntryMetadata entry) && entry.Attributes.ExpiresAt != 0;
        if (hadTimeToLive && keyspace.Persist(key, entry) is { } error) reply.WriteError(error);
        else reply.WriteInteger(hadTimeToLive ? 1 : 0);
    }
}
