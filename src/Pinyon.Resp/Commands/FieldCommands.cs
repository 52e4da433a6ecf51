using Pinyon.Resp.Codec;
using Pinyon.Resp.Collections;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Commands;

/// <summary>The handlers that hashes and sets share. A set's members are fields without values.</summary>
/// <param name="type">Either <see cref="EntryType.Hash"/> or <see cref="EntryType.Set"/>.</param>
/// <param name="removalEvent">The event that reports removed fields.</param>
internal sealed class FieldCommands(EntryType type, KeyspaceEvent removalEvent)
{
    /// <summary>Writes a stored field or value as a bulk string.</summary>
    /// <exception cref="CacheException">The reply would become too large.</exception>
    public static void WriteStored(ReadOnlySpan<byte> bytes, Keyspace keyspace, RespWriter reply)
    {
        keyspace.CheckReplyLength(reply, bytes.Length);
        reply.WriteBulkString(bytes);
    }

    /// <summary>Reports the event of a committed change, and <c>del</c> if the change has removed the key.</summary>
    public static void Notify(
        HashCollection fields, KeyspaceEvent keyspaceEvent, ReadOnlySpan<byte> key, Keyspace keyspace)
    {
        keyspace.Notify(keyspaceEvent, key);
        if (fields.Count == 0) keyspace.Notify(KeyspaceEvent.Del, key);
    }

    /// <summary>Stores a change and reports its events. Writes an error and returns false if it is refused.</summary>
    public static bool TryCommit(
        HashCollection fields, KeyspaceEvent keyspaceEvent, ReadOnlySpan<byte> key, Keyspace keyspace, RespWriter reply)
    {
        string? error = fields.Commit();
        if (error is null) Notify(fields, keyspaceEvent, key, keyspace);
        else reply.WriteError(error);
        return error is null;
    }

    public HashCollection Read(Keyspace keyspace, ReadOnlySpan<byte> key) =>
        HashCollection.Open(keyspace, key, type, OpenMode.Read);

    public HashCollection Edit(Keyspace keyspace, ReadOnlySpan<byte> key) =>
        HashCollection.Open(keyspace, key, type, OpenMode.Write);

    public void Count(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        using HashCollection fields = Read(keyspace, arguments[1]);
        reply.WriteInteger(fields.Count);
    }

    public void Contains(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        using HashCollection fields = Read(keyspace, arguments[1]);
        reply.WriteInteger(fields.Contains(arguments[2]) ? 1 : 0);
    }

    public void Remove(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        using HashCollection fields = Edit(keyspace, arguments[1]);
        int removed = 0;
        for (int i = 2; i < arguments.Count; i++)
        {
            if (fields.Remove(arguments[i])) removed++;
        }

        if (removed == 0 || TryCommit(fields, removalEvent, arguments[1], keyspace, reply)) reply.WriteInteger(removed);
    }

    public void GetRandom(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        bool hasCount = arguments.Count > 2;
        var count = new RandomCount(1, WithValues: false);
        string? error = hasCount ? RandomCount.Parse(arguments, "WITHVALUES"u8, out count) : null;
        if (type is EntryType.Set && arguments.Count > 3) error = RespErrors.Syntax;
        if (error is not null)
        {
            reply.WriteError(error);
            return;
        }

        using HashCollection fields = Read(keyspace, arguments[1]);
        int[] indexes = count.PickIndexes(fields.Count);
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
    }

    public void Scan(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (ScanOptions.ParseCursor(arguments[2], out ulong cursor) is { } cursorError)
        {
            reply.WriteError(cursorError);
            return;
        }

        // As in Redis, the options of a missing key's scan may be invalid.
        using HashCollection fields = Read(keyspace, arguments[1]);
        if (ScanOptions.Parse(arguments, scansKeys: false, out ScanOptions options) is { } error && fields.Count > 0)
        {
            reply.WriteError(error);
            return;
        }

        ItemRange page = fields.Scan(ref cursor, options.Count);
        int matches = 0;
        foreach (Item item in page)
        {
            if (options.Matches(item.Name)) matches++;
        }

        reply.WriteArrayHeader(2);
        reply.WriteBulkString((long)cursor);
        reply.WriteArrayHeader(type is EntryType.Hash ? 2 * matches : matches);
        foreach (Item item in page)
        {
            if (!options.Matches(item.Name)) continue;
            WriteStored(item.Name, keyspace, reply);
            if (type is EntryType.Hash) WriteStored(item.Value, keyspace, reply);
        }
    }
}
