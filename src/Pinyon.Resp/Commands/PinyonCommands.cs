using System.Text.Unicode;
using Pinyon.Entries;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Values;
using static Pinyon.Resp.Connections.CommandFlags;

namespace Pinyon.Resp.Commands;

/// <summary>
/// Pinyon's own commands, which tag entries and invalidate them by tag or by key prefix. A tag is stored in each entry
/// that has it, so there is no set of members that could grow or be evicted.
/// </summary>
internal static class PinyonCommands
{
    private static readonly string TooManyTags = $"ERR an entry can have at most {TagList.MaxTags} tags";

    private static readonly string InvalidTag =
        $"ERR a tag must be 1 to {TagList.MaxTagBytes} bytes of UTF-8, and must not start with a zero byte";

    public static Command[] Rows { get; } =
    [
        new DataCommand("pinyon.set", -5, Write | DenyOom, "Works like SET, and stores tags with the value.", Set)
        {
            ReturnsValue = true,
            IsPlainWrite = static arguments => TryParseSet(arguments, out SetOptions options, out _) && options.IsPlain,
            ReadsOldValue = static arguments =>
                TryParseSet(arguments, out SetOptions options, out _) && options.ReturnsOldValue,
        },
        new DataCommand("pinyon.tag", -3, Write | DenyOom, "Adds tags to an existing key.", AddTags)
        {
            AccessesValue = true, CopiesEntry = true,
        },
        new DataCommand("pinyon.tags", 2, ReadOnly | Fast, "Returns the tags of a key.", GetTags),
        new AsyncSessionCommand("pinyon.deltag", -2, Write, "Removes all keys with any given tag.", DeleteTagsAsync),
        new AsyncSessionCommand("pinyon.delprefix", 2, Write, "Removes all keys with a prefix.", DeletePrefixAsync),
    ];

    // PINYON.SET key value [options of SET] TAGS tag [tag ...]
    private static void Set(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        List<ReadOnlyMemory<byte>> tags = [];
        string? error = TryParseSet(arguments, out SetOptions options, out int firstTag)
            ? CollectTags(arguments, firstTag, tags)
            : RespErrors.Syntax;
        if (error is not null) reply.WriteError(error);
        else StringCommands.Store(arguments, arguments[2], options, keyspace, reply, TagList.Encode(tags));
    }

    private static bool TryParseSet(CommandArguments arguments, out SetOptions options, out int firstTag)
    {
        int keyword = 3;
        while (keyword < arguments.Count && !arguments.Is(keyword, "TAGS"u8)) keyword++;
        firstTag = keyword + 1;
        return SetOptions.TryParseSet(arguments, keyword, out options) && firstTag < arguments.Count;
    }

    private static void AddTags(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        ReadOnlySpan<byte> key = arguments[1];
        bool exists = keyspace.TryPeek(key, out EntryMetadata entry);
        List<ReadOnlyMemory<byte>> tags = Decode(entry);
        int oldCount = tags.Count;
        string? error = CollectTags(arguments, start: 2, tags);
        if (error is null && exists && tags.Count > oldCount)
        {
            error = keyspace.Copy(key, key, entry.Attributes with { Tags = TagList.Encode(tags) });
        }

        if (error is null) reply.WriteInteger(exists ? 1 : 0);
        else reply.WriteError(error);
    }

    private static void GetTags(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        keyspace.TryPeek(arguments[1], out EntryMetadata entry);
        List<ReadOnlyMemory<byte>> tags = Decode(entry);
        reply.WriteArrayHeader(tags.Count);
        foreach (ReadOnlyMemory<byte> tag in tags) reply.WriteBulkString(tag.Span);
    }

    private static async ValueTask DeleteTagsAsync(RespSession session, StoredCommand command, RespWriter reply)
    {
        for (int i = 1; i < command.Count; i++)
        {
            if (IsValidTag(command[i].Span)) continue;
            reply.WriteError(InvalidTag);
            return;
        }

        CacheGroup group = session.Server.Node.GetGroup(session.GroupName);
        for (int i = 1; i < command.Count; i++)
        {
            await group.RemoveByTagAsync(command.Arguments.GetString(i), CancellationToken.None);
        }

        reply.WriteOk();
    }

    private static async ValueTask DeletePrefixAsync(RespSession session, StoredCommand command, RespWriter reply)
    {
        if (command[1].Length is 0 or > CacheGroup.MaxPrefixLength)
        {
            reply.WriteError(
                $"ERR a prefix must have 1 to {CacheGroup.MaxPrefixLength} bytes. To remove all keys, use FLUSHDB.");
            return;
        }

        CacheGroup group = session.Server.Node.GetGroup(session.GroupName);
        await group.RemoveByPrefixAsync(new CacheKey(command[1]), CancellationToken.None);
        reply.WriteOk();
    }

    // Adds the arguments from the given index on to the tags, without duplicates. Returns an error text or null.
    private static string? CollectTags(CommandArguments arguments, int start, List<ReadOnlyMemory<byte>> tags)
    {
        for (int i = start; i < arguments.Count; i++)
        {
            if (!IsValidTag(arguments[i])) return InvalidTag;
            byte[] tag = arguments[i].ToArray();
            if (!tags.Exists(other => other.Span.SequenceEqual(tag))) tags.Add(tag);
            if (tags.Count > TagList.MaxTags) return TooManyTags;
        }

        return null;
    }

    // Tags that start with a zero byte are reserved; see TagList.
    private static bool IsValidTag(ReadOnlySpan<byte> tag) =>
        tag is [not 0, ..] and { Length: <= TagList.MaxTagBytes } && Utf8.IsValid(tag);

    private static List<ReadOnlyMemory<byte>> Decode(in EntryMetadata entry) =>
        entry.Attributes.Tags.IsEmpty ? [] : [.. TagList.Decode(entry.Attributes.Tags.Span)];
}
