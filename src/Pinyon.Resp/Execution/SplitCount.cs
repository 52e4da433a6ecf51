using System.Text;
using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Execution;

/// <summary>
/// An MSET, DEL, UNLINK, EXISTS or TOUCH. The reply is OK or the sum of the parts' counts. If a part fails, the other
/// parts still run, and the reply is the first error.
/// </summary>
internal sealed class SplitCount(DataCommand row, StoredCommand stored) : SplitCommand(row, stored)
{
    private long _count;
    private string? _error;

    public override async ValueTask WriteReplyAsync(Pipeline pipeline, RespWriter output)
    {
        do
        {
            foreach (Part part in Parts) await AddOutcomeAsync(pipeline, part);
        }
        while (TryStartNextStep(pipeline));

        if (_error is not null) output.WriteError(_error);
        else if (Row.Route is DataRoute.MultiSet) output.WriteOk();
        else output.WriteInteger(_count);
    }

    private async ValueTask AddOutcomeAsync(Pipeline pipeline, Part part)
    {
        try
        {
            ItemOutcome outcome = await pipeline.GetOutcomeAsync(part.Index);
            if (outcome.Error is { } error) _error ??= FailureErrors.ToError(error);
            else if (part.Call is { } call) AddReply((await pipeline.GetRepliesAsync(call, outcome)).Span);
            else if (outcome.IsRemoved) _count++;
        }
        catch (CacheException exception)
        {
            _error ??= FailureErrors.ToError(exception);
        }
        finally
        {
            pipeline.Batch.Release(part.Index);
        }
    }

    private void AddReply(ReadOnlySpan<byte> reply)
    {
        if (reply is [(byte)'-', .. var error, _, _]) _error ??= Encoding.UTF8.GetString(error);
        if (reply is [(byte)':', .. var digits, _, _] && RespNumbers.TryParseInt64(digits, out long count))
        {
            _count += count;
        }
    }
}
