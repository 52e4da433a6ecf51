using System.Collections.Concurrent;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Procedures;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Transactions;

/// <summary>
/// Executes the procedures and transactions of one group on this node. It keeps this node's part of each distributed
/// transaction, and ends abandoned parts.
/// </summary>
internal sealed class AtomicExecutor(
    ProcedureRunner runner, InvalidationWatermarks watermarks, ViewPublisher views, NodeContext node)
    : IAtomicExecutor, IDisposable
{
    /// <summary>How long the first round of a clear waits for the transactions that are committing.</summary>
    private static readonly TimeSpan ClearTimeout = TimeSpan.FromSeconds(2);

    private readonly ConcurrentDictionary<ulong, TransactionParticipant> _participants = new();

    public ProcedureRunner Runner => runner;

    public bool TryExecute(PeerRequest request, long maxReplyBytes, out ValueTask<PeerResult[]> results)
    {
        results = default;
        if (request.Operation is not PeerOperation.UpdateProcedure) return false;
        if (request.Items[0].Procedure!.Ticket is { } ticket)
        {
            results = CallParticipantAsync(request, ticket, maxReplyBytes);
            return true;
        }

        if (FindGroupProcedure(request) is not { } procedure) return false;
        results = RunGroupProcedureAsync(request, procedure);
        return true;
    }

    public async ValueTask<OperationResults> ControlAsync(PeerRequest request)
    {
        var control = (TransactionControl)request.Items[0].Detail!;
        PeerStatus status = PeerStatus.Conflict;
        if (control.Action is TransactionAction.Renew)
        {
            bool isRenewed = _participants.GetValueOrDefault(control.Id)?.TryRenew(control.CallCount) is true;
            if (isRenewed) status = PeerStatus.Executed;
        }
        else if (_participants.TryGetValue(control.Id, out TransactionParticipant? participant))
        {
            if (control.Action is TransactionAction.Commit) status = await participant.CommitAsync(control.CallCount);
            else participant.Abort();
            if (participant.Tick()) _participants.TryRemove(control.Id, out _);
        }

        return new(new PeerResult(status));
    }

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

    /// <summary>
    /// Lets a clear take effect between transactions: ends the open ones, and delays new ones until
    /// <see cref="EndClear"/>. Every member does so from the clear's first round to its second, so a transaction
    /// commits at all its owners either before or after the clear.
    /// </summary>
    public async Task BeginClearAsync(ulong id)
    {
        // The pause outlasts the first round at the slowest member, but ends if the sender has failed.
        runner.TransactionLocks.Pause(id, views.OldViewTimeout + ClearTimeout);
        await SealAllAsync().CompletesWithinAsync(ClearTimeout, node.TimeProvider, CancellationToken.None);

        async Task SealAllAsync()
        {
            Task[] ends = [.. _participants.Values.Select(static participant => participant.SealAsync())];
            foreach (Task end in ends) await end;
        }
    }

    public void EndClear(ulong id) => runner.TransactionLocks.Resume(id);

    public void AbortTransactionsOf(string member)
    {
        foreach ((_, TransactionParticipant participant) in _participants)
        {
            if (participant.Coordinator == member) participant.Abort();
        }
    }

    /// <summary>Aborts the transactions whose coordinators have stopped renewing their leases.</summary>
    public void Tick()
    {
        if (_participants.IsEmpty) return;
        foreach ((ulong id, TransactionParticipant participant) in _participants)
        {
            if (participant.Tick()) _participants.TryRemove(id, out _);
        }
    }

    public void Dispose()
    {
        foreach (TransactionParticipant participant in _participants.Values) participant.Abort();
    }

    // Runs the calls of a request, which all belong to the same distributed transaction.
    private async ValueTask<PeerResult[]> CallParticipantAsync(
        PeerRequest request, TransactionTicket ticket, long maxReplyBytes)
    {
        if (request.Header.FallbackRank > 0) await FallbackWritePolicy.ProbePredecessorsAsync(views.Current, request);

        // The redirects for a migrating slot would not end while this transaction delays the migration.
        bool mustAbort = _participants.GetValueOrDefault(ticket.Id)?.DetectLostSlot() is true;
        if (mustAbort) return ParticipantCall.AnswerAll(request, PeerStatus.Conflict);

        var results = new PeerResult[request.Items.Length];
        List<int> accepted = [];
        for (int i = 0; i < results.Length; i++)
        {
            if (FindRefusal(request, request.Items[i]) is { } refusal) results[i] = refusal;
            else accepted.Add(i);
        }

        if (accepted.Count == 0) return results;
        TransactionParticipant participant = _participants.GetOrAdd(
            ticket.Id, _ => new(CreateWorkspace(ticket), node) { Coordinator = request.SendingMember });
        PeerRequest calls = request with { Items = [.. accepted.Select(index => request.Items[index])] };
        PeerResult[] answers = await participant.CallAsync(calls, ticket, maxReplyBytes);
        for (int i = 0; i < answers.Length; i++) results[accepted[i]] = answers[i];
        return results;
    }

    private TransactionWorkspace CreateWorkspace(TransactionTicket ticket) => ticket.Mode switch
    {
        TransactionMode.Optimistic => new OptimisticWorkspace(ticket, runner, views, node),
        _ => new LockingWorkspace(ticket, runner, views, node),
    };

    private PeerResult? FindRefusal(PeerRequest request, in PeerItem item)
    {
        ClusterView view = views.Current;
        if (runner.FindWriteRefusal(request, item, view) is { } refusal) return refusal;
        if (!view.IsServingAll(item.Procedure!.Keys)) return new PeerResult(PeerStatus.SeveralOwners);
        return runner.Table.Find(item.Procedure.Name) is null ? new(PeerStatus.NoSuchProcedure) : null;
    }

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
            if (runner.FindWriteRefusal(request, request.Items[0]) is { } refusal) return [refusal];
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
