using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Execution;

/// <summary>
/// An MSET, DEL, UNLINK, EXISTS or TOUCH. If a part of a command in steps fails, the other parts still run, and the
/// reply is the first error.
/// </summary>
internal sealed class SplitCount(DataCommand row, StoredCommand stored) : SplitCommand(row, stored)
{
    private AtomicWrite? _write;

    public override void AddTo(Pipeline pipeline)
    {
        bool isAtomicWrite = Row.Route is not DataRoute.Count && FitsTransaction(pipeline);
        if (isAtomicWrite) (_write = new AtomicWrite(pipeline, Row, Stored, GetAllKeys(pipeline))).AddToBatch();
        else base.AddTo(pipeline);
    }

    public override async ValueTask WriteReplyAsync(Pipeline pipeline, RespWriter output)
    {
        CountReply? reply = _write is null ? null : await _write.GetReplyAsync();
        if (reply is null && MustBeSnapshot) reply = await CountIfInDoubtAsync(pipeline);
        if (reply is null)
        {
            reply = new CountReply();
            do
            {
                foreach (Part part in Parts) await AddOutcomeAsync(pipeline, part, reply);
            }
            while (TryStartNextStep(pipeline));
        }

        reply.WriteTo(output, Row);
    }

    private static async ValueTask AddOutcomeAsync(Pipeline pipeline, Part part, CountReply reply)
    {
        try
        {
            ItemOutcome outcome = await pipeline.GetOutcomeAsync(part.Index);
            if (outcome.Error is not null || part.Call is not { } call) reply.Add(outcome);
            else reply.Add((await pipeline.GetRepliesAsync(call, outcome)).Span);
        }
        catch (CacheException exception)
        {
            reply.Add(ItemOutcome.FromError(exception));
        }
        finally
        {
            pipeline.Batch.Release(part.Index);
        }
    }

    // Returns null if the outcomes of the parts decide the reply.
    private async ValueTask<CountReply?> CountIfInDoubtAsync(Pipeline pipeline)
    {
        if (IsLastStep && (await RunPartsAsync(pipeline) is not null || IsSnapshot(pipeline))) return null;

        var reply = new CountReply();
        try
        {
            var read = new AtomicRead(pipeline, Row, Stored, GetAllKeys(pipeline));
            if (await read.RunAsync(expectedBytes: 0) is not { } replies) return null;
            foreach (ReadOnlyMemory<byte> count in replies) reply.Add(count.Span);
        }
        catch (CacheException exception)
        {
            reply.Add(ItemOutcome.FromError(exception));
        }

        foreach (Part part in Parts) pipeline.Batch.Release(part.Index);
        return reply;
    }
}
