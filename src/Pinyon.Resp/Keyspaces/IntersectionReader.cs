using System.Buffers.Text;
using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Resp.Codec;
using Pinyon.Values;

namespace Pinyon.Resp.Keyspaces;

/// <summary>
/// Reads the snapshots for an intersection whose keys have several owners. Of a large source, it fetches only the
/// members that the smallest source has too, so the cost follows the smallest source.
/// </summary>
/// <param name="transfer">Reads whole values.</param>
/// <param name="send">Runs a command at its key's owner, and returns the reply in RESP2.</param>
/// <param name="build">Runs a command on a missing key on this node, and returns the key's snapshot.</param>
internal sealed class IntersectionReader(
    SnapshotTransfer transfer,
    Func<ProcedureCall, ValueTask<ReadOnlyMemory<byte>>> send,
    Func<ProcedureCall, ValueTask<KeySnapshot>> build)
{
    /// <summary>The length up to which copying a source is cheaper than a round trip of its own.</summary>
    private const int MaxCopiedLength = 16 << 10;

    /// <summary>How many times longer than the smallest source a source must be not to be copied.</summary>
    private const int MinLengthRatio = 8;

    /// <summary>Returns one snapshot for each distinct key.</summary>
    /// <param name="keys">All keys of the command.</param>
    /// <param name="sources">The positions of the sources among the keys. Any other key is the target.</param>
    /// <param name="acceptsSortedSets">Whether a sorted set is a valid source, besides a set.</param>
    public async Task<KeySnapshot[]> ReadAsync(CacheKey[] keys, Range sources, bool acceptsSortedSets)
    {
        HashSet<CacheKey> copied = [.. keys[sources]];
        KeySnapshot[] metadata = await transfer.ReadAsync(copied, valueKeys: []);
        KeySnapshot smallest = metadata.MinBy(GetLength)!;
        long maxLength = Math.Max(MaxCopiedLength, MinLengthRatio * GetLength(smallest));

        // The command reports a wrong type, and replaces its target, so it must see both as they are.
        KeySnapshot[] large = metadata.All(each => each.Entry is null || IsValid(GetEntryType(each)))
            ? Array.FindAll(metadata, each => GetLength(each) > maxLength && !IsTarget(each.Key))
            : [];
        copied.ExceptWith(large.Select(static each => each.Key));
        IEnumerable<CacheKey> others = keys.Except(large.Select(static each => each.Key));
        List<KeySnapshot> snapshots = [.. await transfer.ReadAsync(others, copied)];
        if (large.Length == 0) return [.. snapshots];

        List<ReadOnlyMemory<byte>> members = GetEntryType(smallest) is EntryType.SortedSet
            ? await QueryAsync("zrange", smallest.Key, ["0"u8.ToArray(), "-1"u8.ToArray()])
            : await QueryAsync("smembers", smallest.Key, []);
        members = members.ConvertAll(GetContent);
        foreach (KeySnapshot source in large)
        {
            // The sizes of the sources decide in which order their scores are combined.
            KeySnapshot common = await ReadCommonMembersAsync(source, members);
            if (acceptsSortedSets && common.Entry is not null) common.FullCount = await CountAsync(source);
            snapshots.Add(common);
        }

        return [.. snapshots];

        bool IsValid(EntryType? type) => type is EntryType.Set || (acceptsSortedSets && type is EntryType.SortedSet);
        bool IsTarget(CacheKey key) => sources.Start.Value > 0 && key == keys[0];
    }

    private static long GetLength(KeySnapshot snapshot) => snapshot.Entry?.Length ?? 0;

    private static EntryType? GetEntryType(KeySnapshot snapshot) => snapshot.Entry?.Attributes.Type;

    private static ReadOnlyMemory<byte> GetContent(ReadOnlyMemory<byte> bulkString) =>
        bulkString.Span is [(byte)'$', not (byte)'-', ..]
            ? bulkString[(bulkString.Span.IndexOf((byte)'\n') + 1)..^2]
            : throw Malformed();

    private static CacheException Malformed() =>
        new(CacheFailure.InvalidReply, "The key's owner sent a malformed reply.");

    private static ProcedureCall CreateCall(string name, CacheKey key, List<ReadOnlyMemory<byte>> arguments)
    {
        using var encoded = new RespWriter();
        encoded.WriteArrayHeader(2 + arguments.Count);
        encoded.WriteBulkString(name);
        encoded.WriteBulkString(key.Bytes.Span);
        foreach (ReadOnlyMemory<byte> argument in arguments) encoded.WriteBulkString(argument.Span);
        return RespProcedure.CreateCall(ProcedureKind.ReadOnly, [key], encoded.Detach(), RespProtocol.Resp2);
    }

    private async ValueTask<KeySnapshot> ReadCommonMembersAsync(KeySnapshot source, List<ReadOnlyMemory<byte>> members)
    {
        if (members.Count == 0) return new KeySnapshot(source.Key);

        bool hasScores = GetEntryType(source) is EntryType.SortedSet;
        string query = hasScores ? "zmscore" : "smismember";
        List<ReadOnlyMemory<byte>> answers = await QueryAsync(query, source.Key, members);
        if (answers.Count != members.Count) throw Malformed();

        List<ReadOnlyMemory<byte>> common = [];
        foreach ((ReadOnlyMemory<byte> member, ReadOnlyMemory<byte> answer) in members.Zip(answers))
        {
            if (answer.Span.StartsWith(hasScores ? "$-"u8 : ":0"u8)) continue;
            if (hasScores) common.Add(GetContent(answer));
            common.Add(member);
        }

        if (common.Count == 0) return new KeySnapshot(source.Key);
        KeySnapshot reduced = await build(CreateCall(hasScores ? "zadd" : "sadd", source.Key, common));
        reduced.Change = SnapshotChange.None;
        return reduced;
    }

    private async ValueTask<int> CountAsync(KeySnapshot source)
    {
        string query = GetEntryType(source) is EntryType.SortedSet ? "zcard" : "scard";
        ReadOnlyMemory<byte> reply = await send(CreateCall(query, source.Key, []));
        return reply.Span is [(byte)':', .. var digits, _, _] && Utf8Parser.TryParse(digits, out int count, out _)
            ? count
            : throw Malformed();
    }

    // Returns the encoded elements of the array with which a command replies.
    private async ValueTask<List<ReadOnlyMemory<byte>>> QueryAsync(
        string name, CacheKey key, List<ReadOnlyMemory<byte>> arguments)
    {
        ReadOnlyMemory<byte> rest = await send(CreateCall(name, key, arguments));
        if (rest.Span is [(byte)'-', ..])
        {
            throw new CacheException(CacheFailure.TooLarge, "The intersection's smallest set is too large to copy.");
        }

        if (rest.Span is not [(byte)'*', ..] || ReplyFrames.GetLength(rest.Span) != rest.Length) throw Malformed();

        List<ReadOnlyMemory<byte>> elements = [];
        for (rest = rest[(rest.Span.IndexOf((byte)'\n') + 1)..]; !rest.IsEmpty; rest = rest[elements[^1].Length..])
        {
            elements.Add(rest[..ReplyFrames.GetLength(rest.Span)]);
        }

        return elements;
    }
}
