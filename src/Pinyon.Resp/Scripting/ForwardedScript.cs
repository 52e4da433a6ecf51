using Pinyon.FrontEnds;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Execution;

namespace Pinyon.Resp.Scripting;

/// <summary>A script whose first attempt shares a request with the neighboring calls of the same script.</summary>
/// <remarks>Its keys stay blocked in the batch until the script has ended, in case the attempt gives up.</remarks>
internal sealed class ForwardedScript(Command row, StoredCommand stored, ScriptCall call)
    : ForwardedCommand(row, stored)
{
    private int _index;

    public override object OverlapGroup => call.Script;

    public override int KeyCount => call.Keys.Length;

    public override long Bytes => base.Bytes + call.Script.Source.Length;

    public override void AddTo(Pipeline pipeline) =>
        _index = pipeline.Batch.AddCall(ScriptProcedure.Encode(call, Stored), returnsValues: true, isHeld: true);

    public override async ValueTask WriteReplyAsync(Pipeline pipeline, RespWriter output)
    {
        try
        {
            ItemOutcome attempt = await pipeline.GetOutcomeAsync(_index);
            await new ScriptExecutor(pipeline.Session, call, Stored).WriteReplyAsync(output, attempt);
        }
        finally
        {
            pipeline.Batch.Release(_index);

            // The next script may wait for a lock whose holder needs this memory.
            pipeline.Session.Memory.Release();
        }
    }
}
