using Pinyon.FrontEnds;
using Pinyon.Resp.Cluster;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using static Pinyon.Resp.Connections.CommandFlags;

namespace Pinyon.Resp.Commands;

/// <summary>The commands that count or remove all keys of a database in the whole cluster.</summary>
internal static class FlushCommands
{
    public static Command[] Rows { get; } =
    [
        new AsyncSessionCommand("dbsize", 1, ReadOnly, "Counts the keys of the selected database.", CountAsync),
        new AsyncSessionCommand("flushdb", -1, Write, "Removes all keys of the selected database.", FlushAsync),
        new AsyncSessionCommand("flushall", -1, Write, "Removes all keys of all databases.", FlushAllAsync)
        {
            IsNodeWide = true,
        },
        new SessionCommand("function|flush", -2, Write | NoScript, "Does nothing: there are no functions.", FlushNone),
    ];

    private static async ValueTask CountAsync(RespSession session, StoredCommand command, RespWriter reply)
    {
        // A cluster-aware client adds up the counts of all nodes.
        SlotMap? map = session.IsClusterMode ? await ClusterCommands.GetMapAsync(session) : null;
        CacheGroup group = session.Server.Node.GetGroup(session.GroupName);
        Func<int, bool> slots = slot => map is null || map.IsAnnouncedHere(slot);
        reply.WriteInteger(await group.Api.CountInSlotsAsync(slots, session.Closed));
    }

    private static ValueTask FlushAsync(RespSession session, StoredCommand command, RespWriter reply) =>
        ClearAsync(session, command, [session.GroupName], reply);

    private static async ValueTask FlushAllAsync(RespSession session, StoredCommand command, RespWriter reply)
    {
        DatabaseTable databases = session.Server.Node.Api.Databases;
        int[] inUse = await databases.FindInUseAsync();
        await ClearAsync(session, command, inUse.Select(databases.GetGroupName), reply);
    }

    // A clear takes effect at once and frees the memory in the background, so SYNC and ASYNC mean the same.
    private static async ValueTask ClearAsync(
        RespSession session, StoredCommand command, IEnumerable<string> groups, RespWriter reply)
    {
        if (!HasOnlyFlushMode(command.Arguments, index: 1))
        {
            reply.WriteError(RespErrors.Syntax);
            return;
        }

        PinyonNode node = session.Server.Node;
        await Task.WhenAll(groups.Select(name => node.GetGroup(name).ClearAsync(CancellationToken.None).AsTask()));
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
