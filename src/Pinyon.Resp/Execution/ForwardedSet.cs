using Pinyon.Resp.Codec;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Execution;

/// <summary>A SET, SETEX or PSETEX without conditions, as a plain set that fails over.</summary>
/// <param name="row">The command's row.</param>
/// <param name="stored">The command's arguments.</param>
/// <param name="valueIndex">The position of the value among the arguments.</param>
/// <param name="timeToLive">The time to live in milliseconds, or 0 for the group's default.</param>
internal sealed class ForwardedSet(DataCommand row, StoredCommand stored, int valueIndex, long timeToLive)
    : ForwardedCommand(row, stored)
{
    private int _index;

    public override void AddTo(Pipeline pipeline)
    {
        // A large command is in the input buffer, which its key may outlive.
        var key = new CacheKey(Stored.Encoded.Length > Pipeline.MaxCommandBytes ? Stored[1].ToArray() : Stored[1]);
        _index = pipeline.Batch.AddSet(key, Stored[valueIndex], timeToLive);
    }

    public override ValueTask WriteReplyAsync(Pipeline pipeline, RespWriter output)
    {
        if (!pipeline.Batch.IsFinished(_index)) return RunAndWriteReplyAsync(pipeline, output);
        WriteReply(pipeline, output);
        return default;
    }

    private async ValueTask RunAndWriteReplyAsync(Pipeline pipeline, RespWriter output)
    {
        try
        {
            await pipeline.RunUntilAsync(_index);
        }
        finally
        {
            pipeline.Batch.Release(_index);
        }

        WriteReply(pipeline, output);
    }

    private void WriteReply(Pipeline pipeline, RespWriter output)
    {
        if (pipeline.Batch[_index].Error is { } error) output.WriteError(FailureErrors.ToError(error));
        else output.WriteOk();
    }
}
