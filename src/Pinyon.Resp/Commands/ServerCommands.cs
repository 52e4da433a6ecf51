using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Commands;

/// <summary>The commands that describe this node.</summary>
internal static class ServerCommands
{
    private const CommandFlags Query = CommandFlags.Loading | CommandFlags.Stale;

    public static Command[] Rows { get; } =
    [
        new SessionCommand("info", -1, Query, "Returns the state and statistics of this node.", InfoReport.Write),
        new SessionCommand("module|list", 2, CommandFlags.NoScript, "Returns an empty list.", ListModules),
        new SessionCommand("role", 1, Query | CommandFlags.Fast, "Returns master: every node accepts writes.", GetRole),
        new SessionCommand("time", 1, Query | CommandFlags.Fast, "Returns the time of this node.", GetTime),
    ];

    /// <summary>Returns the wall clock of a session's node as microseconds since 1970.</summary>
    public static long GetUnixMicroseconds(RespSession session) =>
        (session.Server.Time.GetUtcNow() - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond;

    private static void ListModules(RespSession session, CommandArguments arguments, RespWriter reply) =>
        reply.WriteArrayHeader(0);

    private static void GetRole(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        reply.WriteArrayHeader(3);
        reply.WriteBulkString("master"u8);
        reply.WriteInteger(0); // the replication offset
        reply.WriteArrayHeader(0); // the Redis replicas
    }

    private static void GetTime(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        (long seconds, long microseconds) = Math.DivRem(GetUnixMicroseconds(session), TimeSpan.MicrosecondsPerSecond);
        reply.WriteArrayHeader(2);
        reply.WriteBulkString(seconds);
        reply.WriteBulkString(microseconds);
    }
}
