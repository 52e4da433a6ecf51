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
            // Report a failure as the reply of the whole command while that is possible. After the array has begun,
            // an error takes the place of the key's value.
            foreach (Part part in Parts)
            {
                await pipeline.RunUntilAsync(part.Index);
                if (pipeline.Batch.GetError(part.Index) is not { } error) continue;
                output.WriteError(FailureErrors.ToError(error));
                return;
            }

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

    private ValueTask WriteValueAsync(Pipeline pipeline, CacheKey key, Part part, RespWriter output) =>
        !part.IsProcedure && pipeline.Batch.TryTake(part.Index, out ReadOnlyMemory<byte>? value)
            ? ValueReplies.WriteAsync(pipeline, value, output)
            : ReadAndWriteAsync(pipeline, key, part, output);

    private async ValueTask ReadAndWriteAsync(Pipeline pipeline, CacheKey key, Part part, RespWriter output)
    {
        ItemOutcome outcome;
        try
        {
            if (part.IsProcedure && await TakeValueAsync(pipeline, part) is { IsEmpty: false } value)
            {
                await ValueReplies.CopyReplyAsync(pipeline.Session, value, output);
                return;
            }

            outcome = await (part.IsProcedure ? pipeline.ReadOmittedAsync(key) : pipeline.GetOutcomeAsync(part.Index));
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
        int length = values.IsEmpty ? -1 : ReplyFrames.GetLength(values.Span);
        if (length < 0 && !values.IsEmpty)
        {
            throw new CacheException(CacheFailure.InvalidReply, "The key's owner sent a malformed reply.");
        }

        _values[part] = values[Math.Max(length, 0)..];
        return values[..Math.Max(length, 0)];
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
        return isArray ? reply[(reply.Span.IndexOf((byte)'\n') + 1)..] : default;
    }

    private void ReleaseValues(Pipeline pipeline)
    {
        foreach (Part part in Parts) pipeline.Batch.Release(part.Index);
        if (_reservedBytes > 0) pipeline.Session.Server.Buffers.Release(_reservedBytes);
        _reservedBytes = 0;
        _values = null;
    }
}
