using Pinyon.Configuration;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Commands;

/// <summary>The command that selects a connection's database, and with it the cache group.</summary>
internal static class DatabaseCommands
{
    private const CommandFlags Switch = CommandFlags.Loading | CommandFlags.Stale | CommandFlags.Fast;

    public static Command[] Rows { get; } =
    [
        new SessionCommand("select", 2, Switch, "Selects a database from 0 to 15.", Select),
    ];

    /// <summary>Parses the number of a database. Returns an error text if there is no such database.</summary>
    public static string? ParseNumber(CommandArguments arguments, int index, out int database)
    {
        database = 0;
        if (!arguments.TryGetInt64(index, out long number)) return RespErrors.NotInteger;
        if (number is < int.MinValue or > int.MaxValue)
        {
            return "ERR value is out of range, value must between -2147483648 and 2147483647";
        }

        database = (int)number;
        return database is < 0 or >= DatabaseNames.Count ? "ERR DB index is out of range" : null;
    }

    private static void Select(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        string? invalid = ParseNumber(arguments, 1, out int database);
        if (session.IsClusterMode && database != 0) invalid = "ERR SELECT is not allowed in cluster mode";
        if ((invalid ?? FindAccessError(session, database)) is { } error)
        {
            reply.WriteError(error);
            return;
        }

        session.Database = database;
        session.GroupName = session.Server.Node.Api.Databases.GetGroupName(database);
        reply.WriteOk();
    }

    private static string? FindAccessError(RespSession session, int database)
    {
        // Every connection starts in database 0, so every token may return to it. Its commands check the token.
        if (database == 0) return null;

        string group = session.Server.Node.Api.Databases.GetGroupName(database);
        bool isAllowed = session.Grant?.AllowsGroup(group, RespPermissions.None) ?? false;
        return isAllowed ? null : $"NOPERM this user has no permissions to access database {database}";
    }
}
