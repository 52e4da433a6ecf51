using System.Collections.Concurrent;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Procedures;
using Pinyon.Views;

namespace Pinyon.Transactions;

/// <summary>Finds this node's part of each of a group's distributed transactions, and ends abandoned parts.</summary>
internal sealed class ParticipantTable(ProcedureRunner runner, ViewPublisher views, NodeContext node) : IDisposable
{
    /// <summary>How long the first round of a clear waits for the transactions that are committing.</summary>
    public static readonly TimeSpan ClearTimeout = TimeSpan.FromSeconds(2);

    private readonly ConcurrentDictionary<ulong, TransactionParticipant> _participants = new();

    /// <summary>Runs the calls of a request, which all belong to the same distributed transaction.</summary>
    public async ValueTask<PeerResult[]> CallAsync(PeerRequest request, TransactionTicket ticket, long maxReplyBytes)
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
        TransactionParticipant participant =
            _participants.GetOrAdd(ticket.Id, _ => new TransactionParticipant(CreateWorkspace(ticket), node));
        PeerRequest calls = request with { Items = [.. accepted.Select(index => request.Items[index])] };
        PeerResult[] answers = await participant.CallAsync(calls, ticket, maxReplyBytes);
        for (int i = 0; i < answers.Length; i++) results[accepted[i]] = answers[i];
        return results;
    }

    /// <summary>Answers a <see cref="PeerOperation.ControlTransaction"/>.</summary>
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

    private TransactionWorkspace CreateWorkspace(TransactionTicket ticket) => ticket.Mode switch
    {
        TransactionMode.Optimistic => new OptimisticWorkspace(ticket, runner, views, node),
        _ => new LockingWorkspace(ticket, runner, views, node),
    };

    private PeerResult? FindRefusal(PeerRequest request, in PeerItem item)
    {
        ClusterView view = views.Current;
        if (FallbackWritePolicy.FindRefusal(view, request, item) is { } refusal) return refusal;
        if (!view.IsServingAll(item.Procedure!.Keys)) return new PeerResult(PeerStatus.SeveralOwners);
        return runner.Table.Find(item.Procedure.Name) is null ? new(PeerStatus.NoSuchProcedure) : null;
    }
}
