using System.Data;
using System.Data.Common;
using Microsoft.EntityFrameworkCore;

namespace Pinyon.EntityFrameworkCore.Drivers;

/// <summary>Runs one of Pinyon's own queries on the application's connection, bypassing EF Core.</summary>
/// <remarks>
/// The query has the context's command timeout and no cancellation token, because giving up earlier can break the
/// connection or abort its transaction. A caller must not hide a failure inside a transaction: PostgreSQL answers the
/// commit of an aborted transaction with a rollback, and reports no error.
/// </remarks>
internal static class SideQuery
{
    /// <summary>Passes each row to a callback, together with the index of its result set.</summary>
    /// <param name="context">A context whose connection is open.</param>
    /// <param name="sql">The statements.</param>
    /// <param name="onRow">Reads the columns of the current row, in their order.</param>
    /// <param name="isAsync">False to return a completed task, for the caller of a synchronous method.</param>
    public static async Task RunAsync(DbContext context, string sql, Action<DbDataReader, int> onRow, bool isAsync)
    {
        CallerContext.LeaveInAsyncMethod();
        using ForeignCommandDetector.Suppression suppression = ForeignCommandDetector.Suppress();
        using DbCommand command = context.Database.GetDbConnection().CreateCommand();
        command.CommandText = sql;
        if (context.Database.GetCommandTimeout() is { } seconds) command.CommandTimeout = seconds;
        using DbDataReader reader = isAsync
            ? await command.ExecuteReaderAsync(CommandBehavior.SequentialAccess)
            : command.ExecuteReader(CommandBehavior.SequentialAccess);
        int resultSet = 0;
        do
        {
            while (isAsync ? await reader.ReadAsync() : reader.Read()) onRow(reader, resultSet);
            resultSet++;
        }
        while (isAsync ? await reader.NextResultAsync() : reader.NextResult());
    }
}
