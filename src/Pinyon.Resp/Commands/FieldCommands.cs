using Pinyon.Resp.Codec;
using Pinyon.Resp.Collections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Values;
using static Pinyon.Resp.Commands.CollectionHandlers;

namespace Pinyon.Resp.Commands;

/// <summary>The handlers that hashes and sets share. A set's members are fields without values.</summary>
/// <param name="type">Either <see cref="EntryType.Hash"/> or <see cref="EntryType.Set"/>.</param>
/// <param name="removalEvent">The event that reports removed fields.</param>
internal sealed class FieldCommands(EntryType type, KeyspaceEvent removalEvent)
{
    public HashCollection Read(in Keyspace keyspace, ReadOnlySpan<byte> key) =>
        HashCollection.Open(keyspace, key, type, OpenMode.Read);

    public HashCollection Edit(in Keyspace keyspace, ReadOnlySpan<byte> key) =>
        HashCollection.Open(keyspace, key, type, OpenMode.Write);

    public string? Count(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        using HashCollection fields = Read(keyspace, arguments[1]);
        reply.WriteInteger(fields.Count);
        return null;
    }

    public string? Contains(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        using HashCollection fields = Read(keyspace, arguments[1]);
        reply.WriteInteger(fields.Contains(arguments[2]) ? 1 : 0);
        return null;
    }

    public string? Remove(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        using HashCollection fields = Edit(keyspace, arguments[1]);
        int removed = 0;
        for (int i = 2; i < arguments.Count; i++)
        {
            if (fields.Remove(arguments[i])) removed++;
        }

        reply.WriteInteger(removed);
        return removed == 0 ? null : Commit(fields, removalEvent, arguments[1], keyspace);
    }

    public string? GetRandom(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        bool hasCount = arguments.Count > 2;
        var count = new RandomCount(1, WithValues: false);
        if (type is EntryType.Set && arguments.Count > 3) return RespErrors.Syntax;
        if (hasCount && RandomCount.Parse(arguments, "WITHVALUES"u8, out count) is { } error) return error;

        using HashCollection fields = Read(keyspace, arguments[1]);
        int[] indexes = fields.PickPositions(size => count.PickIndexes(size, fields.Heap));
        bool nestsPairs = count.WithValues && reply.Protocol is RespProtocol.Resp3;
        if (hasCount) reply.WriteArrayHeader(count.WithValues && !nestsPairs ? 2 * indexes.Length : indexes.Length);
        else if (indexes.Length == 0) reply.WriteNull();

        foreach (int index in indexes)
        {
            Item item = fields[index];
            if (nestsPairs) reply.WriteArrayHeader(2);
            WriteStored(item.Name, keyspace, reply);
            if (count.WithValues) WriteStored(item.Value, keyspace, reply);
        }

        return null;
    }

    public string? Scan(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (ScanOptions.ParseCursor(arguments[2], out ulong cursor) is { } cursorError) return cursorError;

        // As in Redis, the options of a missing key's scan may be invalid.
        using HashCollection fields = Read(keyspace, arguments[1]);
        string? error = ScanOptions.Parse(arguments, type, out ScanOptions options);
        if (error is not null && fields.Count > 0) return error;

        ItemRange page = fields.Scan(ref cursor, options.Count);
        bool withValues = type is EntryType.Hash && !options.OmitsValues;
        WriteScanHeader(page, cursor, options, withValues, reply);
        foreach (Item item in page)
        {
            if (!options.Matches(item.Name)) continue;
            WriteStored(item.Name, keyspace, reply);
            if (withValues) WriteStored(item.Value, keyspace, reply);
        }

        return null;
    }
}
