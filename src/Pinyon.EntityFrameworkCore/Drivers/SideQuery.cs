using System.Data;
using System.Data.Common;

namespace Pinyon.EntityFrameworkCore.Drivers;

/// <summary>Runs one of Pinyon's own queries on the application's connection, bypassing EF Core.</summary>
internal static class SideQuery
{
    /// <summary>The timeout of a query, in seconds. Without the answer, the cache only invalidates more.</summary>
    public const int TimeoutSeconds = 2;

    /// <summary>Passes each row to a callback, together with the index of its result set.</summary>
    /// <param name="connection">The connection.</param>
    /// <param name="sql">The statements.</param>
    /// <param name="onRow">Reads the columns of the current row, in their order.</param>
    /// <param name="isAsync">False to return a completed task, for the caller of a synchronous method.</param>
    /// <returns>False if the query has failed. The application's own work must not fail because of it.</returns>
    public static async Task<bool> TryRunAsync(
        DbConnection connection, string sql, Action<DbDataReader, int> onRow, bool isAsync)
    {
        if (connection.State is not ConnectionState.Open) return false;

        CallerContext.LeaveInAsyncMethod();
        using ForeignCommandDetector.Suppression suppression = ForeignCommandDetector.Suppress();
        try
        {
            using DbCommand command = connection.CreateCommand();
            command.CommandText = sql;
            command.CommandTimeout = TimeoutSeconds;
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
            return true;
        }
        catch (Exception)
        {
            return false;
        }
    }
}
