using System.Data;
using System.Data.Common;
using System.Reflection;

namespace Pinyon.EntityFrameworkCore.Commits;

/// <summary>Detects a transaction that was begun directly on a connection, of which EF Core knows nothing.</summary>
/// <remarks>
/// ADO.NET has no API for this. SQLite assigns the transaction to each new command, and Npgsql exposes it only
/// internally. With other providers and with wrapped connections, a transaction can go undetected.
/// </remarks>
internal static class AdoNetTransactionDetector
{
    private const BindingFlags Internal = BindingFlags.Instance | BindingFlags.NonPublic;

    private static readonly PropertyInfo? NpgsqlConnector =
        Type.GetType("Npgsql.NpgsqlConnection, Npgsql")?.GetProperty("Connector", Internal);

    private static readonly PropertyInfo? NpgsqlInTransaction =
        Type.GetType("Npgsql.Internal.NpgsqlConnector, Npgsql")?.GetProperty("InTransaction", Internal);

    /// <summary>Returns whether a connection is known to have an open transaction, without a round trip.</summary>
    public static bool HasTransaction(DbConnection connection)
    {
        if (connection.State is ConnectionState.Closed) return false;

        if (NpgsqlConnector?.DeclaringType == connection.GetType())
        {
            object? connector = NpgsqlConnector.GetValue(connection);
            return connector is not null && NpgsqlInTransaction?.GetValue(connector) is true;
        }

        using DbCommand command = connection.CreateCommand();
        return command.Transaction is not null;
    }
}
