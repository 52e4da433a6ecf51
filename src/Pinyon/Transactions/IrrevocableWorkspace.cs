using Pinyon.Cluster;
using Pinyon.FrontEnds;
using Pinyon.Messages;
using Pinyon.Procedures;

namespace Pinyon.Transactions;

/// <summary>
/// Applies and replicates each write of an <see cref="TransactionMode.Irrevocable"/> transaction at once. The
/// transaction cannot restart, so it pauses migrations, and may overdraw the memory budget.
/// </summary>
internal sealed class IrrevocableWorkspace(
    TransactionTicket ticket, ProcedureRunner runner, ViewPublisher views, NodeContext node)
    : TransactionWorkspace(ticket, runner, views, node)
{
    /// <summary>The keys that are unlocked once the transaction publishes its writes.</summary>
    private readonly HashSet<CacheKey> _releasableKeys = [];

    private bool _pausesHandOver;

    public override async ValueTask<PeerResult[]> RunAsync(ParticipantCall call, CancellationToken abort)
    {
        Holder.BlocksReads = !call.Ticket.PublishesWrites;
        PeerResult[] results = await base.RunAsync(call, abort);
        if (call.Ticket.KeepsLocks) _releasableKeys.ExceptWith(call.Keys);
        else _releasableKeys.UnionWith(call.NewKeys);
        if (call.Ticket.PublishesWrites && !ParticipantCall.EndsTransaction(results[0].Status))
        {
            RemoveKeys([.. _releasableKeys]);
            _releasableKeys.Clear();
        }

        await call.Sequence.ReplicateAsync(results);
        return results;
    }

    public override ValueTask<PeerStatus> CommitAsync() =>
        new(HasLostSlot() ? PeerStatus.Conflict : PeerStatus.Executed);

    public override void Release()
    {
        if (_pausesHandOver) Views.Current.Coordinator!.ResumeHandOver();
        _pausesHandOver = false;
        base.Release();
    }

    // Returns false also if a migration goes first, or has sealed a key.
    protected override bool TryAdmit(ParticipantCall call)
    {
        ISlotCoordinator slots = Views.Current.Coordinator!;
        _pausesHandOver = _pausesHandOver || slots.TryPauseHandOver(call.Ticket.Id);
        return _pausesHandOver && call.Keys.All(key => slots.Owns(key.Slot)) && base.TryAdmit(call);
    }

    protected override ValueTask<PeerResult> RunProcedureAsync(
        ParticipantCall call, PeerItem item, CancellationToken abort) => Runner.RunAtAsync(
            Holder,
            item.Procedure!.Keys,
            call.Sequence,
            store => Runner.Invoke(item, store, view: store),
            call.Deadline,
            abort);

    protected override bool TryReserve(MemoryBudget budget, long bytes, long heldBytes) =>
        budget.TryReserveUpTo(bytes, 2 * budget.MaxBytes);
}
