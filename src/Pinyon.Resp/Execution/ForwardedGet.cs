using Pinyon.Requests;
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
    private bool IsInBatch => Index >= 0;

    public override void AddTo(Pipeline pipeline)
    {
        // A lone GET stays outside the batch, which would ask for the length of a large value before the value.
        if (!isMissing && !pipeline.HasOneCommand) Index = pipeline.Batch.AddLoad(GetKey(pipeline));
    }

    public override ValueTask WriteReplyAsync(Pipeline pipeline, RespWriter output) =>
        IsInBatch && pipeline.Batch.TryTake(Index, out ReadOnlyMemory<byte>? value)
            ? ValueReplies.WriteAsync(pipeline, value, output)
            : RunAndWriteReplyAsync(pipeline, output);

    private async ValueTask RunAndWriteReplyAsync(Pipeline pipeline, RespWriter output)
    {
        try
        {
            ItemOutcome outcome = ItemOutcome.Miss;
            if (IsInBatch) outcome = await pipeline.GetOutcomeAsync(Index);
            else if (!isMissing) outcome = await ReadAloneAsync(pipeline);

            if (outcome is { Error: null, IsFound: false } && await WaitForValueAsync(pipeline))
            {
                outcome = await ReadAloneAsync(pipeline, isRepeated: true);
            }

            await ValueReplies.WriteAsync(pipeline, outcome, isOtherTypeAnError: true, output);
        }
        finally
        {
            if (IsInBatch) pipeline.Batch.Release(Index);
        }
    }

    private CacheKey GetKey(Pipeline pipeline) => pipeline.Group.Api.Local.CreateKey(Stored[1], KeyHash);

    private ValueTask<ItemOutcome> ReadAloneAsync(Pipeline pipeline, bool isRepeated = false) =>
        pipeline.ReadAloneAsync(GetKey(pipeline), isRepeated);

    private ValueTask<bool> WaitForValueAsync(Pipeline pipeline) => pipeline.WaitsForMissingKeys
        ? pipeline.Session.Features.GetOrAdd<StampedeGuard>()
            .WaitForValueAsync(pipeline.Session, pipeline.Group, GetKey(pipeline), pipeline.StampedeDeadline)
        : new(false);
}
