using System.Diagnostics.CodeAnalysis;
using Pinyon.Messages;

namespace Pinyon.Transactions;

/// <summary>
/// One owner's part of a distributed transaction. It passes the coordinator's messages to a
/// <see cref="ParticipantStateMachine"/>, which decides when the <see cref="TransactionWorkspace"/> is used and
/// released. No method waits for another one's procedures. See docs/internals/consistency.md#transactions.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The fields have no timers or wait handles to dispose.")]
internal sealed class TransactionParticipant(TransactionWorkspace workspace, NodeContext node)
{
    private readonly OrderedLock _lock = new();
    private readonly ParticipantStateMachine _machine = new(node.Time.Now);
    private readonly CancellationTokenSource _abort = new();
    private readonly SemaphoreSlim _turn = new(initialCount: 1);
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The member that coordinates the transaction, or null if that is a client or this node.</summary>
    public string? Coordinator { get; init; }

    /// <summary>Runs calls whose keys this node has just been found to own.</summary>
    public async ValueTask<PeerResult[]> CallAsync(PeerRequest request, TransactionTicket ticket, long maxReplyBytes)
    {
        // A member gets several requests at once if a round of calls is too large for one message, if calls are
        // redirected to it, or if it is the owner of one key and the fallback node of another.
        Deadline deadline = workspace.CreateDeadline(request);
        await _turn.WaitAsync(CancellationToken.None);
        try
        {
            PeerResult[]? results =
                Handle(_machine.OnCall) ? await RunCallAsync(request, ticket, deadline, maxReplyBytes) : null;
            return results ?? ParticipantCall.AnswerAll(request, PeerStatus.Conflict);
        }
        finally
        {
            _turn.Release();
        }
    }

    /// <inheritdoc cref="ParticipantStateMachine.OnRenew" path="/summary"/>
    public bool TryRenew(int callCount) => !DetectLostSlot() && Handle(now => _machine.OnRenew(now, callCount));

    /// <summary>Applies and replicates the buffered writes, and ends the transaction.</summary>
    public async ValueTask<PeerStatus> CommitAsync(int callCount)
    {
        if (!Handle(now => _machine.OnCommit(now, callCount))) return PeerStatus.Conflict;
        try
        {
            return await workspace.CommitAsync();
        }
        finally
        {
            Handle(_ => _machine.OnCommitFinished());
        }
    }

    /// <summary>Discards the writes and releases the locks, as soon as no call is in progress.</summary>
    public void Abort() => Handle(_ => _machine.OnAbort());

    /// <summary>Stops further calls, and completes when the transaction has committed or aborted.</summary>
    public Task SealAsync()
    {
        Handle(_ => _machine.OnSeal());
        return _ended.Task;
    }

    /// <summary>Checks the slots and the lease, and returns whether the transaction has ended.</summary>
    public bool Tick()
    {
        DetectLostSlot();
        return Handle(_machine.OnTick) is ParticipantState.Ended;
    }

    /// <summary>Returns true, and stops further calls, if this node no longer serves one of the keys.</summary>
    public bool DetectLostSlot()
    {
        if (!workspace.HasLostSlot()) return false;
        Handle(_ => _machine.OnSeal());
        return true;
    }

    // Returns null if the transaction is aborted meanwhile.
    private async ValueTask<PeerResult[]?> RunCallAsync(
        PeerRequest request, TransactionTicket ticket, Deadline deadline, long maxReplyBytes)
    {
        PeerResult[]? results = null;
        try
        {
            // 1. Lock the keys.
            using ParticipantCall call = workspace.CreateCall(request, ticket, deadline, maxReplyBytes);
            results = await workspace.PrepareAsync(call, _abort.Token);

            // 2. Run the procedures, which can take seconds on a worker thread.
            bool mayRun = results is null && Handle(_machine.OnLocksGranted);
            if (mayRun) results = await workspace.RunAsync(call, _abort.Token);
        }
        catch (OperationCanceledException) when (_abort.IsCancellationRequested)
        {
            // The call has no results.
        }
        finally
        {
            // 3. End the call, and also the transaction if the call has failed.
            results = FinishCall(results);
        }

        return results;
    }

    // Returns null instead of results that an abort has made void.
    private PeerResult[]? FinishCall(PeerResult[]? results)
    {
        bool hasFailed = results is null || results.Any(static each => ParticipantCall.EndsTransaction(each.Status));
        if (hasFailed) Abort();
        int executedCalls = results?.Count(static result => result.Status is PeerStatus.Executed) ?? 0;
        bool continues = Handle(now => _machine.OnCallFinished(now, executedCalls));
        return continues || hasFailed ? results : null;
    }

    private ParticipantState Handle(Action<long> raiseEvent) => Handle(now =>
    {
        raiseEvent(now);
        return _machine.State;
    });

    // Raises an event at the current time. If the state changes, acts on the new state outside the lock.
    private T Handle<T>(Func<long, T> raiseEvent)
    {
        T answer;
        ParticipantState? entered;
        using (_lock.Enter())
        {
            ParticipantState previous = _machine.State;
            answer = raiseEvent(node.Time.Now);
            entered = _machine.State == previous ? null : _machine.State;
        }

        if (entered is ParticipantState.Aborting) _abort.Cancel();
        if (entered is not ParticipantState.Ended) return answer;
        workspace.Release();
        _ended.SetResult();
        return answer;
    }
}
