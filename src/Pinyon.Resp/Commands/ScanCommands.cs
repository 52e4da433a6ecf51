using System.Globalization;
using Pinyon.Requests;
using Pinyon.Resp.Cluster;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Commands;

/// <summary>The commands that list the keys of the selected database in the whole cluster.</summary>
internal static class ScanCommands
{
    /// <summary>The reply to <c>KEYS</c> may use the buffer budget divided by this number.</summary>
    public const int KeysBudgetDivisor = 4;

    private const int DefaultScanCount = 10;

    /// <summary>The number of entries that <c>KEYS</c> examines per request.</summary>
    private const int KeysPageSize = 10_000;

    /// <summary>The number of listed keys that need as much memory as one key of a data command.</summary>
    private const int ListedKeysPerRoutedKey = 4;

    private static readonly string PatternTooLong = $"ERR a pattern can have at most {KeyPattern.MaxLength} bytes";

    public static Command[] Rows { get; } =
    [
        Row("scan", -2, "Returns the next page of keys.", ScanAsync),
        Row("keys", 2, "Returns all keys that match a pattern.", KeysAsync),
        Row("randomkey", 1, "Returns a random key.", RandomKeyAsync),
    ];

    private static AsyncSessionCommand Row(string name, int arity, string summary, AsyncSessionHandler handler) =>
        new(name, arity, CommandFlags.ReadOnly, summary, handler);

    private static KeyLister GetLister(RespSession session) => session.Server.Node.GetGroup(session.GroupName).Lister;

    private static async ValueTask ScanAsync(RespSession session, StoredCommand command, RespWriter reply)
    {
        // Redis accepts whatever C's strtoul does, including a sign and the empty string.
        Int128 cursor = 0;
        bool isNumber = command[1].IsEmpty || Int128.TryParse(
            command[1].Span, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out cursor);
        string? error = ParseScanOptions(command, out ScanOptions options);
        if (!isNumber || cursor > ulong.MaxValue || cursor < -(Int128)ulong.MaxValue) error = "ERR invalid cursor";
        if (error is not null)
        {
            reply.WriteError(error);
            return;
        }

        (List<ReadOnlyMemory<byte>> keys, ulong next) = options.HasUnknownType
            ? ([], 0)
            : await ListAsync(session, (ulong)cursor, options);
        reply.WriteArrayHeader(2);
        reply.WriteBulkString((long)next);
        reply.WriteArrayHeader(keys.Count);
        foreach (ReadOnlyMemory<byte> key in keys) reply.WriteBulkString(key.Span);
    }

    private static string? ParseScanOptions(StoredCommand command, out ScanOptions options)
    {
        CommandArguments arguments = command.Arguments;
        options = new ScanOptions(DefaultScanCount, Pattern: null);
        for (int i = 2; i < arguments.Count; i += 2)
        {
            if (i + 1 == arguments.Count) return RespErrors.Syntax;
            if (arguments.Is(i, "COUNT"u8))
            {
                if (!arguments.TryGetInt64(i + 1, out long count)) return RespErrors.NotInteger;
                if (count < 1) return RespErrors.Syntax;
                options = options with { Count = (int)Math.Min(count, KeysPageSize) };
            }
            else if (arguments.Is(i, "MATCH"u8))
            {
                if (arguments[i + 1].Length > KeyPattern.MaxLength) return PatternTooLong;
                options = options with { Pattern = command[i + 1] };
            }
            else if (arguments.Is(i, "TYPE"u8))
            {
                EntryType? type = TypeNames.Find(arguments[i + 1]);
                options = options with { Type = type, HasUnknownType = type is null };
            }
            else
            {
                return RespErrors.Syntax;
            }
        }

        return null;
    }

    private static async ValueTask KeysAsync(RespSession session, StoredCommand command, RespWriter reply)
    {
        if (command[1].Length > KeyPattern.MaxLength)
        {
            reply.WriteError(PatternTooLong);
            return;
        }

        // The array's header needs the number of keys, so the keys are collected first.
        long maxBytes = session.Server.Buffers.MaxBytes / KeysBudgetDivisor;
        using var collected = new RespWriter(reply.Protocol, session.Server.Buffers);
        int count = 0;
        ulong cursor = 0;
        do
        {
            (List<ReadOnlyMemory<byte>> keys, cursor) =
                await ListAsync(session, cursor, new ScanOptions(KeysPageSize, command[1]));
            foreach (ReadOnlyMemory<byte> key in keys) collected.WriteBulkString(key.Span);
            count += keys.Count;
            if (collected.Length <= maxBytes) continue;

            reply.WriteError($"ERR the keys that match exceed the limit of {maxBytes} bytes for KEYS. Use SCAN.");
            return;
        }
        while (cursor != 0);

        reply.WriteArrayHeader(count);
        reply.WriteRaw(collected.WrittenSpan);
    }

    private static async ValueTask RandomKeyAsync(RespSession session, StoredCommand command, RespWriter reply)
    {
        if (await GetLister(session).FindRandomAsync(session.Closed) is { } key) reply.WriteBulkString(key.Span);
        else reply.WriteNull();
    }

    private static async Task<(List<ReadOnlyMemory<byte>> Keys, ulong Next)> ListAsync(
        RespSession session, ulong cursor, ScanOptions options)
    {
        await session.Memory.ReserveKeysAsync(options.Count / ListedKeysPerRoutedKey);
        var pattern = new KeyPattern(options.Pattern.GetValueOrDefault());
        (List<ReadOnlyMemory<byte>> keys, ulong next) =
            await GetLister(session).ListAsync(cursor, options.Count, pattern, options.Type, session.Closed);

        // In Redis, an empty pattern matches only the empty key, and the only other pattern that matches it is "*".
        if (options.Pattern is { Span: not [(byte)'*'] } text) keys.RemoveAll(key => key.IsEmpty != text.IsEmpty);
        if (session.IsClusterMode)
        {
            // A cluster-aware client lists the keys of every node, and would otherwise get each key several times.
            SlotMap map = await ClusterCommands.GetMapAsync(session);
            keys.RemoveAll(key => !map.IsAnnouncedHere(key.Span));
        }

        return (keys, next);
    }

    private sealed record ScanOptions(int Count, ReadOnlyMemory<byte>? Pattern)
    {
        public EntryType? Type { get; init; }

        /// <summary>Whether the client asked for a type that no entry can have.</summary>
        public bool HasUnknownType { get; init; }
    }
}
