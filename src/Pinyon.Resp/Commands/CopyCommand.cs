using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Resp.Transactions;
using Pinyon.Values;

namespace Pinyon.Resp.Commands;

/// <summary>The command <c>COPY source target [DB number] [REPLACE]</c>.</summary>
/// <remarks>
/// A procedure sees one group, and only the client's node knows which group a database number means. With the
/// option <c>DB</c>, the command therefore runs there, and copies a snapshot of the entry.
/// </remarks>
internal static class CopyCommand
{
    private const int FirstOption = 3;
    private const string SameKeyError = "ERR source and destination objects are the same";

    public static DataCommand Row { get; } =
        new("copy", -3, CommandFlags.Write | CommandFlags.DenyOom, "Copies a key, also to another database.", Copy)
        {
            Keys = KeyPositions.Two,
            Target = TargetKey.Last,
            Permissions = RespPermissions.Read | RespPermissions.Write,
            AccessesValue = true,
            CopiesEntry = true,
            SessionHandlerSelector = static arguments => OnlyReplaces(arguments) ? null : CopyToDatabaseAsync,
        };

    private static bool OnlyReplaces(CommandArguments arguments)
    {
        for (int i = FirstOption; i < arguments.Count; i++)
        {
            if (!arguments.Is(i, "REPLACE"u8)) return false;
        }

        return true;
    }

    private static void Copy(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        ReadOnlySpan<byte> source = arguments[1];
        ReadOnlySpan<byte> target = arguments[2];
        bool replaces = arguments.Count > FirstOption;
        if (source.SequenceEqual(target))
        {
            reply.WriteError(SameKeyError);
        }
        else if (!keyspace.TryPeek(source, out EntryMetadata entry) || (!replaces && keyspace.Contains(target)))
        {
            reply.WriteInteger(0);
        }
        else if (keyspace.Copy(source, target, entry.Attributes) is { } error)
        {
            reply.WriteError(error);
        }
        else
        {
            keyspace.Notify(KeyspaceEvent.CopyTo, target);
            reply.WriteInteger(1);
        }
    }

    private static async ValueTask CopyToDatabaseAsync(RespSession session, StoredCommand command, RespWriter reply)
    {
        CacheKey[] keys = Row.GetKeys(command.Arguments);
        string? error = ParseOptions(session, command.Arguments, out string targetGroup, out bool replaces);
        if (error is null && targetGroup == session.GroupName && keys[0] == keys[1]) error = SameKeyError;
        if (error is not null)
        {
            reply.WriteError(error);
            return;
        }

        PinyonNode node = session.Server.Node;
        CacheGroup group = node.GetGroup(targetGroup);
        bool isCopied = false;
        session.Writes.Add(targetGroup, session.Server.Time.GetTimestamp());
        CacheKey[] ownKeys = targetGroup == session.GroupName ? keys : [keys[0]];
        await SessionTransaction.RunAsync(session, ProcedureKind.Update, CopyAsync, ownKeys);
        reply.WriteInteger(isCopied ? 1 : 0);

        async ValueTask<bool> CopyAsync(SessionTransaction transaction)
        {
            var sources = new SnapshotTransfer(node.GetGroup(session.GroupName), session);
            KeySnapshot source = await sources.ReadAsync(keys[0], readsValue: true);
            isCopied = source.Entry is not null && await TryStoreAsync(session, group, keys[1], source, replaces);
            if (!isCopied) return true;

            byte[] target = keys[1].Bytes.ToArray();
            List<(KeyspaceEvent, byte[])> events = [(KeyspaceEvent.CopyTo, target)];
            if (source.Entry?.Attributes.Type is EntryType.Hash) events.Add((KeyspaceEvent.FieldsExpire(0), target));
            session.Server.Features.GetRequired<RespProcedure>()
                .NotifyAfterCommit(transaction.Coordinator, group, events);
            return true;
        }
    }

    // Returns false if the target exists and may not be replaced.
    private static async Task<bool> TryStoreAsync(
        RespSession session, CacheGroup group, CacheKey key, KeySnapshot source, bool replaces)
    {
        var targets = new SnapshotTransfer(group, session);
        if (!replaces && (await targets.ReadAsync(key, readsValue: false)).Entry is not null) return false;

        var copy = new KeySnapshot(key) { Entry = source.Entry, Value = source.Value, LockTime = source.LockTime };
        copy.Change = SnapshotChange.Set;
        await targets.WriteAsync([copy]);
        return true;
    }

    private static string? ParseOptions(
        RespSession session, CommandArguments arguments, out string targetGroup, out bool replaces)
    {
        targetGroup = session.GroupName;
        replaces = false;
        for (int i = FirstOption; i < arguments.Count; i++)
        {
            if (arguments.Is(i, "REPLACE"u8))
            {
                replaces = true;
                continue;
            }

            if (!arguments.Is(i, "DB"u8) || ++i == arguments.Count) return RespErrors.Syntax;
            if (DatabaseCommands.ParseNumber(arguments, i, out int database) is { } error) return error;
            targetGroup = session.Server.Node.Api.Databases.GetGroupName(database);
        }

        if (targetGroup == session.GroupName) return null;
        if (session.IsClusterMode) return "ERR Copying to another database is not allowed in cluster mode";
        return session.Grant?.AllowsGroup(targetGroup, RespPermissions.Write) is true
            ? null
            : $"NOPERM this user has no permissions to write to the cache group '{targetGroup}'";
    }
}
