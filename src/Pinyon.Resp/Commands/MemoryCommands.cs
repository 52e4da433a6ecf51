using Pinyon.Entries;
using Pinyon.Reports;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Commands;

/// <summary>The commands that describe the memory of an entry or of this node.</summary>
internal static class MemoryCommands
{
    /// <summary>The approximate size of an entry's header and index position, in bytes.</summary>
    private const int EntryOverheadBytes = 32;

    /// <summary>The approximate size of an entry's expiration timer, in bytes.</summary>
    private const int TimerBytes = 16;

    private static readonly KeyPositions AfterSubcommand = new(2, 2, 1);

    /// <summary>The subcommands of MEMORY.</summary>
    public static Command[] Rows { get; } =
    [
        NodeRow("memory|doctor", "Reports whether this node has enough memory.", Diagnose),
        NodeRow("memory|stats", "Returns the memory usage of this node.", GetStatistics),
        new DataCommand("memory|usage", -3, CommandFlags.ReadOnly, "Estimates the size of an entry.", EstimateUsage)
        {
            Keys = AfterSubcommand,
        },
    ];

    /// <summary>The subcommands of OBJECT.</summary>
    public static Command[] ObjectRows { get; } =
    [
        ObjectRow("object|encoding", "Returns raw, the only encoding.", reply => reply.WriteBulkString("raw"u8)),
        ObjectRow("object|refcount", "Returns 1: values are not shared.", reply => reply.WriteInteger(1)),
    ];

    private static SessionCommand NodeRow(string name, string summary, SessionHandler handler) =>
        new(name, 2, CommandFlags.None, summary, handler) { Permissions = RespPermissions.Admin, IsNodeWide = true };

    private static DataCommand ObjectRow(string name, string summary, Action<RespWriter> writeForEntry)
    {
        return new DataCommand(name, 3, CommandFlags.ReadOnly, summary, Handle) { Keys = AfterSubcommand };

        void Handle(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
        {
            if (keyspace.Contains(arguments[2])) writeForEntry(reply);
            else reply.WriteNull();
        }
    }

    private static void EstimateUsage(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (FindSamplesError(arguments) is { } error)
        {
            reply.WriteError(error);
        }
        else if (keyspace.TryPeek(arguments[2], out EntryMetadata entry))
        {
            EntryAttributes attributes = entry.Attributes;
            int timer = attributes.ExpiresAt != 0 || attributes.TimeToIdle != 0 ? TimerBytes : 0;
            int metadata = attributes.Tags.Length + (attributes.ContentType?.Length ?? 0);
            reply.WriteInteger(EntryOverheadBytes + timer + metadata + arguments[2].Length + entry.Length);
        }
        else
        {
            reply.WriteNull();
        }
    }

    // The option SAMPLES is checked and then ignored, because the size of a value is known without sampling.
    private static string? FindSamplesError(CommandArguments arguments)
    {
        for (int i = 3; i < arguments.Count; i += 2)
        {
            if (i + 1 == arguments.Count || !arguments.Is(i, "SAMPLES"u8)) return RespErrors.Syntax;
            if (!arguments.TryGetInt64(i + 1, out long samples)) return RespErrors.NotInteger;
            if (samples < 0) return RespErrors.Syntax;
        }

        return null;
    }

    private static void GetStatistics(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        MemberReport report = session.Server.Node.Api.Reports.CreateLocalReport();
        long keys = report.Groups.Sum(group => group.Totals.Entries);
        long clientBytes = session.Server.Buffers.UsedBytes;
        reply.WriteMapHeader(6);
        reply.WritePair("total.allocated", report.UsedBytes + clientBytes);
        reply.WritePair("clients.normal", clientBytes);
        reply.WritePair("keys.count", keys);
        reply.WritePair("keys.bytes-per-key", keys == 0 ? 0 : report.UsedBytes / keys);
        reply.WritePair("dataset.bytes", report.UsedBytes);
        reply.WritePair("allocator.resident", report.ProcessBytes);
    }

    private static void Diagnose(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        const long Megabyte = 1 << 20;
        MemberReport report = session.Server.Node.Api.Reports.CreateLocalReport();
        string verdict = report.IsMemoryOvercommitted
            ? "A full cache would leave too little memory for the process. Lower --memory, or raise the limit."
            : "The process has enough memory for a full cache.";
        string refusals = string.Concat(report.Groups.Select(group => DescribeRefusedWrites(session, group.Name)));
        reply.WriteVerbatimString(
            $"Entries use {report.UsedBytes / Megabyte} MB of {report.BudgetBytes / Megabyte} MB. The process uses "
            + $"{report.ProcessBytes / Megabyte} MB of {report.MemoryLimitBytes / Megabyte} MB.\n"
            + $"{verdict}\n{refusals}");
    }

    /// <summary>Returns the lines that explain a group's OOM errors, or an empty string if it has had none.</summary>
    private static string DescribeRefusedWrites(RespSession session, string group)
    {
        long count = session.Server.Node.Api.Groups.Find(group)?.Statistics.OutOfMemoryWrites ?? 0;
        if (count == 0) return "";
        return $"Writes to the group '{group}' that failed with OOM since startup: {count}.\n"
            + "Keys that may not be evicted can use three quarters of their group's share of\n"
            + "--memory. Delete keys, raise --memory, or change --eviction-scope.\n";
    }
}
