using System.Data;
using System.Data.Common;
using System.Runtime.CompilerServices;
using System.Transactions;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Commits;

/// <summary>Retains the changes of open transactions, and invalidates their tags after the commit.</summary>
/// <remarks>
/// Before the commit, another instance could still cache the old rows again. A commit that fails may have succeeded in
/// the database, so it invalidates too.
/// </remarks>
internal sealed class TransactionTracker(ChangeInvalidator invalidator) : DbTransactionInterceptor
{
    // Explicit transactions are identified by their connection, because Npgsql reuses its transaction objects.
    private readonly ConditionalWeakTable<DbConnection, ChangeSet> _explicit = [];

    /// <summary>The changes of transactions that were passed to EF Core, and can be committed without it.</summary>
    private readonly ConditionalWeakTable<DbConnection, ChangeSet> _external = [];

    /// <summary>The changes of ambient transactions, by database name.</summary>
    private readonly ConditionalWeakTable<Transaction, Dictionary<string, ChangeSet>> _ambient = [];

    /// <summary>Returns whether the commands of a context run in a transaction that is still open.</summary>
    public static bool IsInTransaction(DbContext context) =>
        context.Database.CurrentTransaction is not null || FindAmbientTransaction(context) is not null;

    /// <summary>Invalidates the changes that a context has just made, or retains them until their commit.</summary>
    public void OnChanged(DbContext context, ChangeSet changes)
    {
        if (!TryRetain(context, changes)) invalidator.Invalidate(changes);
    }

    /// <inheritdoc cref="OnChanged"/>
    public Task OnChangedAsync(DbContext context, ChangeSet changes) =>
        TryRetain(context, changes) ? Task.CompletedTask : invalidator.InvalidateAsync(changes);

    public override DbTransaction TransactionStarted(
        DbConnection connection, TransactionEndEventData eventData, DbTransaction result)
    {
        // This discards the changes of a transaction that was disposed without a commit, which raises no event.
        _explicit.AddOrUpdate(connection, new ChangeSet(connection.Database));
        return result;
    }

    public override DbTransaction TransactionUsed(
        DbConnection connection, TransactionEventData eventData, DbTransaction result)
    {
        // A commit through ADO.NET raises no event. The closing of the connection is the next sign of it.
        if (_external.TryAdd(connection, new ChangeSet(connection.Database))) connection.StateChange += OnStateChange;
        return result;
    }

    public override void TransactionCommitted(DbTransaction transaction, TransactionEndEventData eventData) =>
        invalidator.Invalidate(FindChanges(eventData));

    public override void TransactionFailed(DbTransaction transaction, TransactionErrorEventData eventData) =>
        invalidator.Invalidate(eventData.Action is "Commit" ? FindChanges(eventData) : null);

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

    public override Task TransactionCommittedAsync(
        DbTransaction transaction, TransactionEndEventData eventData, CancellationToken cancellationToken = default) =>
        invalidator.InvalidateAsync(FindChanges(eventData));

    public override Task TransactionFailedAsync(
        DbTransaction transaction,
        TransactionErrorEventData eventData,
        CancellationToken cancellationToken = default) =>
        invalidator.InvalidateAsync(eventData.Action is "Commit" ? FindChanges(eventData) : null);

    private static Transaction? FindAmbientTransaction(DbContext context)
    {
        // SQLite ignores ambient transactions, and commits each command at once.
        if (context.Database.ProviderName is "Microsoft.EntityFrameworkCore.Sqlite") return null;

        var connection = context.GetService<IRelationalConnection>() as ITransactionEnlistmentManager;
        return connection?.EnlistedTransaction ?? connection?.CurrentAmbientTransaction;
    }

    private ChangeSet? FindChanges(TransactionEventData eventData) =>
        _explicit.TryGetValue(eventData.Context!.Database.GetDbConnection(), out ChangeSet? changes) ? changes : null;

    private bool TryRetain(DbContext context, ChangeSet changes)
    {
        DbConnection connection = context.Database.GetDbConnection();
        if (context.Database.CurrentTransaction is not null)
        {
            _explicit.GetOrAdd(connection, new ChangeSet(connection.Database)).UnionWith(changes);
            if (_external.TryGetValue(connection, out ChangeSet? external)) external.UnionWith(changes);
            return true;
        }

        if (FindAmbientTransaction(context) is not { } transaction) return false;

        Dictionary<string, ChangeSet> databases = _ambient.GetOrCreateValue(transaction);
        lock (databases)
        {
            if (!databases.TryAdd(connection.Database, changes))
            {
                databases[connection.Database].UnionWith(changes);
                return true;
            }
        }

        transaction.TransactionCompleted += (_, completed) =>
        {
            bool isRolledBack = completed.Transaction!.TransactionInformation.Status is TransactionStatus.Aborted;
            if (!isRolledBack) invalidator.Invalidate(changes);
        };
        return true;
    }

    private void OnStateChange(object sender, StateChangeEventArgs change)
    {
        if (change.CurrentState is not ConnectionState.Closed) return;

        var connection = (DbConnection)sender;
        connection.StateChange -= OnStateChange;
        if (_external.Remove(connection, out ChangeSet? changes)) invalidator.Invalidate(changes);
    }
}
