using System.Data.Common;
using System.Runtime.CompilerServices;
using System.Transactions;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;

namespace Pinyon.EntityFrameworkCore.Drivers;

/// <summary>Finds the transaction in which a command runs, and the time at which it began.</summary>
internal static class OpenTransactions
{
    /// <summary>The latest transaction that a registered context has begun or joined on each connection.</summary>
    private static readonly ConditionalWeakTable<DbConnection, Start> Starts = [];

    /// <summary>Records a transaction of EF Core.</summary>
    /// <param name="connection">The transaction's connection.</param>
    /// <param name="id">EF Core's ID of the transaction.</param>
    /// <param name="time">A system time from before the transaction began.</param>
    public static void Add(DbConnection connection, Guid id, DateTimeOffset time) =>
        Starts.AddOrUpdate(connection, new Start(id, time));

    /// <summary>Records a transaction that a context has joined, and that may have been aborted before.</summary>
    public static void Join(DbConnection connection, Guid id)
    {
        Starts.TryGetValue(connection, out Start? earlier);
        Starts.AddOrUpdate(connection, new Start(id, DateTimeOffset.MinValue) { AbortCause = earlier?.AbortCause });
    }

    public static void Remove(DbConnection connection) => Starts.Remove(connection);

    /// <summary>
    /// Returns an action that makes the commit of a context's current transaction throw, or null if ADO.NET has begun
    /// the transaction, whose commit Pinyon does not see.
    /// </summary>
    public static Action<Exception>? FindAbort(DbContext context)
    {
        // A rollback would let the connection's later commands commit by themselves.
        if (context.Database.CurrentTransaction is null && FindAmbient(context) is { } ambient)
        {
            return _ => ambient.DependentClone(DependentCloneOption.RollbackIfNotComplete);
        }

        return HasBegunAfter(context, DateTimeOffset.MinValue)
            && Starts.TryGetValue(context.GetOwnConnection(), out Start? start)
                ? cause => start.AbortCause = cause
                : null;
    }

    /// <summary>Makes the commit of a connection's transaction throw, if EF Core has begun or joined one.</summary>
    public static void Abort(DbConnection connection, Exception cause)
    {
        if (Starts.TryGetValue(connection, out Start? start)) start.AbortCause = cause;
    }

    /// <summary>
    /// Throws if <see cref="Abort"/> or the action from <see cref="FindAbort"/> has run for a connection's transaction,
    /// or if PostgreSQL has aborted the transaction, and would answer its commit with a rollback.
    /// </summary>
    public static void ThrowIfAborted(DbConnection connection)
    {
        Starts.TryGetValue(connection, out Start? start);
        Exception? cause = start?.AbortCause;
        if (cause is null && !ConnectionInspector.IsAbortedByPostgreSql(connection)) return;

        // An execution strategy must not retry, because EF Core may have reconnected, and saved later changes alone.
        throw new InvalidOperationException("The transaction cannot commit, because a query in it has failed.", cause);
    }

    /// <summary>Returns whether the commands of a context run in a transaction that is still open.</summary>
    public static bool Contains(DbContext context) =>
        context.Database.CurrentTransaction is not null
        || FindAmbient(context) is not null
        || ConnectionInspector.HasTransaction(context.GetOwnConnection());

    /// <summary>Returns whether a PostgreSQL process with the given ID runs a transaction of EF Core.</summary>
    public static bool ContainsProcess(int id) =>
        Starts.Any(each => ConnectionInspector.FindTransactionProcess(each.Key) == id);

    /// <summary>Returns whether the transaction of a context is known to have begun after a system time.</summary>
    /// <remarks>That is never known of an ambient transaction, whose creation time is too coarse.</remarks>
    public static bool HasBegunAfter(DbContext context, DateTimeOffset time) =>
        Starts.TryGetValue(context.GetOwnConnection(), out Start? start)
        && start.Id == context.Database.CurrentTransaction?.TransactionId
        && start.Time > time;

    /// <summary>Returns the transaction of a <see cref="TransactionScope"/> in which a context takes part.</summary>
    public static Transaction? FindAmbient(DbContext context)
    {
        // SQLite ignores ambient transactions, and commits each command at once.
        if (ProviderNames.Of(context) is ProviderNames.Sqlite) return null;

        var connection = context.GetService<IRelationalConnection>() as ITransactionEnlistmentManager;
        return connection?.EnlistedTransaction ?? connection?.CurrentAmbientTransaction;
    }

    private sealed record Start(Guid Id, DateTimeOffset Time)
    {
        public Exception? AbortCause { get; set; }
    }
}
