using Pinyon.FrontEnds;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Transactions;

/// <summary>
/// The distributed transaction in which a session runs an <c>EXEC</c>, a script, or a command whose keys have several
/// owners. While it is open, all of the session's procedure calls belong to it.
/// </summary>
/// <remarks>The one irrevocable transaction cannot release its locks in order to wait, so it overdraws.</remarks>
internal sealed class SessionTransaction(ITransaction coordinator)
{
    /// <summary>The limiters of which the transaction holds one permit each, until a conflict or its end.</summary>
    private readonly List<MemoryBudget> _permits = [];

    public ITransaction Coordinator => coordinator;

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
        SessionTransaction transaction =
            session.Features.Set(new SessionTransaction(group.Api.CreateTransaction(mode)));
        try
        {
            session.HoldsLocks = true;
            transaction.Coordinator.OnConflict = transaction.ReleasePermits;
            await transaction.Coordinator.RunAsync(() => body(transaction));
        }
        finally
        {
            session.HoldsLocks = false;
            session.Features.Remove<SessionTransaction>();
            transaction.ReleasePermits();
        }
    }

    /// <summary>Runs procedures in the session's open transaction, or else each as a transaction by itself.</summary>
    public static ValueTask<ItemOutcome[]> CallAsync(RespSession session, CacheGroup group, ProcedureCall[] calls) =>
        session.Features.Get<SessionTransaction>() is { } open
            ? group.Api.CallAsync(open.Coordinator, calls)
            : group.Api.CallAsync(calls, session.Disconnected);

    /// <summary>Waits like <see cref="CommandMemory.ReserveValuesAsync"/>, but never while holding locks.</summary>
    public static ValueTask ReserveValuesAsync(RespSession session, long bytes) =>
        session.Features.Get<SessionTransaction>() is { Coordinator: var open }
            ? open.WaitForResourceAsync(session.Memory.ReserveValuesAsync(bytes, mayOverdraw: open.IsIrrevocable))
            : session.Memory.ReserveValuesAsync(bytes);

    /// <summary>Takes one permit until the transaction ends, and never waits for it while holding locks.</summary>
    /// <exception cref="CacheException">No permit became free in time.</exception>
    public ValueTask TakePermitAsync(MemoryBudget limiter, TimeSpan timeout)
    {
        return _permits.Contains(limiter) ? default : coordinator.WaitForResourceAsync(WaitAsync());

        async ValueTask WaitAsync()
        {
            if (coordinator.IsIrrevocable)
            {
                limiter.Reserve(1);
            }
            else if (!await limiter.WaitAsync(1, timeout, CancellationToken.None))
            {
                throw new CacheException(CacheFailure.Busy, "The node is busy with long scripts. Nothing was written.");
            }

            _permits.Add(limiter);
        }
    }

    private void ReleasePermits()
    {
        _permits.ForEach(static limiter => limiter.Release(1));
        _permits.Clear();
    }
}
