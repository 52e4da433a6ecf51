using System.Buffers.Binary;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Transactions;

/// <summary>
/// The two steps of <c>WATCH</c> that run at a key's owner. They travel like commands, but no client can send them.
/// </summary>
/// <remarks>
/// The owner keeps no list of watchers. <c>WATCH key</c> returns the key's change stamp, which the client's node keeps.
/// <c>WATCH key stamp</c> precedes the commands of <c>EXEC</c>, and ends the transaction with <see cref="KeyChanged"/>
/// if the key has another stamp.
/// </remarks>
internal static class WatchProtocol
{
    /// <summary>The result of a transaction whose watched key has changed. Any other result has a reply.</summary>
    public static ReadOnlyMemory<byte> KeyChanged => ReadOnlyMemory<byte>.Empty;

    private static ReadOnlySpan<byte> Name => "WATCH"u8;

    public static bool IsStep(CommandArguments arguments) => arguments.Count is 2 or 3 && arguments.Is(0, Name);

    public static bool IsKeyChanged(ReadOnlyMemory<byte> result) => result.IsEmpty;

    /// <summary>Encodes the step that returns a key's change stamp.</summary>
    public static void WriteQuery(RespWriter commands, in CacheKey key)
    {
        commands.WriteArrayHeader(2);
        commands.WriteBulkString(Name);
        commands.WriteBulkString(key.Bytes.Span);
    }

    /// <summary>Encodes the step that ends the transaction unless a key has the given change stamp.</summary>
    public static void WriteCheck(RespWriter commands, in CacheKey key, ulong stamp)
    {
        commands.WriteArrayHeader(3);
        commands.WriteBulkString(Name);
        commands.WriteBulkString(key.Bytes.Span);
        commands.WriteBulkString((long)stamp);
    }

    /// <summary>Executes a step, and returns false if the transaction must end.</summary>
    public static bool Execute(CommandArguments arguments, Keyspace keyspace, RespWriter result)
    {
        ulong stamp = keyspace.GetChangeStamp(arguments[1]);
        if (arguments.Count == 3) return arguments.TryGetInt64(2, out long expected) && stamp == (ulong)expected;

        BinaryPrimitives.WriteUInt64LittleEndian(result.GetSpan(sizeof(ulong)), stamp);
        result.Advance(sizeof(ulong));
        return true;
    }

    /// <summary>Decodes the result of the step that <see cref="WriteQuery"/> encodes.</summary>
    /// <exception cref="CacheException">The result is not a change stamp.</exception>
    public static ulong ReadStamp(ReadOnlySpan<byte> result) => result.Length == sizeof(ulong)
        ? BinaryPrimitives.ReadUInt64LittleEndian(result)
        : throw new CacheException(CacheFailure.InvalidReply, "The key's owner sent an invalid reply to WATCH.");
}
