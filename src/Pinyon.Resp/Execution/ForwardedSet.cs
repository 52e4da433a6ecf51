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
    public override void AddTo(Pipeline pipeline)
    {
        // A large command is in the input buffer, which its key may outlive.
        ReadOnlyMemory<byte> key = Stored.Encoded.Length > Pipeline.MaxCommandBytes ? Stored[1].ToArray() : Stored[1];
        Index = pipeline.Batch.AddSet(pipeline.Group.Api.Local.CreateKey(key, KeyHash), Stored[valueIndex], timeToLive);
    }

    public override ValueTask WriteReplyAsync(Pipeline pipeline, RespWriter output)
    {
        if (pipeline.Batch.GetError(Index) is { } error) output.WriteError(FailureErrors.ToError(error));
        else output.WriteOk();
        return default;
    }
}
