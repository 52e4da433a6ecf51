using Pinyon.Resp.Codec;
using Pinyon.Resp.Collections;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Values;
using static Pinyon.Resp.Commands.CollectionHandlers;
using static Pinyon.Resp.Commands.ExpirationCommands;
using static Pinyon.Resp.Keyspaces.ExpirationOption;

namespace Pinyon.Resp.Commands;

/// <summary>The commands that set and read the times to live of a hash's fields, as in Redis 7.4.</summary>
internal static class FieldExpirationCommands
{
    private const int NoSuchField = -2;
    private const int NoTimeToLive = -1;
    private const int ConditionNotMet = 0;
    private const int Changed = 1;
    private const int Deleted = 2;
    private const CommandFlags Writes = CommandFlags.Write | CommandFlags.Fast;
    private const string InvalidCount = "ERR Number of fields must be a positive integer";
    private const string InvalidSetterCount = "ERR Parameter `numFields` should be greater than 0";

    private static readonly KeyspaceEvent ExpireEvent = new("hexpire", 'h');
    private static readonly KeyspaceEvent DeleteEvent = new("hdel", 'h');
    private static readonly KeyspaceEvent PersistEvent = new("hpersist", 'h');

    public static Command[] Rows { get; } =
    [
        Setter("hexpire", Seconds, "Lets fields expire after a number of seconds."),
        Setter("hpexpire", Milliseconds, "Lets fields expire after a number of milliseconds."),
        Setter("hexpireat", UnixSeconds, "Lets fields expire at a Unix time in seconds."),
        Setter("hpexpireat", UnixMilliseconds, "Lets fields expire at a Unix time in milliseconds."),
        Getter("httl", Seconds, "Returns the fields' remaining times to live in seconds."),
        Getter("hpttl", Milliseconds, "Returns the fields' remaining times to live in milliseconds."),
        Getter("hexpiretime", UnixSeconds, "Returns the Unix times in seconds at which fields expire."),
        Getter("hpexpiretime", UnixMilliseconds, "Returns the Unix times in milliseconds at which fields expire."),
        Row("hpersist", -5, Writes, "Removes the fields' times to live.", Persist),
    ];

    private static DataCommand Setter(string name, ExpirationOption unit, string summary) =>
        Row(name, -6, Writes | CommandFlags.DenyOom, summary,
            (arguments, keyspace, reply) => SetTimes(name, unit, arguments, keyspace, reply));

    private static DataCommand Getter(string name, ExpirationOption unit, string summary) =>
        Row(name, -5, CommandFlags.ReadOnly | CommandFlags.Fast, summary,
            (arguments, keyspace, reply) => GetTimes(unit, arguments, keyspace, reply));

    private static string? GetTimes(
        ExpirationOption unit, CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        using var hash = HashCollection.Open(keyspace, arguments[1], EntryType.Hash, OpenMode.Read);
        if (ParseFields(arguments.Skip(2), InvalidCount, out CommandArguments fields) is { } error) return error;

        // Unlike the time of a key, that of a field is rounded up.
        long origin = unit.IsRelative() ? hash.Now : 0;
        long divisor = unit.IsInSeconds() ? TimeSpan.MillisecondsPerSecond : 1;
        reply.WriteArrayHeader(fields.Count);
        for (int i = 0; i < fields.Count; i++)
        {
            long time = GetTime(hash, fields[i]);
            reply.WriteInteger(time < 0 ? time : (time - origin + divisor - 1) / divisor);
        }

        return null;
    }

    private static string? SetTimes(
        string name, ExpirationOption unit, CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        using var hash = HashCollection.Open(keyspace, arguments[1], EntryType.Hash, OpenMode.Write);
        if (!arguments.TryGetInt64(2, out long amount)) return RespErrors.NotInteger;
        if (amount < 0) return "ERR invalid expire time, must be >= 0";
        long now = keyspace.GetFieldTime(arguments[1]);
        bool isInRange = unit.TryToUnixTime(amount, now, out long time) && time <= ExpirationIndex.MaxTime;
        if (!isInRange) return KeyspaceErrors.InvalidExpireTime(name);

        Conditions condition = ParseCondition(arguments, 3);
        CommandArguments rest = arguments.Skip(condition is Conditions.None ? 3 : 4);
        if (ParseFields(rest, InvalidSetterCount, out CommandArguments fields) is { } error) return error;

        bool hasChanged = false;
        reply.WriteArrayHeader(fields.Count);
        for (int i = 0; i < fields.Count; i++)
        {
            int result = SetTime(hash, fields[i], time, condition, now);
            hasChanged |= result is Changed or Deleted;
            reply.WriteInteger(result);
        }

        if (!hasChanged) return null;

        // Free fields faster than clients can make them expire, in case the FieldExpirer does not keep up.
        if (hash.RemoveExpired(2 * fields.Count)) keyspace.Notify(FieldExpirer.ExpiredEvent, arguments[1]);
        hash.ScheduleExpiration();
        return Commit(hash, time > now ? ExpireEvent : DeleteEvent, arguments[1], keyspace);
    }

    private static int SetTime(HashCollection hash, ReadOnlySpan<byte> field, long time, Conditions condition, long now)
    {
        long current = GetTime(hash, field);
        if (current is NoSuchField) return NoSuchField;
        Conditions met = GetMetConditions(current is NoTimeToLive ? null : current, time);
        if (!met.HasFlag(condition)) return ConditionNotMet;

        if (time > now) hash.TrySetExpiration(field, time);
        else hash.Remove(field);
        return time > now ? Changed : Deleted;
    }

    private static string? Persist(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        using var hash = HashCollection.Open(keyspace, arguments[1], EntryType.Hash, OpenMode.Write);
        if (ParseFields(arguments.Skip(2), InvalidCount, out CommandArguments fields) is { } error) return error;

        bool hasChanged = false;
        reply.WriteArrayHeader(fields.Count);
        for (int i = 0; i < fields.Count; i++)
        {
            long time = GetTime(hash, fields[i]);
            if (time > 0) hasChanged |= hash.TrySetExpiration(fields[i], expiresAt: 0);
            reply.WriteInteger(time > 0 ? Changed : time);
        }

        return hasChanged ? Commit(hash, PersistEvent, arguments[1], keyspace) : null;
    }

    // Returns the Unix time at which a field expires, or the negative reply that says why it has none.
    private static long GetTime(HashCollection hash, ReadOnlySpan<byte> field)
    {
        if (!hash.TryFind(field, out Item item)) return NoSuchField;
        return item.ExpiresAt == 0 ? NoTimeToLive : item.ExpiresAt;
    }

    // Parses "FIELDS count field…", and returns an error text if it is invalid.
    private static string? ParseFields(CommandArguments rest, string countError, out CommandArguments fields)
    {
        fields = rest.Skip(2);
        if (!rest.Is(0, "FIELDS"u8)) return "ERR Mandatory argument FIELDS is missing or not at the right position";
        if (!rest.TryGetInt64(1, out long count) || count < 1) return countError;
        return count == fields.Count ? null : "ERR The `numfields` parameter must match the number of arguments";
    }
}
