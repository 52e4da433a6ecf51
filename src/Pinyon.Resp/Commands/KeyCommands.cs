using Pinyon.Entries;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using static Pinyon.Resp.Connections.CommandFlags;

namespace Pinyon.Resp.Commands;

/// <summary>The commands that work on keys of any type.</summary>
internal static class KeyCommands
{
    public static Command[] Rows { get; } =
    [
        new DataCommand("del", -2, Write, "Deletes keys.", Delete)
        {
            Keys = KeyPositions.All, Route = DataRoute.Delete, IsPlainWrite = static _ => true,
        },
        new DataCommand("unlink", -2, Write | Fast, "Deletes keys, like DEL.", Delete)
        {
            Keys = KeyPositions.All, Route = DataRoute.Delete, IsPlainWrite = static _ => true,
        },
        new DataCommand("exists", -2, ReadOnly | Fast, "Counts the given keys that exist.", Exists)
        {
            Keys = KeyPositions.All, Route = DataRoute.Count,
        },
        new DataCommand("touch", -2, ReadOnly | Fast, "Marks keys as used, and counts those that exist.", Touch)
        {
            Keys = KeyPositions.All, Route = DataRoute.Count, AccessesValue = true,
        },
        new DataCommand("type", 2, ReadOnly | Fast, "Returns the type of a key's value.", GetTypeName),
        new DataCommand("rename", 3, Write, "Renames a key, replacing the new key's value.", Rename)
        {
            Keys = KeyPositions.Two,
            Target = TargetKey.Last,
            AccessesValue = true,
            CopiesEntry = true,
        },
        new DataCommand("renamenx", 3, Write | Fast, "Renames a key unless the new key exists.", RenameIfAbsent)
        {
            Keys = KeyPositions.Two,
            Target = TargetKey.Last,
            AccessesValue = true,
            CopiesEntry = true,
        },
        CopyCommand.Row,
    ];

    private static void Delete(CommandArguments arguments, Keyspace keyspace, RespWriter reply) =>
        reply.WriteInteger(Count(arguments, keyspace, static (keys, key) => keys.Delete(key)));

    private static void Exists(CommandArguments arguments, Keyspace keyspace, RespWriter reply) =>
        reply.WriteInteger(Count(arguments, keyspace, static (keys, key) => keys.Contains(key)));

    private static void Touch(CommandArguments arguments, Keyspace keyspace, RespWriter reply) =>
        reply.WriteInteger(Count(arguments, keyspace, static (keys, key) => keys.Touch(key)));

    private static int Count(
        CommandArguments arguments, Keyspace keyspace, Func<Keyspace, ReadOnlySpan<byte>, bool> operation)
    {
        int count = 0;
        for (int i = 1; i < arguments.Count; i++)
        {
            if (operation(keyspace, arguments[i])) count++;
        }

        return count;
    }

    private static void GetTypeName(CommandArguments arguments, Keyspace keyspace, RespWriter reply) =>
        reply.WriteSimpleString(
            keyspace.TryPeek(arguments[1], out EntryMetadata entry) ? TypeNames.Get(entry.Attributes.Type) : "none");

    private static void Rename(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (Move(arguments[1], arguments[2], keyspace) is { } error) reply.WriteError(error);
        else reply.WriteOk();
    }

    private static void RenameIfAbsent(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (keyspace.Contains(arguments[1]) && keyspace.Contains(arguments[2])) reply.WriteInteger(0);
        else if (Move(arguments[1], arguments[2], keyspace) is { } error) reply.WriteError(error);
        else reply.WriteInteger(1);
    }

    // Returns an error text if the source is missing or the target is refused.
    private static string? Move(ReadOnlySpan<byte> source, ReadOnlySpan<byte> target, Keyspace keyspace)
    {
        if (!keyspace.TryPeek(source, out EntryMetadata entry)) return KeyspaceErrors.NoSuchKey;
        if (source.SequenceEqual(target)) return null;
        if (keyspace.Copy(source, target, entry.Attributes) is { } error) return error;

        keyspace.Remove(source);
        keyspace.Notify(KeyspaceEvent.RenameFrom, source);
        keyspace.Notify(KeyspaceEvent.RenameTo, target);
        return null;
    }
}
