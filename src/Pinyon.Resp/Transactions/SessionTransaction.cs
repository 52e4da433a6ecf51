using Pinyon.FrontEnds;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Transactions;

/// <summary>
/// The distributed transaction in which a session runs an <c>EXEC</c>, a script, or a command whose keys have several
/// owners. While it is open, all of the session's procedure calls belong to it.
/// </summary>
/// <remarks>The one irrevocable transaction cannot release its locks in order to wait, so it overdraws.</remarks>
internal sealed class SessionTransaction(ITransaction coordinator, TransactionPermits permits)
{
    public ITransaction Coordinator => coordinator;

    public TransactionPermits Permits => permits;

    /// <summary>Discards the replies that <see cref="CommandMemory.RetainedBytes"/> counts.</summary>
    public Action? DropReplies { get; set; }

    public static bool IsOpen(RespSession session) => session.Features.Get<SessionTransaction>() is not null;

    public static bool MayWrite(RespSession session) =>
        session.Grant?.AllowsGroup(session.GroupName, RespPermissions.Write) is true;

    /// <summary>Runs <paramref name="body"/> in the session's open transaction, or else in a new one.</summary>
    /// <param name="session">The session.</param>
    /// <param name="body">Returns false to abort a new transaction. It runs again after each conflict.</param>
    /// <param name="mode">The mode of a new transaction, if the client may write.</param>
    /// <inheritdoc cref="ITransaction.RunAsync" path="/exception"/>
    public static async ValueTask RunAsync(
        RespSession session,
        Func<SessionTransaction, ValueTask<bool>> body,
        TransactionMode mode = TransactionMode.Locking)
    {
        if (session.Features.Get<SessionTransaction>() is { } open)
        {
            await body(open);
            return;
        }

        // A client that may not write gets no locks, with which it could stall the clients that may.
        if (!MayWrite(session)) mode = TransactionMode.Optimistic;

        // A transaction can span databases, so all irrevocable ones must exclude each other in the same group.
        CacheGroup group = session.Server.Node.GetGroup(session.Server.Node.Api.Databases.GetGroupName(0));
        ITransaction created = group.Api.CreateTransaction(mode);
        using var permits = new TransactionPermits(created, session.Server.Time);
        SessionTransaction transaction = session.Features.Set(new SessionTransaction(created, permits));
        try
        {
            session.HoldsLocks = true;
            transaction.Coordinator.OnConflict = permits.Reset;
            transaction.Coordinator.CancellationToken = session.Disconnected;
            await transaction.Coordinator.RunAsync(() => body(transaction));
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
    public static ValueTask<ItemOutcome[]> CallAsync(RespSession session, CacheGroup group, ProcedureCall[] calls) =>
        session.Features.Get<SessionTransaction>() is { } open
            ? group.Api.CallAsync(open.Coordinator, calls)
            : group.Api.CallAsync(calls, session.Disconnected);

    /// <summary>
    /// Waits like <see cref="CommandMemory.ReserveValuesAsync"/>, but restarts the transaction instead of holding locks
    /// or replies during a wait.
    /// </summary>
    public static async ValueTask ReserveValuesAsync(RespSession session, long bytes)
    {
        SessionTransaction? open = session.Features.Get<SessionTransaction>();
        ValueTask wait = session.Memory.ReserveValuesAsync(bytes, open?.Coordinator.IsIrrevocable is true);
        bool dropsReplies = !wait.IsCompleted && session.Memory.RetainedBytes > 0 && open?.DropReplies is not null;
        if (dropsReplies) open!.DropReplies!();
        await (open?.Coordinator.WaitForResourceAsync(wait) ?? wait);
        if (dropsReplies) throw new TransactionAbortedException();
    }
}
