using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Execution;

/// <summary>An MGET. The values are written in the order of the keys, as fast as the client reads them.</summary>
internal sealed class SplitRead(DataCommand row, StoredCommand stored) : SplitCommand(row, stored)
{
    /// <summary>
    /// The total size in bytes of the values that one MGET reads in procedures. Values beyond it are read and
    /// streamed one by one, and therefore not atomically.
    /// </summary>
    public const int MaxAtomicBytes = 1 << 20;

    /// <summary>For each procedure: its unwritten values, or nothing if its keys are read one by one.</summary>
    private Dictionary<Part, ReadOnlyMemory<byte>>? _values;

    private long _reservedBytes;

    public override async ValueTask WriteReplyAsync(Pipeline pipeline, RespWriter output)
    {
        try
        {
            // A transaction does not load, so in a database with an origin it can only follow the loads of all keys.
            bool startsAtomically = MustBeSnapshot && !IsLastStep && !pipeline.Group.Api.Options.HasLoader;
            if (startsAtomically && await TryWriteAtomicallyAsync(pipeline, expectedBytes: 0, output)) return;

            // Report a failure as the reply of the whole command while that is possible. After the array has begun,
            // an error takes the place of the key's value.
            if (await RunPartsAsync(pipeline) is { } error)
            {
                output.WriteError(FailureErrors.ToError(error));
                return;
            }

            bool isInDoubt = MustBeSnapshot && IsLastStep && !IsSnapshot(pipeline);
            if (isInDoubt && await TryWriteAtomicallyAsync(pipeline, CountBytes(pipeline), output)) return;

            output.WriteArrayHeader(KeyCount);
            do
            {
                foreach ((CacheKey key, Part part) in Keys)
                {
                    await pipeline.FlushIfFullAsync(output);
                    await WriteValueAsync(pipeline, key, part, output);
                }

                ReleaseValues(pipeline);
            }
            while (TryStartNextStep(pipeline));
        }
        finally
        {
            ReleaseValues(pipeline);
        }
    }

    private static ReadOnlyMemory<byte> GetElements(ReadOnlyMemory<byte> array) =>
        array[(array.Span.IndexOf((byte)'\n') + 1)..];

    // Removes and returns the first of some encoded values.
    private static ReadOnlyMemory<byte> TakeFirst(ref ReadOnlyMemory<byte> values)
    {
        int length = ReplyFrames.GetLength(values.Span);
        if (length < 0) throw new CacheException(CacheFailure.InvalidReply, "The key's owner sent a malformed reply.");
        ReadOnlyMemory<byte> first = values[..length];
        values = values[length..];
        return first;
    }

    private long CountBytes(Pipeline pipeline) => Parts
        .Select(part => pipeline.Batch[part.Index])
        .Sum(static each => (long)each.Value.Length + each.OmittedLength);

    // Returns false, and writes nothing, if the command cannot be atomic.
    private async ValueTask<bool> TryWriteAtomicallyAsync(Pipeline pipeline, long expectedBytes, RespWriter output)
    {
        if (expectedBytes > MaxAtomicBytes) return false;
        try
        {
            var read = new AtomicRead(pipeline, Row, Stored, GetAllKeys(pipeline));
            if (await read.RunAsync(expectedBytes) is not { } replies) return false;

            ReadOnlyMemory<byte>[] rests = Array.ConvertAll(replies, GetElements);
            ReadOnlyMemory<byte>[] values = Array.ConvertAll(read.Parts.CallOfKey, call => TakeFirst(ref rests[call]));
            output.WriteArrayHeader(KeyCount);
            for (int i = 0; i < values.Length; i++)
            {
                await pipeline.FlushIfFullAsync(output);
                bool isMissing = values[i].Span is [(byte)'_', ..] or [(byte)'$', (byte)'-', ..];
                if (isMissing && pipeline.Group.Api.Options.HasLoader) await WriteLoadedAsync(pipeline, i, output);
                else await ValueReplies.CopyAsync(pipeline.Session, values[i], output);
            }

            return true;
        }
        finally
        {
            pipeline.Session.Memory.ShrinkToReply(length: 0);
        }
    }

    // Answers a key that the transaction has missed. It is loaded again only if it was removed after its first read.
    private ValueTask WriteLoadedAsync(Pipeline pipeline, int keyNumber, RespWriter output)
    {
        (CacheKey key, Part part) = Keys[keyNumber];
        bool wasCached = pipeline.Batch[part.Index].IsFound && pipeline.Batch.IsSnapshot(part.Index, count: 1);
        return ReadAndWriteAsync(pipeline, key, part, output, readsAgain: wasCached);
    }

    private ValueTask WriteValueAsync(Pipeline pipeline, CacheKey key, Part part, RespWriter output) =>
        !part.IsProcedure && pipeline.Batch.TryTake(part.Index, out ReadOnlyMemory<byte>? value)
            ? ValueReplies.WriteAsync(pipeline, value, output)
            : ReadAndWriteAsync(pipeline, key, part, output, readsAgain: part.IsProcedure);

    private async ValueTask ReadAndWriteAsync(
        Pipeline pipeline, CacheKey key, Part part, RespWriter output, bool readsAgain)
    {
        ItemOutcome outcome;
        try
        {
            if (part.IsProcedure && await TakeValueAsync(pipeline, part) is { IsEmpty: false } value)
            {
                await ValueReplies.CopyReplyAsync(pipeline.Session, value, output);
                return;
            }

            outcome = await (readsAgain ? pipeline.ReadOmittedAsync(key) : pipeline.GetOutcomeAsync(part.Index));
        }
        catch (CacheException exception)
        {
            outcome = ItemOutcome.FromError(exception);
        }

        await ValueReplies.WriteAsync(pipeline, outcome, isOtherTypeAnError: false, output);
        if (!part.IsProcedure) pipeline.Batch.Release(part.Index);
    }

    // Returns the encoded next value of a procedure's reply, or nothing if the key must be read by itself.
    private async ValueTask<ReadOnlyMemory<byte>> TakeValueAsync(Pipeline pipeline, Part part)
    {
        _values ??= [];
        if (!_values.TryGetValue(part, out ReadOnlyMemory<byte> values)) values = await ReadValuesAsync(pipeline, part);
        ReadOnlyMemory<byte> first = values.IsEmpty ? default : TakeFirst(ref values);
        _values[part] = values;
        return first;
    }

    // Returns the elements of a procedure's reply, or nothing if they are too large.
    private async ValueTask<ReadOnlyMemory<byte>> ReadValuesAsync(Pipeline pipeline, Part part)
    {
        await pipeline.RunUntilAsync(part.Index);
        ItemOutcome outcome = pipeline.Batch[part.Index];
        if (outcome is { Error: null, OmittedLength: > 0 and int length })
        {
            // Allow for values that have grown since the first attempt.
            int maxLength = (int)Math.Min(2L * length, MaxAtomicBytes - _reservedBytes);
            if (length > maxLength || !pipeline.Session.Server.Buffers.TryReserve(maxLength)) return default;

            _reservedBytes += maxLength;
            ProcedureCall limited = part.Call! with { MaxCopiedBytes = maxLength };
            outcome = await pipeline.Group.Api.CallAsync(limited);
        }

        if (outcome.IsResultTooLarge || outcome.NeedsMemory) return default;

        ReadOnlyMemory<byte> reply = await pipeline.GetRepliesAsync(part.Call!, outcome);
        bool isArray = reply.Span is [(byte)'*', ..] && reply.Length <= MaxAtomicBytes;
        return isArray ? GetElements(reply) : default;
    }

    private void ReleaseValues(Pipeline pipeline)
    {
        foreach (Part part in Parts) pipeline.Batch.Release(part.Index);
        if (_reservedBytes > 0) pipeline.Session.Server.Buffers.Release(_reservedBytes);
        _reservedBytes = 0;
        _values = null;
    }
}
