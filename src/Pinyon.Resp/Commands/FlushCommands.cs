using Pinyon.FrontEnds;
using Pinyon.Resp.Cluster;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Transactions;
using static Pinyon.Resp.Connections.CommandFlags;

namespace Pinyon.Resp.Commands;

/// <summary>The commands that count or remove all keys of a database in the whole cluster.</summary>
internal static class FlushCommands
{
    public static Command[] Rows { get; } =
    [
        new DatabaseCommand("dbsize", 1, ReadOnly, "Counts the keys of the selected database.", CountAsync),
        new DatabaseCommand("flushdb", -1, Write, "Removes all keys of the selected database.", FlushAsync),
        new AsyncSessionCommand("flushall", -1, Write, "Removes all keys of all databases.", FlushAllAsync)
        {
            IsNodeWide = true,
        },
        new SessionCommand("function|flush", -2, Write | NoScript, "Does nothing: there are no functions.", FlushNone),
    ];

    private static async ValueTask CountAsync(DatabaseView database, StoredCommand command, RespWriter reply)
    {
        // A cluster-aware client adds up the counts of all nodes.
        SlotMap? map = database.Session is { IsClusterMode: true } session
            ? await ClusterCommands.GetMapAsync(session)
            : null;
        reply.WriteInteger(await database.CountAsync(map is null ? null : map.IsAnnouncedHere));
    }

    private static ValueTask FlushAsync(DatabaseView database, StoredCommand command, RespWriter reply) =>
        ClearAsync(command, database.ClearAsync, reply);

    private static ValueTask FlushAllAsync(RespSession session, StoredCommand command, RespWriter reply)
    {
        return ClearAsync(command, ClearAllAsync, reply);

        async ValueTask ClearAllAsync()
        {
            PinyonNode node = session.Server.Node;
            DatabaseTable databases = node.Api.Databases;
            IEnumerable<string> names = (await databases.FindInUseAsync()).Select(databases.GetGroupName);
            await Task.WhenAll(names.Select(name => node.GetGroup(name).ClearAsync(CancellationToken.None).AsTask()));
        }
    }

    // A clear takes effect at once and frees the memory in the background, so SYNC and ASYNC mean the same.
    private static async ValueTask ClearAsync(StoredCommand command, Func<ValueTask> clearAsync, RespWriter reply)
    {
        if (!HasOnlyFlushMode(command.Arguments, index: 1))
        {
            reply.WriteError(RespErrors.Syntax);
            return;
        }

        await clearAsync();
        reply.WriteOk();
    }

    private static void FlushNone(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        if (HasOnlyFlushMode(arguments, index: 2)) reply.WriteOk();
        else if (arguments.Count > 3) reply.WriteError(RespErrors.SubcommandSyntax("FUNCTION", arguments.Quote(1)));
        else reply.WriteError("ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
    }

    public static bool HasOnlyFlushMode(CommandArguments arguments, int index) => arguments.Count == index
        || (arguments.Count == index + 1 && (arguments.Is(index, "SYNC"u8) || arguments.Is(index, "ASYNC"u8)));
}
