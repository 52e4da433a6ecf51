using Pinyon.FrontEnds;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Execution;

/// <summary>A GET as a load, which uses the near cache, the group's loader and fallback nodes.</summary>
/// <param name="row">The command's row.</param>
/// <param name="stored">The command's arguments.</param>
/// <param name="isMissing">
/// Whether the key has just been found missing, so that only stampede protection remains. Such a GET is the first
/// command of its pipeline, and ends before the batch sends anything.
/// </param>
internal sealed class ForwardedGet(DataCommand row, StoredCommand stored, bool isMissing)
    : ForwardedCommand(row, stored)
{
    private readonly CacheKey _key = new(stored[1]);
    private int _index;
    private bool _isInBatch;

    public override void AddTo(Pipeline pipeline)
    {
        // A lone GET stays outside the batch, which would ask for the length of a large value before the value.
        _isInBatch = !isMissing && !pipeline.HasOneCommand;
        if (_isInBatch) _index = pipeline.Batch.AddLoad(_key);
    }

    public override ValueTask WriteReplyAsync(Pipeline pipeline, RespWriter output)
    {
        // Most GETs have been answered together with the first command of their pipeline.
        if (!_isInBatch || !pipeline.Batch.IsFinished(_index)) return RunAndWriteReplyAsync(pipeline, output);

        ValueTask write = ValueReplies.WriteAsync(pipeline, pipeline.Batch[_index], isOtherTypeAnError: true, output);
        pipeline.Batch.Release(_index);
        return write;
    }

    private async ValueTask RunAndWriteReplyAsync(Pipeline pipeline, RespWriter output)
    {
        try
        {
            ItemOutcome outcome = ItemOutcome.Miss;
            if (_isInBatch) outcome = await pipeline.GetOutcomeAsync(_index);
            else if (!isMissing) outcome = await ReadAloneAsync(pipeline);

            if (outcome is { Error: null, IsFound: false } && await WaitForValueAsync(pipeline))
            {
                outcome = await ReadAloneAsync(pipeline, isRepeated: true);
            }

            await ValueReplies.WriteAsync(pipeline, outcome, isOtherTypeAnError: true, output);
        }
        finally
        {
            if (_isInBatch) pipeline.Batch.Release(_index);
        }
    }

    private ValueTask<ItemOutcome> ReadAloneAsync(Pipeline pipeline, bool isRepeated = false) =>
        pipeline.Group.Api.LoadAtOwnerAsync(_key, isRepeated, pipeline.Session.Closed);

    private ValueTask<bool> WaitForValueAsync(Pipeline pipeline) => pipeline.WaitsForMissingKeys
        ? pipeline.Session.Features.GetOrAdd<StampedeGuard>()
            .WaitForValueAsync(pipeline.Session, pipeline.Group, _key, pipeline.StampedeDeadline)
        : new(false);
}
