using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Procedures;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Transactions;

/// <summary>Executes the procedures and transactions of one group on this node.</summary>
internal sealed class AtomicExecutor(
    ProcedureRunner runner, InvalidationWatermarks watermarks, ViewPublisher views, NodeContext node)
    : IAtomicExecutor, IDisposable
{
    private readonly ParticipantTable _participants = new(runner, views, node);

    public ProcedureRunner Runner => runner;

    public bool TryExecute(PeerRequest request, long maxReplyBytes, out ValueTask<PeerResult[]> results)
    {
        results = default;
        if (request.Operation is not PeerOperation.UpdateProcedure) return false;
        if (request.Items[0].Procedure!.Ticket is { } ticket)
        {
            results = _participants.CallAsync(request, ticket, maxReplyBytes);
            return true;
        }

        if (FindGroupProcedure(request) is not { } procedure) return false;
        results = RunGroupProcedureAsync(request, procedure);
        return true;
    }

    public ValueTask<OperationResults> ControlAsync(PeerRequest request) => _participants.ControlAsync(request);

    public long EstimateReplyBytes(PeerRequest request) => runner.EstimateReplyBytes(request);

    public PeerResult Read(PeerRequest request, in PeerItem item) => runner.Read(request, item);

    public PeerResult ReadBeforeJoin(in PeerItem item) => runner.ReadBeforeJoin(item);

    public PeerResult Write(PeerRequest request, in PeerItem item, WriteSequence? sequence) =>
        runner.Write(request, item, sequence);

    public ValueTask<PeerResult> RunOnWorkerAsync(
        PeerRequest request, PeerItem item, WriteSequence? sequence, Deadline deadline, CancellationToken token) =>
        runner.RunOnWorkerAsync(request, item, sequence, deadline, token);

    public void OnImported(in PeerItem item)
    {
        if (item.Type is EntryType.Hash) runner.Table.OnHashImported?.Invoke(runner.GroupName, item.Key);
    }

    public Task BeginClearAsync(ulong id) => _participants.BeginClearAsync(id);

    public void EndClear(ulong id) => _participants.EndClear(id);

    public void Tick() => _participants.Tick();

    public void Dispose() => _participants.Dispose();

    private GroupProcedure? FindGroupProcedure(PeerRequest request) =>
        runner.SlotMapping.HasOneSlot && request.Items is [{ Procedure: { } call }]
            ? runner.Table.FindGroupProcedure(call.Name)
            : null;

    // Repeats the procedure after a clear has overtaken it, and redirects it after a migration has.
    private async ValueTask<PeerResult[]> RunGroupProcedureAsync(PeerRequest request, GroupProcedure procedure)
    {
        if (request.Header.FallbackRank > 0) await FallbackWritePolicy.ProbePredecessorsAsync(views.Current, request);
        var deadline = Deadline.After(TransactionLockManager.RetryTimeout, node.TimeProvider);
        while (deadline.Remaining > TimeSpan.Zero)
        {
            // Even a read locks the group, so it is refused wherever a write would be.
            if (FallbackWritePolicy.FindRefusal(views.Current, request, request.Items[0]) is { } moved) return [moved];
            using var transaction = new GroupTransaction(runner, watermarks, node);
            try
            {
                return [await transaction.RunAsync(request, procedure, deadline)];
            }
            catch (TransactionAbortedException)
            {
                node.Counters.TransactionRestarts.Add(1);
            }
            catch (Exception exception) when (exception is CacheException or InvalidDataException)
            {
                return [new PeerResult(PeerStatus.ProcedureFailed) { Detail = new PeerError(exception.Message) }];
            }
        }

        return [new PeerResult(PeerStatus.Locked)];
    }
}
