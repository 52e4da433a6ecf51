using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using static Pinyon.Resp.Connections.CommandFlags;

namespace Pinyon.Resp.Commands;

/// <summary>The command that selects a connection's database, and with it the cache group.</summary>
internal static class DatabaseCommands
{
    public static Command[] Rows { get; } =
    [
        new SessionCommand("select", 2, CommandFlags.Loading | Stale | Fast, "Selects a database from 0 to 15.", Select),
    ];

    private static void Select(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        if (!arguments.TryGetInt64(1, out long database))
        {
            reply.WriteError(RespErrors.NotInteger);
            return;
        }

        if (FindError(session, database) is { } error)
        {
            reply.WriteError(error);
            return;
        }

        session.Database = (int)database;
        session.GroupName = session.Server.Node.Databases.GetGroupName(session.Database);
        reply.WriteOk();
    }

    private static string? FindError(RespSession session, long database)
    {
        // Every connection starts in database 0, so every token may return to it. Its commands check the token.
        if (database == 0) return null;
        if (database is < int.MinValue or > int.MaxValue)
        {
            return "ERR value is out of range, value must between -2147483648 and 2147483647";
        }

        if (session.IsClusterMode) return "ERR SELECT is not allowed in cluster mode";
        if (database is < 0 or >= DatabaseNames.Count) return "ERR DB index is out of range";

        string group = session.Server.Node.Databases.GetGroupName((int)database);
        bool isAllowed = session.Grant?.AllowsGroup(group, RespPermissions.None) ?? false;
        return isAllowed ? null : $"NOPERM this user has no permissions to access database {database}";
    }
}
