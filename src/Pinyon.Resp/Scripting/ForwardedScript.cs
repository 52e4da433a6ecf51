using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Execution;

namespace Pinyon.Resp.Scripting;

/// <summary>A script whose first attempt at the owner of its keys is a part of a pipeline.</summary>
/// <remarks>If that attempt gives up, the script's keys stay blocked in the batch until the script has ended.</remarks>
internal sealed class ForwardedScript(Command row, StoredCommand stored, ScriptCall script)
    : ForwardedCommand(row, stored)
{
    private ScriptCall _call = script;

    public override bool CanBeOvertaken { get; } = script.Script.UsesOnlyDeclaredKeys;

    public override int KeyCount => Math.Max(_call.Keys.Length, 1);

    public override long Bytes => base.Bytes + _call.Script.Source.Length;

    public override void AddTo(Pipeline pipeline)
    {
        if (pipeline.FindOvertakingKeys(this) is { } isUsed) _call = _call with { WasOvertakenBy = isUsed };
        Index = pipeline.Batch.AddCall(ScriptProcedure.Encode(_call, Stored).ToItem(), returnsValues: true);
    }

    public override async ValueTask WriteReplyAsync(Pipeline pipeline, RespWriter output)
    {
        try
        {
            ItemOutcome attempt = await pipeline.GetOutcomeAsync(Index);
            await new ScriptExecutor(pipeline.Session, _call, Stored).WriteReplyAsync(output, attempt);
        }
        finally
        {
            pipeline.Batch.Release(Index);

            // The next script may wait for a lock whose holder needs this memory.
            pipeline.Session.Memory.Release();
        }
    }
}
