using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Views;

namespace Pinyon.Transactions;

/// <summary>
/// Runs the reads of an <see cref="TransactionMode.Optimistic"/> transaction without locks, and checks at each later
/// use of a key, and at the commit, that the key is unchanged.
/// </summary>
internal sealed class OptimisticWorkspace(
    TransactionTicket ticket, ProcedureRunner runner, ViewPublisher views, NodeContext node)
    : TransactionWorkspace(ticket, runner, views, node)
{
    public override ValueTask<PeerResult[]?> PrepareAsync(ParticipantCall call, CancellationToken abort) =>
        new(TryAdmit(call) ? null : ParticipantCall.AnswerAll(call.Request, PeerStatus.SlotMigrating));

    public override async ValueTask<PeerStatus> CommitAsync()
    {
        PeerResult result = await ReadAsync(
            [.. Keys], static _ => new PeerResult(PeerStatus.Executed), deadline: null, CancellationToken.None);
        return result.Status is PeerStatus.Executed && !HasLostSlot() ? PeerStatus.Executed : PeerStatus.Conflict;
    }

    protected override ValueTask<PeerResult> RunProcedureAsync(
        ParticipantCall call, PeerItem item, CancellationToken abort) =>
        ReadAsync(item.Procedure!.Keys, store => Runner.Invoke(item, store, view: store), call.Deadline, abort);

    // Runs a read, unless a key has changed, or a transaction or a clear may have changed it at another owner.
    private ValueTask<PeerResult> ReadAsync(
        CacheKey[] keys, Func<ProcedureContext, PeerResult> read, Deadline? deadline, CancellationToken abort)
    {
        return Runner.RunAtAsync(Holder, keys, sequence: null, ValidateAndRead, deadline, abort);

        PeerResult ValidateAndRead(ProcedureContext store)
        {
            TransactionLockManager locks = Runner.TransactionLocks;
            if (locks.IsPaused || keys.Any(key => locks.BlocksRead(key.Hash))) return new(PeerStatus.Conflict);
            ulong[] stamps = Array.ConvertAll(keys, key => store.GetChangeStamp(key.Bytes.Span));
            if (!AreUnchanged(keys, stamps)) return new(PeerStatus.Conflict);

            // Record the stamps last, because a slow read starts again on a worker, and may then see newer values.
            PeerResult result = read(store);
            RecordStamps(keys, stamps);
            return result;
        }
    }
}
