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
    public static Task RunAsync(DbContext context, string sql, Action<DbDataReader, int> onRow, bool isAsync) =>
        RunAsync(context, command => Prepare(command, sql, onRow), isAsync);

    /// <summary>Runs a command, and passes each of its result sets to a handler.</summary>
    /// <param name="context">A context whose connection is open.</param>
    /// <param name="prepare">Sets the command's text and parameters, and returns a handler for each result set.</param>
    /// <param name="isAsync">False to return a completed task, for the caller of a synchronous method.</param>
    public static async Task RunAsync(
        DbContext context, Func<DbCommand, IEnumerable<ResultHandler>> prepare, bool isAsync)
    {
        CallerContext.LeaveInAsyncMethod();
        using ForeignCommandDetector.Suppression suppression = ForeignCommandDetector.Suppress();
        using DbCommand command = context.GetOwnConnection().CreateCommand();
        if (context.Database.GetCommandTimeout() is { } seconds) command.CommandTimeout = seconds;
        IEnumerable<ResultHandler> handlers = prepare(command);
        using DbDataReader reader = isAsync
            ? await command.ExecuteReaderAsync(CommandBehavior.SequentialAccess)
            : command.ExecuteReader(CommandBehavior.SequentialAccess);
        foreach (ResultHandler handler in handlers)
        {
            handler.OnStart?.Invoke(reader);
            while (isAsync ? await reader.ReadAsync() : reader.Read()) handler.OnRow?.Invoke(reader);
            bool hasNext = isAsync ? await reader.NextResultAsync() : reader.NextResult();
            if (!hasNext) return;
        }
    }

    private static IEnumerable<ResultHandler> Prepare(DbCommand command, string sql, Action<DbDataReader, int> onRow)
    {
        command.CommandText = sql;
        return Enumerable.Range(0, int.MaxValue).Select(index => new ResultHandler(OnRow: row => onRow(row, index)));
    }
}

/// <summary>Receives one result set of a <see cref="SideQuery"/>.</summary>
/// <param name="OnStart">Reads the names and types of the columns.</param>
/// <param name="OnRow">Reads the columns of the current row, in their order.</param>
internal sealed record ResultHandler(Action<DbDataReader>? OnStart = null, Action<DbDataReader>? OnRow = null);
