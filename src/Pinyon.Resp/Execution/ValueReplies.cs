using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Values;

namespace Pinyon.Resp.Execution;

/// <summary>Writes the outcomes of reads as replies. Large values are sent in chunks as the client reads.</summary>
internal static class ValueReplies
{
    /// <summary>The length to which a chunk fills the output. It leaves space for a line end and a header.</summary>
    private const int ChunkBytes = ByteBuffer.MaxUncountedBytes - 64;

    /// <summary>Replaces <see cref="ChunkBytes"/> while memory is plentiful, which saves socket writes.</summary>
    private const int LargeChunkBytes = ByteBuffer.MaxMediumBytes - 64;

    /// <summary>The most bytes that one system call sends from the store.</summary>
    private const int MaxDirectBytes = 1 << 20;

    private const int MinChunkBytes = ChunkBytes - RespConnection.FlushBytes;

    /// <summary>Writes a value, nil or an error, and disposes the outcome's stream.</summary>
    /// <param name="pipeline">The pipeline of the command.</param>
    /// <param name="outcome">The outcome of a get or a load.</param>
    /// <param name="isOtherTypeAnError">Whether an entry that is not a string gives an error instead of nil.</param>
    /// <param name="output">The connection's output.</param>
    public static ValueTask WriteAsync(
        Pipeline pipeline, in ItemOutcome outcome, bool isOtherTypeAnError, RespWriter output)
    {
        if (outcome.Error is { } error)
        {
            output.WriteError(FailureErrors.ToError(error));
        }
        else if (!outcome.IsFound)
        {
            output.WriteNull();
        }
        else if (outcome.Type is not EntryType.String)
        {
            outcome.Stream?.Dispose();
            if (isOtherTypeAnError) output.WriteError(RespErrors.WrongType);
            else output.WriteNull();
        }
        else
        {
            return outcome.Stream is { } stream
                ? WriteLargeValueAsync(pipeline, value: default, stream, output)
                : WriteAsync(pipeline, outcome.Value, output);
        }

        return default;
    }

    /// <summary>Writes a string, or nil if <paramref name="value"/> is null.</summary>
    public static ValueTask WriteAsync(Pipeline pipeline, in ReadOnlyMemory<byte>? value, RespWriter output)
    {
        if (value is not { } bytes) output.WriteNull();
        else if (bytes.Length <= MinChunkBytes) output.WriteBulkString(bytes.Span);
        else return WriteLargeValueAsync(pipeline, bytes, stream: null, output);
        return default;
    }

    /// <summary>Copies one encoded reply to the output without letting its buffer grow.</summary>
    public static ValueTask CopyReplyAsync(RespSession session, ReadOnlyMemory<byte> reply, RespWriter output)
    {
        if (reply.Span is [(byte)'-', ..]) output.CountError();
        return CopyAsync(session, reply, output);
    }

    /// <summary>Copies bytes to the output without letting its buffer grow.</summary>
    public static ValueTask CopyAsync(RespSession session, ReadOnlyMemory<byte> bytes, RespWriter output)
    {
        if (bytes.IsEmpty) return default;
        if (output.Length + bytes.Length > ChunkBytes) return CopyChunksAsync(session, bytes, output);
        output.WriteRaw(bytes.Span);
        return default;
    }

    private static async ValueTask CopyChunksAsync(RespSession session, ReadOnlyMemory<byte> bytes, RespWriter output)
    {
        while (!bytes.IsEmpty)
        {
            int length = Math.Min(await MakeRoomAsync(session, output), bytes.Length);
            output.WriteRaw(bytes.Span[..length]);
            bytes = bytes[length..];
        }
    }

    // Returns the length of the next chunk, with which the output normally needs no memory of the buffer budget.
    private static async ValueTask<int> MakeRoomAsync(RespSession session, RespWriter output)
    {
        if (output.Length >= RespConnection.FlushBytes) await session.FlushAsync();
        return Math.Max(ChunkBytes - output.Length, MinChunkBytes);
    }

    private static async ValueTask WriteLargeValueAsync(
        Pipeline pipeline, ReadOnlyMemory<byte> value, ValueStream? stream, RespWriter output)
    {
        await using ValueStream? owned = stream;
        output.WriteBulkHeader(stream?.Length ?? value.Length);
        await CopyAsync(pipeline.Session, value, output);
        while (stream is not null && stream.Position < stream.Length)
        {
            // The end of the value is copied, so that it shares a socket write with the replies after it.
            int directBytes = (int)Math.Min(stream.Length - stream.Position - 1, MaxDirectBytes);
            if (directBytes >= LargeChunkBytes && stream.SendTo(pipeline.Session.Sink, directBytes) > 0) continue;

            int length = await MakeRoomAsync(pipeline.Session, output);
            int largeLength = LargeChunkBytes - output.Length;
            bool mayGrow = largeLength > length && pipeline.Session.Server.HasSpareMemory();
            if (mayGrow && output.Buffer.TryEnsureFree(largeLength)) length = largeLength;

            length = (int)Math.Min(length, stream.Length - stream.Position);
            await ReadChunkAsync(pipeline, stream, output.GetMemory(length)[..length]);
            output.Advance(length);
        }

        output.WriteLineEnd();
    }

    private static async ValueTask ReadChunkAsync(Pipeline pipeline, ValueStream stream, Memory<byte> buffer)
    {
        try
        {
            await stream.FillAsync(buffer, pipeline.Session.Closed);
        }
        catch (Exception exception) when (exception is not OperationCanceledException)
        {
            // The value's length has been sent, so the protocol has no way to report an error.
            pipeline.Session.Close();
            throw new OperationCanceledException("The rest of a large value is no longer available.", exception);
        }
    }
}
