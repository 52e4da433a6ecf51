using System.Data.Common;
using Microsoft.EntityFrameworkCore;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.EntityFrameworkCore.Drivers;

namespace Pinyon.EntityFrameworkCore.Queries;

/// <summary>Asks PostgreSQL whether an open transaction has seen only committed and recent data.</summary>
/// <remarks>
/// Only the database knows whether a function, a trigger or another library has written in the transaction. If the
/// query fails, the transaction's commit throws, because the application may never see that failure. Use it only
/// for tables that are accounted for: a write to a foreign table gives the transaction no ID, and a server that only
/// imitates PostgreSQL may refuse the query.
/// </remarks>
internal static class TransactionProof
{
    private const string Query = """
        SAVEPOINT pinyon_proof;
        SELECT pg_current_xact_id_if_assigned() IS NULL, current_setting('transaction_isolation');
        RELEASE SAVEPOINT pinyon_proof
        """;

    /// <summary>PostgreSQL's error code for a command in an aborted transaction.</summary>
    private const string InFailedTransaction = "25P02";

    /// <summary>Returns whether a transaction has not written, and has no snapshot from before a time.</summary>
    /// <param name="context">The context of the transaction.</param>
    /// <param name="time">The system time at which the factory was called.</param>
    /// <param name="use">The factory's use of the context, or null for a page.</param>
    /// <param name="isAsync">False to return a completed task.</param>
    /// <exception cref="DbException">The query has failed.</exception>
    public static async Task<bool> IsCleanAsync(DbContext context, DateTimeOffset time, ResourceUse? use, bool isAsync)
    {
        if (OpenTransactions.FindAbort(context) is not { } abort) return false;

        bool isClean = false;
        try
        {
            await SideQuery.RunAsync(context, Query, ReadProof, isAsync);
            return isClean;
        }
        catch (DbException exception) when (WasRefused(exception))
        {
            return false;
        }
        catch (Exception exception)
        {
            // Npgsql drops the cursor if a connection is closed before its TransactionScope commits.
            bool isPrevented = await TryPreventCommitAsync(context, isAsync);
            if (!isPrevented || context.Database.CurrentTransaction is null) abort(exception);
            if (!isPrevented)
            {
                // Closing is the only other way to make a commit through ADO.NET throw.
                if (isAsync) await context.GetOwnConnection().CloseAsync();
                else context.GetOwnConnection().Close();
            }

            use?.OnCommitPrevented();
            throw;
        }

        void ReadProof(DbDataReader row, int _) => isClean = row.GetBoolean(0)
            && (row.GetString(1) is "read committed" || OpenTransactions.HasBegunAfter(context, time));
    }

    // PostgreSQL answers the commit of an aborted transaction with a rollback, and reports no error. It does report the
    // error of a cursor WITH HOLD, which it runs at the commit. A rollback to an earlier savepoint drops the cursor.
    private static async Task<bool> TryPreventCommitAsync(DbContext context, bool isAsync)
    {
        string sql = $"""
            ROLLBACK TO SAVEPOINT pinyon_proof;
            DECLARE pinyon_{Guid.NewGuid():N} CURSOR WITH HOLD FOR
            SELECT current_setting('The transaction cannot commit, because a query of Pinyon in it has failed')
            """;
        try
        {
            await SideQuery.RunAsync(context, sql, static (_, _) => { }, isAsync);
            return true;
        }
        catch (Exception)
        {
            return false;
        }
    }

    // Returns whether a query has not run, because the application's own command had already aborted the transaction,
    // or still uses the connection.
    private static bool WasRefused(DbException exception) =>
        exception.SqlState is InFailedTransaction || exception.GetType().Name is "NpgsqlOperationInProgressException";
}
