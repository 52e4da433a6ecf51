using Pinyon.Procedures;
using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Keyspaces;

/// <summary>
/// Runs a command that moves or pops items as commands on one key each, within a distributed transaction. Only the
/// items travel between the owners, however large the collections are.
/// </summary>
/// <remarks>A move adds its item first, because only that step can be refused.</remarks>
/// <param name="command">The client's command, which is valid and has at least two different keys.</param>
/// <param name="call">The call that would run the command at one owner.</param>
/// <param name="send">Runs a call, and returns its encoded reply.</param>
internal sealed class ItemMover(
    StoredCommand command, ProcedureCall call, Func<ProcedureCall, ValueTask<ReadOnlyMemory<byte>>> send)
{
    public static bool IsError(ReadOnlyMemory<byte> reply) => reply.Span is [(byte)'-', ..];

    /// <summary>Runs SMOVE.</summary>
    public async Task<ReadOnlyMemory<byte>> MoveMemberAsync()
    {
        ReadOnlyMemory<byte> isMember = await SendAsync("sismember", call.Keys[0], command[3]);
        if (IsError(isMember)) return isMember;
        if (IsZero(isMember))
        {
            // Redis checks the target's type only if the source exists.
            ReadOnlyMemory<byte> size = await SendAsync("scard", call.Keys[1]);
            return IsError(size) && !IsZero(await SendAsync("exists", call.Keys[0])) ? size : isMember;
        }

        ReadOnlyMemory<byte> added = await SendAsync("sadd", call.Keys[1], command[3]);
        return IsError(added) ? added : await SendAsync("srem", call.Keys[0], command[3]);
    }

    /// <summary>Runs LMOVE, or RPOPLPUSH, which does not name the ends of its lists.</summary>
    public async Task<ReadOnlyMemory<byte>> MoveElementAsync()
    {
        bool namesEnds = command.Count > 3;
        bool fromTail = !namesEnds || command.Arguments.Is(3, "RIGHT"u8);
        bool toTail = namesEnds && command.Arguments.Is(4, "RIGHT"u8);
        ReadOnlyMemory<byte> found = await SendAsync("lindex", call.Keys[0], (fromTail ? "-1"u8 : "0"u8).ToArray());
        if (IsError(found) || IsNull(found)) return found;

        ReadOnlyMemory<byte> element = found[(found.Span.IndexOf((byte)'\n') + 1)..^2];
        ReadOnlyMemory<byte> added = await SendAsync(toTail ? "rpush" : "lpush", call.Keys[1], element);
        return IsError(added) ? added : await SendAsync(fromTail ? "rpop" : "lpop", call.Keys[0]);
    }

    /// <summary>Runs LMPOP or ZMPOP.</summary>
    public async Task<ReadOnlyMemory<byte>> PopFromAnyAsync()
    {
        string name = command.Arguments.GetString(0);
        ReadOnlyMemory<byte>[] options =
            [.. Enumerable.Range(0, command.Count).Skip(2 + call.Keys.Length).Select(index => command[index])];
        ReadOnlyMemory<byte> reply = default;
        foreach (CacheKey key in call.Keys.Distinct())
        {
            reply = await SendWordsAsync(name, key, ["1"u8.ToArray(), key.Bytes, .. options]);
            if (!IsNull(reply)) break;
        }

        return reply;
    }

    private static bool IsZero(ReadOnlyMemory<byte> reply) => reply.Span.StartsWith(":0"u8);

    private static bool IsNull(ReadOnlyMemory<byte> reply) => reply.Span is [(byte)'_', ..] or [_, (byte)'-', ..];

    private Task<ReadOnlyMemory<byte>> SendAsync(string name, CacheKey key, params ReadOnlyMemory<byte>[] rest) =>
        SendWordsAsync(name, key, [key.Bytes, .. rest]);

    private async Task<ReadOnlyMemory<byte>> SendWordsAsync(string name, CacheKey key, ReadOnlyMemory<byte>[] words)
    {
        using var encoded = new RespWriter();
        encoded.WriteArrayHeader(1 + words.Length);
        encoded.WriteBulkString(name);
        foreach (ReadOnlyMemory<byte> word in words) encoded.WriteBulkString(word.Span);
        return await send(call with { Keys = [key], Argument = encoded.Detach() });
    }
}
