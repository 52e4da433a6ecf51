using Pinyon.FrontEnds;
using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.Resp.Connections;
using Pinyon.Transactions;

namespace Pinyon.Resp.Transactions;

/// <summary>
/// The distributed transaction in which a session runs an <c>EXEC</c>, a script, or a command whose keys have several
/// owners. While it is open, all of the session's procedure calls belong to it.
/// </summary>
internal sealed class SessionTransaction(TransactionCoordinator coordinator, TransactionPermits permits)
{
    private readonly Dictionary<CacheGroup, WrittenKeySet> _writes = [];

    public TransactionCoordinator Coordinator => coordinator;

    public TransactionPermits Permits => permits;

    /// <summary>Discards the replies that <see cref="CommandMemory.RetainedBytes"/> counts.</summary>
    public Action? DropReplies { get; set; }

    public static bool IsOpen(RespSession session) => session.Features.Get<SessionTransaction>() is not null;

    public static bool MayWrite(RespSession session) =>
        session.Grant?.AllowsGroup(session.GroupName, RespPermissions.Write) is true;

    /// <summary>Runs <paramref name="body"/> in the session's open transaction, or else in a new one.</summary>
    /// <param name="session">The session.</param>
    /// <param name="kind">What the body does as a whole. If it only reads, a new transaction shares its locks.</param>
    /// <param name="body">Returns false to abort a new transaction. It runs again after each conflict.</param>
    /// <param name="keys">
    /// The keys that the body locks in the session's group, if they are known. A new transaction that writes then
    /// waits in the <see cref="TransactionQueue"/> first.
    /// </param>
    /// <inheritdoc cref="TransactionCoordinator.RunAsync" path="/exception"/>
    public static async ValueTask RunAsync(
        RespSession session,
        ProcedureKind kind,
        Func<SessionTransaction, ValueTask<bool>> body,
        CacheKey[]? keys = null)
    {
        if (session.Features.Get<SessionTransaction>() is { } open)
        {
            await body(open);
            return;
        }

        // A client that may not write gets no locks, with which it could stall the clients that may.
        TransactionMode mode = kind is ProcedureKind.ReadOnly ? TransactionMode.Shared : TransactionMode.Locking;
        if (!MayWrite(session)) mode = TransactionMode.Optimistic;

        GroupApi group = session.Server.Node.GetGroup(session.GroupName).Api;
        using QueuedTransaction? queued =
            keys is not null && mode is TransactionMode.Locking ? await group.TransactionQueue.EnterAsync(keys) : null;
        TransactionCoordinator created = group.CreateTransaction(mode);
        created.Queued = queued;
        created.IsUpdate &= kind is ProcedureKind.Update;
        using var permits = new TransactionPermits(created, session.Server.Time);
        SessionTransaction transaction = session.Features.Set(new SessionTransaction(created, permits));
        try
        {
            session.HoldsLocks = true;
            transaction.Coordinator.OnConflict = permits.Reset;
            transaction.Coordinator.CancellationToken = session.Disconnected;
            await transaction.Coordinator.RunAsync(() =>
            {
                transaction._writes.Clear();
                return body(transaction);
            });
        }
        catch (OperationCanceledException) when (session.Disconnected.IsCancellationRequested)
        {
            throw ItemOutcome.CreateGoneError();
        }
        finally
        {
            session.HoldsLocks = false;
            session.Features.Remove<SessionTransaction>();
        }
    }

    /// <summary>Runs procedures in the session's open transaction, or else each as a transaction by itself.</summary>
    public static ValueTask<ItemOutcome[]> CallAsync(RespSession session, CacheGroup group, ProcedureCall[] calls)
    {
        if (session.Features.Get<SessionTransaction>() is not { } open)
        {
            return group.Api.CallAsync(calls, session.Disconnected);
        }

        foreach (ProcedureCall call in calls.Where(static each => each.Kind is not ProcedureKind.ReadOnly))
        {
            if (!open._writes.TryGetValue(group, out WrittenKeySet? written)) open._writes[group] = written = new();
            written.MarkChanged(call.Keys);
        }

        return group.Api.CallAsync(open.Coordinator, calls);
    }

    /// <summary>Returns the keys that the current attempt has written in a group, or null if there are none.</summary>
    public WrittenKeySet? FindWrittenKeys(CacheGroup group) => _writes.GetValueOrDefault(group);

    /// <summary>
    /// Waits like <see cref="CommandMemory.ReserveValuesAsync"/>, but restarts the transaction instead of holding locks
    /// or replies during a wait.
    /// </summary>
    public static async ValueTask ReserveValuesAsync(RespSession session, long bytes)
    {
        SessionTransaction? open = session.Features.Get<SessionTransaction>();
        ValueTask wait = session.Memory.ReserveValuesAsync(bytes);
        bool dropsReplies = !wait.IsCompleted && session.Memory.RetainedBytes > 0 && open?.DropReplies is not null;
        if (dropsReplies) open!.DropReplies!();
        await (open?.Coordinator.WaitForResourceAsync(wait) ?? wait);
        if (dropsReplies) throw new TransactionAbortedException();
    }
}
