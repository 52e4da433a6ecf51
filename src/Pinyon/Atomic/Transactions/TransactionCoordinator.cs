using System.Diagnostics.CodeAnalysis;
using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Requests;

namespace Pinyon.Transactions;

/// <summary>
/// Runs a series of procedure calls at any owners as one serializable transaction, and restarts it after a conflict.
/// See docs/internals/consistency.md#transactions. Not thread-safe.
/// </summary>
/// <param name="mode">How the transaction is isolated.</param>
/// <param name="readerTurns">Lets read-only transactions that keep restarting take locks.</param>
/// <param name="node">The node's shared clocks.</param>
[SuppressMessage("Design", "CA1001", Justification = "RunAttemptAsync disposes each attempt.")]
internal sealed class TransactionCoordinator(TransactionMode mode, TransactionTurnLimiter readerTurns, NodeContext node)
{
    /// <summary>The number of restarts after an owner has failed. They reach its fallback node.</summary>
    private const int MaxFailovers = 2;

    /// <summary>The number of restarts that even a transaction that outlasts the timeout gets.</summary>
    private const int MinRestarts = 3;

    /// <summary>
    /// The number of redirects after which a request returns to the coordinator, which may have aborted the attempt
    /// meanwhile.
    /// </summary>
    private const int MaxRedirects = 4;

    private const int MaxRestartDelayMilliseconds = 20;

    private static readonly TimeSpan ResendDelay = TimeSpan.FromMilliseconds(1);

    private readonly ulong _timestamp = node.Clock.Next();
    private Deadline _deadline = Deadline.After(TransactionLockManager.RetryTimeout, node.TimeProvider);
    private (RequestRouter Group, CacheKey[] Keys)? _conflict;
    private RequestRouter? _latestGroup;
    private TransactionAttempt _attempt = null!;
    private TransactionMode _attemptMode;
    private bool _hasWritten;
    private int _failovers;

    public TransactionMode Mode => mode;

    /// <summary>
    /// Whether the transaction's writes may depend on the entries that it reads, so that an outage refuses all of its
    /// calls like updates. Set it before <see cref="RunAsync"/>.
    /// </summary>
    public bool IsUpdate { get; set; } = mode is TransactionMode.Locking;

    /// <summary>The effects of the current attempt that others must not see before its commit.</summary>
    public DeferredEffects Effects { get; private set; } = new();

    /// <summary>Called before a restart that will wait for a lock, so that the caller can release resources.</summary>
    public Action? OnConflict { get; set; }

    /// <summary>
    /// Aborts an optimistic transaction, and stops its running calls. The other modes ignore it. Set it before
    /// <see cref="RunAsync"/>.
    /// </summary>
    public CancellationToken CancellationToken { get; set; }

    /// <summary>
    /// The transaction's place in the queue of its keys, or null if it has none. Set it before <see cref="RunAsync"/>,
    /// and dispose it afterwards.
    /// </summary>
    public QueuedTransaction? Queued { get; set; }

    private CancellationToken ReadCancellation => Mode is TransactionMode.Optimistic ? CancellationToken : default;

    /// <summary>Runs <paramref name="body"/> until an attempt commits, or the body returns false to abort.</summary>
    /// <exception cref="CacheException">
    /// The transaction failed. It has written nothing, unless the failure is <see cref="CacheFailure.OutcomeUnknown"/>.
    /// </exception>
    /// <exception cref="OperationCanceledException"><see cref="CancellationToken"/> has aborted it.</exception>
    public async ValueTask RunAsync(Func<ValueTask<bool>> body)
    {
        try
        {
            await RunUntilCommittedAsync(body);
        }
        catch (CacheException failure) when (Queued is not { Batch.Count: > 1 })
        {
            // A batch's commands are repeated alone, so its failure is not theirs yet.
            if ((_latestGroup ?? Queued?.Queue.Group) is { } group) FailureCounter.Count(failure, group.LocalGroup);
            throw;
        }
    }

    private async ValueTask RunUntilCommittedAsync(Func<ValueTask<bool>> body)
    {
        if (Queued is { } queued)
        {
            _deadline = queued.Deadline;
            if (_deadline.Remaining == TimeSpan.Zero) throw CreateContentionError();
            if (queued.GetContendedKeys() is [_, ..] keys) _conflict = (queued.Queue.Group, keys);
        }

        for (int restarts = 0; ; restarts++)
        {
            try
            {
                await RunAttemptAsync(body, restarts);
                return;
            }
            catch (TransactionAbortedException abort)
            {
                ReadCancellation.ThrowIfCancellationRequested();
                PrepareRestart(abort, restarts);
                node.Counters.TransactionRestarts.Add(1);
            }

            // The next attempt waits for a conflicting lock, but nothing tells it when memory becomes free.
            var delay = TimeSpan.FromMilliseconds(Math.Min(restarts / 4, MaxRestartDelayMilliseconds));
            await Task.Delay(delay, node.TimeProvider, CancellationToken.None);
        }
    }

    /// <summary>Runs calls that write different keys, with one request to each owner.</summary>
    /// <returns>Outcomes that are executed, need memory, or cannot run at one owner.</returns>
    /// <exception cref="TransactionAbortedException">The attempt has ended.</exception>
    public async ValueTask<ItemOutcome[]> CallAsync(RequestRouter group, ProcedureCall[] calls)
    {
        _latestGroup = group;
        _hasWritten |= calls.Any(static call => call.Kind is not ProcedureKind.ReadOnly);
        Invariant.Assert(!_hasWritten || mode is TransactionMode.Locking, "Only a locking transaction writes.");
        Deadline deadline = Queued?.Deadline ?? Deadline.After(TransactionLockManager.RetryTimeout, node.TimeProvider);
        var outcomes = new ItemOutcome[calls.Length];
        for (int[] pending = [.. Enumerable.Range(0, calls.Length)]; pending.Length > 0;)
        {
            ThrowIfAborted();
            ItemOutcome[] answers = await SendAsync(group, Array.ConvertAll(pending, index => calls[index]));
            foreach ((int index, ItemOutcome answer) in pending.Zip(answers)) outcomes[index] = answer;
            RecordConflict(group, calls, outcomes);
            foreach (ItemOutcome answer in answers) ThrowIfFailed(answer);

            pending = Array.FindAll(pending, index => outcomes[index].IsPostponed);
            if (pending.Length == 0) break;
            if (Array.Exists(answers, static answer => answer.Result.Status is PeerStatus.Locked)) LeaveQueue();
            if (deadline.Remaining == TimeSpan.Zero) throw new TransactionAbortedException(CreateContentionError());
            await Task.Delay(ResendDelay, node.TimeProvider, CancellationToken.None);
        }

        return outcomes;
    }

    /// <summary>Locks keys without using them.</summary>
    /// <exception cref="TransactionAbortedException">The attempt has ended.</exception>
    public async ValueTask LockAsync(RequestRouter group, CacheKey[] keys)
    {
        if (keys.Length == 0) return;
        if (group.Local.HasOneOwner(keys) && (await CallAsync(group, [CreateCall(keys)]))[0].IsExecuted) return;
        await CallAsync(group, [.. keys.GroupBy(key => group.Local.GetSlot(key.Bytes.Span)).Select(CreateCall)]);

        static ProcedureCall CreateCall(IEnumerable<CacheKey> keys) =>
            new(ProcedureTable.Empty, ProcedureKind.ReadOnly, [.. keys], Argument: default) { MaxCopiedBytes = 0 };
    }

    /// <summary>
    /// Waits for a resource other than a lock. Its holder may be waiting for this transaction's locks, so they are
    /// released first, and the transaction then restarts. It also leaves its queue for good. The caller must retain the
    /// resource for the next attempt.
    /// </summary>
    public async ValueTask WaitForResourceAsync(ValueTask wait)
    {
        bool mustWait = !wait.IsCompleted;
        bool mustRestart = mustWait && _attempt.HoldsLocks && Mode is not TransactionMode.Optimistic;
        if (mustRestart) await _attempt.AbortAsync();
        if (mustWait)
        {
            Queued?.Dispose();
            Queued = null;
        }

        await wait;
        if (!mustRestart) return;

        _deadline = Deadline.After(TransactionLockManager.RetryTimeout, node.TimeProvider);
        throw new TransactionAbortedException();
    }

    /// <inheritdoc cref="TransactionAttempt.ThrowIfAborted"/>
    public void ThrowIfAborted() => _attempt.ThrowIfAborted();

    private static CacheException CreateContentionError() =>
        new(CacheFailure.NotAppliedInTime, "Other clients kept using the keys. The transaction was not committed.");

    // An owner answers "locked" only after a long wait. The caller of a failed batch runs each of its commands alone.
    private void LeaveQueue()
    {
        if (Queued is { Batch.Count: > 1 })
        {
            throw new TransactionAbortedException(CreateContentionError()) { IsFinal = true };
        }

        Queued?.Queue.Detach(Queued);
    }

    private async ValueTask RunAttemptAsync(Func<ValueTask<bool>> body, int restarts)
    {
        await using TransactionAttempt attempt = _attempt = new TransactionAttempt(node.CreateId(), node);
        using CancellationTokenRegistration abortOnCancellation =
            ReadCancellation.Register(() => node.Tasks.Observe(attempt.AbortAsync()));
        bool isStarving = Mode is TransactionMode.Optimistic && restarts >= MinRestarts;
        using IDisposable? turn = isStarving ? readerTurns.TryTake(attempt.AbortAsync) : null;
        _attemptMode = turn is null ? Mode : TransactionMode.Shared;
        _hasWritten = false;
        Effects = new DeferredEffects();

        // 1. Wait for the contended keys first, because a transaction without locks may wait for any other.
        if (_conflict is { } conflict) await LockAsync(conflict.Group, conflict.Keys);

        // 2. Make the calls, which lock their keys and buffer their writes at the owners.
        if (!await body()) return;

        // 3. Commit, and then run the effects that others must not see earlier.
        await attempt.CommitAsync(_hasWritten);
        await Effects.RunAsync();
    }

    private ValueTask<ItemOutcome[]> SendAsync(RequestRouter group, ProcedureCall[] calls)
    {
        var ticket = new TransactionTicket(
            _attempt.Id, _timestamp, _attemptMode, MayWaitForOlder: !_attempt.HoldsLocks && calls.Length == 1);
        ProcedureKind kind = IsUpdate ? ProcedureKind.Update : ProcedureKind.Unrepeatable;
        PeerItem[] items = Array.ConvertAll(calls, call => (call with { Kind = kind }).ToItem(ticket));
        RoutedRequest request = group.CreateRequest(PeerOperation.UpdateProcedure, items);
        request.MaxRedirects = MaxRedirects;
        _attempt.Track(group, request);
        return group.ExecuteBatchAsync(request, CancellationToken.None);
    }

    // The first attempt asks all owners for their locks at once. After a conflict, the transaction first waits at one
    // of the conflicting owners, and so do its successors in the TransactionQueue. That owner is chosen by name, so all
    // coordinators prefer the same one. Transactions on the same keys then wait for each other there, while they have
    // no locks, and do not meet at the other owners.
    private void RecordConflict(RequestRouter group, ProcedureCall[] calls, ItemOutcome[] outcomes)
    {
        if (!Array.Exists(outcomes, static outcome => outcome.Result.Status is PeerStatus.Conflict)) return;
        CacheKey[] keys = calls
            .Where((_, index) => outcomes[index].Result.Status is PeerStatus.Conflict)
            .Select(static call => call.Keys)
            .MinBy(each => group.Local.GetOwnerName(each[0]), StringComparer.Ordinal)!;
        _conflict = (group, keys);
        if (Queued is { } queued && queued.Queue.Group == group) queued.RecordConflict(keys[0]);
        OnConflict?.Invoke();
    }

    private static void ThrowIfFailed(in ItemOutcome outcome)
    {
        if (outcome.IsExecuted || outcome.IsPostponed) return;
        if (outcome.NeedsMemory || outcome.CannotRunAtOwner) return;
        if (outcome.Result.Status is PeerStatus.TookTooLong)
        {
            throw new TransactionAbortedException(outcome.Error) { IsFinal = true };
        }

        throw new TransactionAbortedException(outcome.Result.Status switch
        {
            PeerStatus.Conflict => null,
            _ when outcome.Error?.Failure is CacheFailure.TooLarge => WriteBufferFullException.CreateError(),
            PeerStatus.ResultTooLarge => new(CacheFailure.Busy, "The key's owner has no memory for the reply."),
            _ => outcome.Error ?? new(CacheFailure.InvalidReply, $"A call failed: {outcome.Result.ErrorMessage}"),
        });
    }

    // Throws the caller's error instead, if the transaction must not start again.
    private void PrepareRestart(TransactionAbortedException abort, int restarts)
    {
        CacheException? failure = abort.Failure;
        if (abort.IsFinal) throw failure!;
        switch (failure?.Failure)
        {
            case null when _deadline.Remaining > TimeSpan.Zero || restarts < MinRestarts:
                return;
            case null:
                throw CreateContentionError();
            case CacheFailure.OutcomeUnknown or CacheFailure.TimedOut or CacheFailure.Busy:
                if (++_failovers <= MaxFailovers && _deadline.Remaining > TimeSpan.Zero) return;
                throw new CacheException(
                    CacheFailure.Busy, "An owner is overloaded or did not answer. Nothing was written.", failure);
            default:
                throw failure;
        }
    }
}
