using Pinyon.FrontEnds;
using Pinyon.Messages;
using Pinyon.Ordering;
using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Keyspaces;
using Pinyon.Transactions;

namespace Pinyon.Resp.Execution;

/// <summary>
/// Runs an MSET, DEL or UNLINK of several keys as one procedure if the keys have one owner, and otherwise as a
/// distributed transaction. Either is one operation of the pipeline's batch, which orders it among the other commands.
/// </summary>
/// <remarks>
/// The command remains a plain write. If an owner fails during the transaction, or the command exceeds an owner's whole
/// memory for transactions, the keys are written one by one, which survives a failover.
/// </remarks>
internal sealed class AtomicWrite(Pipeline pipeline, DataCommand row, StoredCommand command, CacheKey[] keys)
{
    private readonly ProcedureCall _whole = RespProcedure.CreateCall(
        ProcedureKind.PlainWrite, keys, command.Encoded, pipeline.Session.Protocol, copies: false);

    private int _index;
    private ItemOutcome? _outcome;

    /// <summary>The replies of the transaction's calls, once all have succeeded.</summary>
    private CountReply? _prepared;

    /// <summary>Adds the command to the pipeline's batch.</summary>
    public void AddToBatch() => _index = pipeline.Group.Api.Local.HasOneOwner(keys)
        ? pipeline.Batch.AddCall(_whole.ToItem(), returnsValues: false, isHeld: true)
        : pipeline.Batch.AddTransaction(keys, RunTransactionAsync);

    /// <summary>Completes the command, and then lets the pipeline's later commands on its keys run.</summary>
    /// <exception cref="CacheException">The command failed.</exception>
    public async ValueTask<CountReply> GetReplyAsync()
    {
        try
        {
            await pipeline.RunInTurnAsync(_index);
            ItemOutcome outcome = pipeline.Batch[_index];
            if (outcome.IsExecuted && _prepared is not null) return _prepared;

            var reply = new CountReply();
            reply.Add((await pipeline.GetRepliesAsync(_whole, outcome)).Span);
            return reply;
        }
        catch (CacheException failure) when (SplitCommand.NeedsSteps(failure))
        {
            // The error of a repeat can say that nothing was applied, although the first attempt was.
            CountReply repeated = await WriteOneByOneAsync();
            if (repeated.Error is not null && failure.Failure is CacheFailure.OutcomeUnknown) throw;

            // The owners that have committed would now count none of their keys.
            return repeated.Error is null ? _prepared ?? repeated : repeated;
        }
        finally
        {
            pipeline.Batch.Release(_index);
        }
    }

    /// <summary>Divides the command into one call for each owner.</summary>
    /// <inheritdoc cref="OwnerCalls.Create" path="/param[@name='ownerOfSlot']"/>
    public ProcedureCall[] CreateCalls(Dictionary<int, string> ownerOfSlot) =>
        OwnerCalls.Create(pipeline, row, command, keys, ownerOfSlot).Calls;

    /// <summary>Stores the outcome of the command's transaction, and the reply if all its calls have run.</summary>
    public void SetResult(in ItemOutcome outcome, CountReply? prepared)
    {
        _outcome = outcome;
        _prepared = prepared;
    }

    private async Task<ItemOutcome> RunTransactionAsync()
    {
        GroupApi group = pipeline.Group.Api;
        try
        {
            // The calls copy the command. Only a command that is alone in its pipeline is long enough to wait here.
            await pipeline.Session.Memory.ReserveValuesAsync(command.Encoded.Length);
            using QueuedTransaction queued =
                await group.TransactionQueue.EnterAsync(keys, this, command.Encoded.Length);
            if (queued.Batch.Count > 0) await CombinedWrite.RunAsync(group, queued, this);
            return _outcome ?? throw new CacheException(CacheFailure.OutcomeUnknown, "The command's batch has failed.");
        }
        catch (CacheException failure)
        {
            return ItemOutcome.FromError(failure);
        }
    }

    // Uses batches of its own, because the command's operation still blocks its keys in the pipeline's batch.
    private async ValueTask<CountReply> WriteOneByOneAsync()
    {
        var reply = new CountReply();
        foreach (int[] step in Enumerable.Range(0, keys.Length).Chunk(SplitCommand.MaxKeysPerStep))
        {
            OrderedBatch batch = pipeline.Group.Api.CreateBatch(step.Length, maxValueBytes: 0, holdsMisses: false);
            foreach (int number in step)
            {
                if (row.Route is DataRoute.Delete) batch.AddDelete(keys[number]);
                else batch.AddSet(keys[number], command[2 + (2 * number)], timeToLive: 0);
            }

            for (int i = 0; i < step.Length; i++) reply.Add(await batch.GetOutcomeAsync(i, CancellationToken.None));
        }

        return reply;
    }
}
