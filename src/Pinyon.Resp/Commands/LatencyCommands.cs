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
        Row("latency|doctor", 2, "Summarizes the recorded delays as text.", Diagnose),
        Row("latency|histogram", -2, "Returns the distribution of each command's durations.", GetHistograms),
        Row("latency|history", 3, "Returns the recorded delays of an event.", GetHistory),
        Row("latency|latest", 2, "Returns the latest and the longest delay of each event.", GetLatest),
        Row("latency|reset", -2, "Removes the recorded delays.", ResetLatency),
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

    private static void GetLatest(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        IReadOnlyList<LatencyEvent> events = GetMonitor(session).Latency.Events;
        reply.WriteArrayHeader(events.Count);
        foreach (LatencyEvent each in events)
        {
            reply.WriteArrayHeader(4);
            reply.WriteBulkString(each.Name);
            reply.WriteInteger(each.Samples[^1].UnixSeconds);
            reply.WriteInteger(each.Samples[^1].Milliseconds);
            reply.WriteInteger(each.MaxMilliseconds);
        }
    }

    private static void GetHistory(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        string name = arguments.Quote(2);
        LatencySample[] samples =
            [.. GetMonitor(session).Latency.Events.Where(each => each.Name == name).SelectMany(each => each.Samples)];
        reply.WriteArrayHeader(samples.Length);
        foreach (LatencySample sample in samples)
        {
            reply.WriteArrayHeader(2);
            reply.WriteInteger(sample.UnixSeconds);
            reply.WriteInteger(sample.Milliseconds);
        }
    }

    private static void ResetLatency(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        LatencyHistory history = GetMonitor(session).Latency;
        int removed = arguments.Count == 2 ? history.Events.Count(each => history.Remove(each.Name)) : 0;
        for (int i = 2; i < arguments.Count; i++)
        {
            if (history.Remove(arguments.Quote(i))) removed++;
        }

        reply.WriteInteger(removed);
    }

    private static void Diagnose(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        LatencyHistory history = GetMonitor(session).Latency;
        string text = history.ThresholdMilliseconds == 0
            ? "Delays are not being recorded. Turn that on with CONFIG SET latency-monitor-threshold MILLISECONDS.\n"
            : $"Commands that take {history.ThresholdMilliseconds} ms or more are being recorded.\n";
        IEnumerable<string> findings = history.Events.Select(each =>
            $"{each.Name}: {each.Samples.Count} samples, at most {each.MaxMilliseconds} ms. See SLOWLOG GET.\n");
        reply.WriteVerbatimString(text + string.Concat(findings));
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
