using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Execution;

/// <summary>A command that the owner of its keys runs as a procedure, and whose reply is copied.</summary>
internal sealed class ForwardedProcedure(DataCommand row, StoredCommand stored) : ForwardedCommand(row, stored)
{
    private ProcedureCall _call = null!;

    private new DataCommand Row { get; } = row;

    public override void AddTo(Pipeline pipeline)
    {
        CommandArguments arguments = Stored.Arguments;
        bool copies = Row.CopiesValues(arguments);
        CacheKey[] keys = Row.Keys == KeyPositions.One
            ? [pipeline.Group.Api.Local.CreateKey(arguments[1].ToArray(), KeyHash)]
            : Row.GetKeys(arguments);
        _call = RespProcedure.CreateCall(
            Row.GetKind(arguments), keys, Stored.Encoded, pipeline.Session.Protocol, copies);
        Index = pipeline.Batch.AddCall(_call.ToItem(), returnsValues: Row.ReturnsValue && copies);
    }

    public override ValueTask WriteReplyAsync(Pipeline pipeline, RespWriter output) =>
        pipeline.Batch.TryTake(Index, out ReadOnlyMemory<byte>? reply)
            ? CopyReplyAsync(pipeline, reply!.Value, output)
            : ReceiveAndWriteReplyAsync(pipeline, output);

    private static ValueTask CopyReplyAsync(Pipeline pipeline, ReadOnlyMemory<byte> reply, RespWriter output) =>
        ReplyFrames.GetLength(reply.Span) == reply.Length
            ? ValueReplies.CopyReplyAsync(pipeline.Session, reply, output)
            : throw new CacheException(CacheFailure.InvalidReply, "The key's owner sent a malformed reply.");

    private async ValueTask ReceiveAndWriteReplyAsync(Pipeline pipeline, RespWriter output)
    {
        ReadOnlyMemory<byte> reply;
        try
        {
            ItemOutcome outcome = await pipeline.GetOutcomeAsync(Index);
            if (Row.Route is DataRoute.Get && (outcome.NeedsMemory || outcome.CannotRunAtOwner))
            {
                // An ordinary read streams a large value instead of copying it.
                outcome = await pipeline.ReadOmittedAsync(_call.Keys[0]);
                await ValueReplies.WriteAsync(pipeline, outcome, isOtherTypeAnError: true, output);
                return;
            }

            reply = await pipeline.GetRepliesAsync(_call, outcome);
        }
        finally
        {
            pipeline.Batch.Release(Index);
        }

        pipeline.Session.Memory.ShrinkToReply(reply.Length);
        await CopyReplyAsync(pipeline, reply, output);
        pipeline.Session.Memory.ShrinkToReply(length: 0);
    }
}
