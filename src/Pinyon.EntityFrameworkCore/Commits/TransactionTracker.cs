using System.Data;
using System.Data.Common;
using System.Runtime.CompilerServices;
using System.Transactions;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Storage;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.EntityFrameworkCore.Drivers;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Commits;

/// <summary>Retains the changes of open transactions, and invalidates their tags after the commit.</summary>
/// <remarks>
/// Before the commit, another instance could still cache the old rows again. A commit that fails may have succeeded in
/// the database, so it invalidates too. So does a rollback, where <see cref="CanExposeRollback"/> says so.
/// </remarks>
internal sealed class TransactionTracker(ChangeInvalidator invalidator) : DbTransactionInterceptor
{
    // Explicit transactions are identified by their connection, because Npgsql reuses its transaction objects.
    private readonly ConditionalWeakTable<DbConnection, ChangeSet> _explicit = [];

    // The open connections on which a transaction can need an invalidation, and yet end without an event, as when
    // ADO.NET commits it. Its changes are invalidated at EF Core's next transaction, or when the connection closes.
    private readonly ConditionalWeakTable<DbConnection, object?> _watched = [];

    /// <summary>The changes of ambient transactions, by database name.</summary>
    private readonly ConditionalWeakTable<Transaction, Dictionary<string, ChangeSet>> _ambient = [];

    /// <summary>Guards the dictionaries in <see cref="_ambient"/>, because threads can share a transaction.</summary>
    private readonly OrderedLock _ambientLock = new();

    /// <summary>Invalidates the changes that a context has just made, or retains them until their commit.</summary>
    /// <param name="context">The context.</param>
    /// <param name="changes">The changes.</param>
    /// <param name="isAsync">False to block, and to return a completed task.</param>
    public Task ReportAsync(DbContext context, ChangeSet changes, bool isAsync) =>
        changes.IsEmpty || TryDefer(context, changes) ? Task.CompletedTask : InvalidateAsync(changes, isAsync);

    /// <summary>Returns whether a registered context has written in the open transaction of a context.</summary>
    public bool HasWritten(DbContext context) =>
        context.Database.CurrentTransaction is null && OpenTransactions.FindAmbient(context) is { } ambient
            ? _ambient.TryGetValue(ambient, out _)
            : _explicit.TryGetValue(context.GetOwnConnection(), out _);

    /// <summary>Closes a connection, and then reports its changes, if any, even if closing has failed.</summary>
    /// <remarks>In this order, a slow cache does not occupy the database's connection pool.</remarks>
    /// <param name="connection">The connection.</param>
    /// <param name="changes">The changes, or null.</param>
    /// <param name="wasClosed">Whether the connection was closed before the changes.</param>
    /// <param name="isAsync">False to block, and to return a completed task.</param>
    public async Task CloseAndReportAsync(
        IRelationalConnection connection, ChangeSet? changes, bool wasClosed, bool isAsync)
    {
        DbContext context = connection.Context;
        try
        {
            // A connection that the application has opened may have a hidden transaction, or settings of its session.
            // A failed read would lose them in silence.
            bool isCommitted = changes is not null && !OpenTransactions.Contains(context);
            bool canRead = isCommitted && (wasClosed || ProviderNames.Of(context) is ProviderNames.Sqlite);
            if (canRead) await NewValueReader.ReadAsync(context, changes!, invalidator, isAsync);
            _ = isAsync ? await connection.CloseAsync() : connection.Close();
        }
        finally
        {
            if (changes is not null) await ReportAsync(context, changes, isAsync);
        }
    }

    public override DbTransaction TransactionStarted(
        DbConnection connection, TransactionEndEventData eventData, DbTransaction result)
    {
        OpenTransactions.Add(connection, eventData.TransactionId, eventData.StartTime);

        // Other remaining changes belong to a transaction that was disposed, which no interceptor is told.
        ChangeSet? remaining = TakeChanges(connection);
        if (_watched.TryGetValue(connection, out _)) invalidator.Invalidate(AsUnconfirmed(remaining));
        return result;
    }

    public override DbTransaction TransactionUsed(
        DbConnection connection, TransactionEventData eventData, DbTransaction result)
    {
        OpenTransactions.Join(connection, eventData.TransactionId);
        if (TryWatch(connection)) return result;

        // The remaining changes are also retained, because a further context may be joining their transaction.
        invalidator.Invalidate(AsUnconfirmed(FindChanges(connection)));
        return result;
    }

    public override InterceptionResult TransactionCommitting(
        DbTransaction transaction, TransactionEventData eventData, InterceptionResult result)
    {
        OpenTransactions.ThrowIfAborted(GetConnection(eventData));
        return result;
    }

    public override void TransactionCommitted(DbTransaction transaction, TransactionEndEventData eventData) =>
        OnCommittedAsync(eventData, isAsync: false).ThrowIfFailed();

    public override void TransactionRolledBack(DbTransaction transaction, TransactionEndEventData eventData) =>
        invalidator.Invalidate(EndWithRollback(eventData));

    public override void RolledBackToSavepoint(DbTransaction transaction, TransactionEventData eventData)
    {
        if (CanExposeRollback(eventData.Context!)) FindChanges(GetConnection(eventData))?.MarkUnconfirmed();
    }

    public override void TransactionFailed(DbTransaction transaction, TransactionErrorEventData eventData) =>
        invalidator.Invalidate(FindChangesInDoubt(eventData));

    public override ValueTask<DbTransaction> TransactionStartedAsync(
        DbConnection connection,
        TransactionEndEventData eventData,
        DbTransaction result,
        CancellationToken cancellationToken = default) =>
        new(TransactionStarted(connection, eventData, result));

    public override ValueTask<DbTransaction> TransactionUsedAsync(
        DbConnection connection,
        TransactionEventData eventData,
        DbTransaction result,
        CancellationToken cancellationToken = default) =>
        new(TransactionUsed(connection, eventData, result));

    public override ValueTask<InterceptionResult> TransactionCommittingAsync(
        DbTransaction transaction,
        TransactionEventData eventData,
        InterceptionResult result,
        CancellationToken cancellationToken = default) =>
        new(TransactionCommitting(transaction, eventData, result));

    public override Task TransactionCommittedAsync(
        DbTransaction transaction, TransactionEndEventData eventData, CancellationToken cancellationToken = default) =>
        OnCommittedAsync(eventData, isAsync: true);

    public override Task TransactionRolledBackAsync(
        DbTransaction transaction, TransactionEndEventData eventData, CancellationToken cancellationToken = default) =>
        invalidator.InvalidateAsync(EndWithRollback(eventData));

    public override Task RolledBackToSavepointAsync(
        DbTransaction transaction, TransactionEventData eventData, CancellationToken cancellationToken = default)
    {
        RolledBackToSavepoint(transaction, eventData);
        return Task.CompletedTask;
    }

    public override Task TransactionFailedAsync(
        DbTransaction transaction,
        TransactionErrorEventData eventData,
        CancellationToken cancellationToken = default) =>
        invalidator.InvalidateAsync(FindChangesInDoubt(eventData));

    private static DbConnection GetConnection(TransactionEventData eventData) =>
        eventData.Context!.GetOwnConnection();

    /// <summary>Returns whether other sessions can have seen changes that were rolled back.</summary>
    /// <remarks>
    /// MySQL commits implicitly before statements such as <c>TRUNCATE</c>. It and SQL Server also show uncommitted rows
    /// to a session at READ UNCOMMITTED, a level that a pooled connection can keep unnoticed.
    /// </remarks>
    private static bool CanExposeRollback(DbContext context) =>
        ProviderNames.Of(context) is not (ProviderNames.PostgreSql or ProviderNames.Sqlite);

    // Returns a copy for a transaction that is not known to have committed, whose deleted rows may thus be back.
    private static ChangeSet? AsUnconfirmed(ChangeSet? changes)
    {
        ChangeSet? copy = changes?.Clone();
        copy?.MarkUnconfirmed();
        return copy;
    }

    private async Task OnCommittedAsync(TransactionEndEventData eventData, bool isAsync)
    {
        if (End(eventData) is not { } changes) return;

        CallerContext.LeaveInAsyncMethod();
        await NewValueReader.ReadAsync(eventData.Context!, changes, invalidator, isAsync);
        await InvalidateAsync(changes, isAsync);
    }

    private Task InvalidateAsync(ChangeSet changes, bool isAsync)
    {
        if (isAsync) return invalidator.InvalidateAsync(changes);

        invalidator.Invalidate(changes);
        return Task.CompletedTask;
    }

    // Forgets a transaction, and returns its changes.
    private ChangeSet? End(TransactionEndEventData eventData)
    {
        DbConnection connection = GetConnection(eventData);
        OpenTransactions.Remove(connection);
        DisposalWatcher.Forget(eventData.Transaction);
        return TakeChanges(connection);
    }

    // Forgets a transaction, and returns the changes that need an invalidation despite its rollback.
    private ChangeSet? EndWithRollback(TransactionEndEventData eventData)
    {
        ChangeSet? changes = End(eventData);
        return CanExposeRollback(eventData.Context!) ? AsUnconfirmed(changes) : null;
    }

    private ChangeSet? FindChanges(DbConnection connection) =>
        _explicit.TryGetValue(connection, out ChangeSet? changes) ? changes : null;

    private ChangeSet? TakeChanges(DbConnection connection) =>
        _explicit.Remove(connection, out ChangeSet? changes) ? changes : null;

    // The changes are retained, because the application can repeat a failed commit.
    private ChangeSet? FindChangesInDoubt(TransactionErrorEventData eventData) =>
        eventData.Action is "Commit" || CanExposeRollback(eventData.Context!)
            ? AsUnconfirmed(FindChanges(GetConnection(eventData)))
            : null;

    // Retains the changes of an open transaction. Returns whether their invalidation can wait for its commit.
    private bool TryDefer(DbContext context, ChangeSet changes)
    {
        if (!OpenTransactions.Contains(context)) return false;

        FactoryScope.Dependencies?.Add(Dependency.Unshareable(
            "transaction", "The factory wrote in an open transaction, which may still be rolled back."));
        DbConnection connection = context.GetOwnConnection();
        if (context.Database.CurrentTransaction is { } current)
        {
            RetainExplicit(connection, changes);
            if (CanExposeRollback(context)) WatchDisposal(connection, current.GetDbTransaction());
            return true;
        }

        if (OpenTransactions.FindAmbient(context) is { } transaction)
        {
            RetainAmbient(transaction, connection.Database, changes, CanExposeRollback(context));
            return true;
        }

        // EF Core will not see this commit, and the connection may stay open for long, so invalidate now and later.
        changes.Counted = null;
        TryWatch(connection);
        RetainExplicit(connection, changes);
        return false;
    }

    private void RetainExplicit(DbConnection connection, ChangeSet changes) =>
        _explicit.GetOrAdd(connection, new ChangeSet(connection.Database)).UnionWith(changes);

    private void RetainAmbient(Transaction transaction, string database, ChangeSet changes, bool exposesRollback)
    {
        Dictionary<string, ChangeSet> databases = _ambient.GetOrCreateValue(transaction);
        using (_ambientLock.Enter())
        {
            if (!databases.TryAdd(database, changes))
            {
                databases[database].UnionWith(changes);
                return;
            }
        }

        transaction.TransactionCompleted += (_, completed) =>
        {
            TransactionStatus status = completed.Transaction!.TransactionInformation.Status;
            if (status is TransactionStatus.Aborted && !exposesRollback) return;
            invalidator.Invalidate(status is TransactionStatus.Committed ? changes : AsUnconfirmed(changes));
        };
    }

    // A disposal that fails raises no event, so the connection is watched too.
    private void WatchDisposal(DbConnection connection, DbTransaction transaction)
    {
        DisposalWatcher.Watch(transaction, () => invalidator.Invalidate(AsUnconfirmed(TakeChanges(connection))));
        TryWatch(connection);
    }

    private bool TryWatch(DbConnection connection)
    {
        if (!_watched.TryAdd(connection, null)) return false;

        connection.StateChange += OnStateChange;
        return true;
    }

    private void OnStateChange(object sender, StateChangeEventArgs change)
    {
        if (change.CurrentState is not ConnectionState.Closed) return;

        var connection = (DbConnection)sender;
        connection.StateChange -= OnStateChange;
        _watched.Remove(connection);
        invalidator.Invalidate(AsUnconfirmed(TakeChanges(connection)));
    }
}
