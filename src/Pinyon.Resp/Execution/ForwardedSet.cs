using Pinyon.Messages;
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
        // A large command is in a pooled buffer, which its key may outlive.
        var key = new CacheKey(Stored.Encoded.Length > Pipeline.MaxCommandBytes ? Stored[1].ToArray() : Stored[1]);
        _index = pipeline.Batch.Add(PeerOperation.Set, new PeerItem(key, Stored[valueIndex], TimeToLive: timeToLive));
    }

    public override async ValueTask WriteReplyAsync(Pipeline pipeline, RespWriter output)
    {
        try
        {
            await pipeline.RunUntilAsync(_index);
        }
        finally
        {
            pipeline.Batch.Release(_index);
        }

        if (pipeline.Batch[_index].Error is { } error) output.WriteError(FailureErrors.ToError(error));
        else output.WriteOk();
    }
}
