using Pinyon.Resp.Codec;
using Pinyon.Resp.Collections;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Commands;

/// <summary>The steps that the commands on hashes, sets, sorted sets and lists share.</summary>
/// <remarks>A handler writes its reply before it commits, so that a reply that is too large loses no item.</remarks>
internal static class CollectionHandlers
{
    /// <summary>Like <see cref="DataHandler"/>, but can return an error text that replaces the written reply.</summary>
    public delegate string? Handler(CommandArguments arguments, Keyspace keyspace, RespWriter reply);

    /// <summary>Converts a handler that returns its error to one that writes the error.</summary>
    public static DataHandler Handle(Handler handler) => (arguments, keyspace, reply) =>
    {
        int start = reply.Length;
        if (handler(arguments, keyspace, reply) is not { } error) return;
        reply.Truncate(start);
        reply.WriteError(error);
    };

    /// <summary>Creates the row of a command that has one key and returns no items.</summary>
    public static DataCommand Row(string name, int arity, CommandFlags flags, string summary, Handler handler) =>
        new(name, arity, flags, summary, Handle(handler)) { AccessesValue = true };

    /// <summary>Stores a change and reports its event, followed by <c>del</c> if the collection is now empty.</summary>
    /// <returns>An error text if the change is refused.</returns>
    public static string? Commit<T>(T collection, KeyspaceEvent change, ReadOnlySpan<byte> key, in Keyspace keyspace)
        where T : IStoredCollection
    {
        bool isEmpty = collection.Count == 0;
        if (collection.Commit() is { } error) return error;
        keyspace.Notify(change, key);
        if (isEmpty) keyspace.Notify(KeyspaceEvent.Del, key);
        return null;
    }

    /// <summary>Stores the result of a command such as SUNIONSTORE, or deletes the key if it is empty.</summary>
    /// <returns>An error text if the change is refused.</returns>
    public static string? CommitResult<T>(
        T result, KeyspaceEvent change, ReadOnlySpan<byte> key, Keyspace keyspace, RespWriter reply)
        where T : IStoredCollection
    {
        reply.WriteInteger(result.Count);
        if (result.Count > 0) return Commit(result, change, key, keyspace);
        keyspace.Delete(key);
        return null;
    }

    /// <summary>Writes the name or value of a stored item as a bulk string.</summary>
    /// <exception cref="CacheException">The reply would become too large.</exception>
    public static void WriteStored(ReadOnlySpan<byte> bytes, Keyspace keyspace, RespWriter reply)
    {
        keyspace.CheckReplyLength(reply, bytes.Length);
        reply.WriteBulkString(bytes);
    }

    /// <summary>Writes a scan's next cursor, and the header of the array for the matching items of a page.</summary>
    public static void WriteScanHeader(
        scoped ItemRange page, ulong cursor, ScanOptions options, bool withValues, RespWriter reply)
    {
        int matches = 0;
        foreach (Item item in page)
        {
            if (options.Matches(item.Name)) matches++;
        }

        reply.WriteArrayHeader(2);
        reply.WriteBulkString((long)cursor);
        reply.WriteArrayHeader(withValues ? 2 * matches : matches);
    }
}
