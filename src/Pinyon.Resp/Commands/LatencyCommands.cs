using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Monitoring;

namespace Pinyon.Resp.Commands;

/// <summary>The commands that show slow commands and the distribution of durations on this node.</summary>
internal static class LatencyCommands
{
    private const int DefaultSlowLogCount = 10;
    private const CommandFlags Administrative = CommandFlags.Admin | CommandFlags.Loading | CommandFlags.Stale;

    public static Command[] Rows { get; } =
    [
        new SessionCommand("slowlog|get", -2, Administrative, "Returns the latest slow commands.", GetSlowLog)
        {
            // The entries contain keys and values of all groups, and the admin permission does not include reading.
            Permissions = RespPermissions.Admin | RespPermissions.Read,
        },
        Row("slowlog|len", 2, "Counts the entries of the slow log.", CountSlowLog),
        Row("slowlog|reset", 2, "Empties the slow log.", ResetSlowLog),
        Row("latency|histogram", -2, "Returns the distribution of each command's durations.", GetHistograms),

        // Pinyon records no latency events, but monitoring tools ask for them and expect valid replies.
        Row("latency|doctor", 2, "Names the commands that show delays.", (_, _, reply) =>
            reply.WriteVerbatimString("Pinyon records no latency events. See SLOWLOG GET and LATENCY HISTOGRAM.\n")),
        Row("latency|history", 3, "Returns an empty list.", (_, _, reply) => reply.WriteArrayHeader(0)),
        Row("latency|latest", 2, "Returns an empty list.", (_, _, reply) => reply.WriteArrayHeader(0)),
        Row("latency|reset", -2, "Returns 0.", (_, _, reply) => reply.WriteInteger(0)),
    ];

    private static SessionCommand Row(string name, int arity, string summary, SessionHandler handler) =>
        new(name, arity, Administrative, summary, handler);

    private static CommandMonitor GetMonitor(RespSession session) =>
        session.Server.Features.GetRequired<CommandMonitor>();

    private static void GetSlowLog(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        if (arguments.Count > 3)
        {
            reply.WriteError(RespErrors.SubcommandSyntax("SLOWLOG", arguments.Quote(1)));
            return;
        }

        long count = DefaultSlowLogCount;
        bool isNumber = arguments.Count == 2 || arguments.TryGetInt64(2, out count);
        if (!isNumber || count < -1)
        {
            reply.WriteError("ERR count should be greater than or equal to -1");
            return;
        }

        SlowLogEntry[] entries = GetMonitor(session).SlowLog.GetEntries();
        if (count >= 0 && count < entries.Length) entries = entries[..(int)count];
        reply.WriteArrayHeader(entries.Length);
        foreach (SlowLogEntry entry in entries)
        {
            reply.WriteArrayHeader(6);
            reply.WriteInteger(entry.Id);
            reply.WriteInteger(entry.UnixSeconds);
            reply.WriteInteger(entry.Microseconds);
            reply.WriteArrayHeader(entry.Arguments.Count);
            foreach (byte[] argument in entry.Arguments) reply.WriteBulkString(argument);
            reply.WriteBulkString(entry.ClientAddress);
            reply.WriteBulkString(entry.ClientName);
        }
    }

    private static void CountSlowLog(RespSession session, CommandArguments arguments, RespWriter reply) =>
        reply.WriteInteger(GetMonitor(session).SlowLog.GetEntries().Length);

    private static void ResetSlowLog(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        GetMonitor(session).SlowLog.Clear();
        reply.WriteOk();
    }

    private static void GetHistograms(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        HashSet<Command> selected = arguments.Count == 2 ? [.. session.Server.Commands.All] : [];
        for (int i = 2; i < arguments.Count; i++)
        {
            if (session.Server.Commands.Find(arguments[i]) is not { } named) continue;
            selected.Add(named);
            selected.UnionWith(named.Subcommands);
        }

        (Command Command, CommandTotals Totals)[] rows =
            [.. GetMonitor(session).ReadTotals().Where(row => row.Totals.Calls > 0 && selected.Contains(row.Command))];
        reply.WriteMapHeader(rows.Length);
        foreach ((Command command, CommandTotals totals) in rows)
        {
            List<(long Microseconds, long Calls)> buckets = totals.GetCumulativeBuckets();
            reply.WriteBulkString(command.Name);
            reply.WriteMapHeader(2);
            reply.WritePair("calls", totals.Calls);
            reply.WriteBulkString("histogram_usec"u8);
            reply.WriteMapHeader(buckets.Count);
            foreach ((long microseconds, long calls) in buckets)
            {
                reply.WriteInteger(microseconds);
                reply.WriteInteger(calls);
            }
        }
    }
}
