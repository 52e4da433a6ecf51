using Pinyon.Resp.Cluster;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Transactions;

namespace Pinyon.Resp.Commands;

/// <summary>The commands that list the keys of the selected database in the whole cluster.</summary>
internal static class ScanCommands
{
    /// <summary>The reply to <c>KEYS</c> may use the buffer budget divided by this number.</summary>
    public const int KeysBudgetDivisor = 4;

    /// <summary>The number of listed keys that need as much memory as one key of a data command.</summary>
    private const int ListedKeysPerRoutedKey = 4;

    public static Command[] Rows { get; } =
    [
        Row("scan", -2, "Returns the next page of keys.", ScanAsync),
        Row("keys", 2, "Returns all keys that match a pattern.", KeysAsync),
        Row("randomkey", 1, "Returns a random key.", RandomKeyAsync),
    ];

    private static DatabaseCommand Row(string name, int arity, string summary, DatabaseHandler handler) =>
        new(name, arity, CommandFlags.ReadOnly, summary, handler);

    private static async ValueTask ScanAsync(DatabaseView database, StoredCommand command, RespWriter reply)
    {
        string? optionError = ScanOptions.Parse(command.Arguments, collectionType: null, out ScanOptions options);
        string? error = ScanOptions.ParseCursor(command[1].Span, out ulong cursor) ?? optionError;
        if (error is not null)
        {
            reply.WriteError(error);
            return;
        }

        (List<ReadOnlyMemory<byte>> keys, ulong next, _) = options.HasUnknownType
            ? ([], 0, false)
            : await ListAsync(database, cursor, options);
        reply.WriteArrayHeader(2);
        reply.WriteBulkString((long)next);
        reply.WriteArrayHeader(keys.Count);
        foreach (ReadOnlyMemory<byte> key in keys) reply.WriteBulkString(key.Span);
    }

    private static async ValueTask KeysAsync(DatabaseView database, StoredCommand command, RespWriter reply)
    {
        if (command[1].Length > KeyPattern.MaxLength)
        {
            reply.WriteError(ScanOptions.PatternTooLong);
            return;
        }

        // The array's header needs the number of keys, so the keys are collected first.
        long maxBytes = database.Server.Buffers.MaxBytes / KeysBudgetDivisor;
        using var collected = new RespWriter(reply.Protocol, database.Server.Buffers);
        int count = 0;
        ulong cursor = 0;
        while (true)
        {
            (List<ReadOnlyMemory<byte>> keys, cursor, bool repeatsKeys) =
                await ListAsync(database, cursor, new ScanOptions(ScanOptions.MaxCount, command[1]));
            if (repeatsKeys)
            {
                // Slots have moved. Start again, because KEYS must not return a key twice.
                collected.Truncate(0);
                count = 0;
                cursor = 0;
                continue;
            }

            foreach (ReadOnlyMemory<byte> key in keys) collected.WriteBulkString(key.Span);
            count += keys.Count;
            if (collected.Length > maxBytes)
            {
                reply.WriteError($"ERR the keys that match exceed the limit of {maxBytes} bytes for KEYS. Use SCAN.");
                return;
            }

            if (cursor == 0) break;
        }

        reply.WriteArrayHeader(count);
        reply.WriteRaw(collected.WrittenSpan);
    }

    private static async ValueTask RandomKeyAsync(DatabaseView database, StoredCommand command, RespWriter reply)
    {
        if (await database.FindRandomAsync() is { } key) reply.WriteBulkString(key.Span);
        else reply.WriteNull();
    }

    private static async Task<(List<ReadOnlyMemory<byte>> Keys, ulong Next, bool RepeatsKeys)> ListAsync(
        DatabaseView database, ulong cursor, ScanOptions options)
    {
        RespSession? session = database.Session;
        if (session is not null) await session.Memory.ReserveKeysAsync(options.Count / ListedKeysPerRoutedKey);
        var pattern = new KeyPattern(options.Pattern.GetValueOrDefault());
        (List<ReadOnlyMemory<byte>> keys, ulong next, bool repeatsKeys) =
            await database.ListAsync(cursor, options.Count, pattern, options.Type);

        // In Redis, an empty pattern matches only the empty key, and the only other pattern that matches it is "*".
        if (options.Pattern is { Span: not [(byte)'*'] } text) keys.RemoveAll(key => key.IsEmpty != text.IsEmpty);
        if (session is { IsClusterMode: true })
        {
            // A cluster-aware client lists the keys of every node, and would otherwise get each key several times.
            SlotMap map = await ClusterCommands.GetMapAsync(session);
            keys.RemoveAll(key => !map.ListsKey(key.Span));
        }

        return (keys, next, repeatsKeys);
    }
}
