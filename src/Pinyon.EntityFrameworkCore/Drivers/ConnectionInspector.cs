using System.Collections;
using System.Data;
using System.Data.Common;
using System.Reflection;

namespace Pinyon.EntityFrameworkCore.Drivers;

/// <summary>Reads the state of a connection that ADO.NET has no API for, without a round trip.</summary>
/// <remarks>Knows only the connections of Npgsql and SQLite, and only if they are not wrapped.</remarks>
internal static class ConnectionInspector
{
    private const BindingFlags Internal = BindingFlags.Instance | BindingFlags.NonPublic;

    private static readonly PropertyInfo? NpgsqlConnector =
        Type.GetType("Npgsql.NpgsqlConnection, Npgsql")?.GetProperty("Connector", Internal);

    private static readonly PropertyInfo? NpgsqlInTransaction =
        Type.GetType("Npgsql.Internal.NpgsqlConnector, Npgsql")?.GetProperty("InTransaction", Internal);

    private static readonly PropertyInfo? NpgsqlProcessId =
        Type.GetType("Npgsql.Internal.NpgsqlConnector, Npgsql")?.GetProperty("BackendProcessId", Internal);

    private static readonly FieldInfo? SqliteCommands =
        Type.GetType("Microsoft.Data.Sqlite.SqliteConnection, Microsoft.Data.Sqlite")?.GetField("_commands", Internal);

    private static readonly MethodInfo? SqliteCommandTarget = Type
        .GetType("System.WeakReference`1[[Microsoft.Data.Sqlite.SqliteCommand, Microsoft.Data.Sqlite]]")
        ?.GetMethod(nameof(WeakReference<>.TryGetTarget));

    private static readonly PropertyInfo? SqliteReader = Type
        .GetType("Microsoft.Data.Sqlite.SqliteCommand, Microsoft.Data.Sqlite")?.GetProperty("DataReader", Internal);

    /// <summary>Returns whether a connection is known to have an open transaction, even one of ADO.NET.</summary>
    public static bool HasTransaction(DbConnection connection)
    {
        if (connection.State is ConnectionState.Closed) return false;
        if (IsNpgsql(connection)) return FindTransactionProcess(connection) is not null;

        // SQLite assigns the transaction to each new command.
        using DbCommand command = connection.CreateCommand();
        return command.Transaction is not null;
    }

    /// <summary>Returns the ID of the PostgreSQL process that has a connection's open transaction, or null.</summary>
    public static int? FindTransactionProcess(DbConnection connection)
    {
        object? connector = IsNpgsql(connection) ? NpgsqlConnector!.GetValue(connection) : null;
        if (connector is null || NpgsqlInTransaction?.GetValue(connector) is not true) return null;
        return NpgsqlProcessId?.GetValue(connector) as int? ?? 0;
    }

    /// <summary>Returns whether a SQLite connection has an open reader, whose snapshot all its queries share.</summary>
    public static bool HasOpenSqliteReader(DbConnection connection)
    {
        if (SqliteCommands?.DeclaringType?.IsInstanceOfType(connection) is not true) return false;

        object?[] target = [null];
        foreach (object command in (IEnumerable)SqliteCommands.GetValue(connection)!)
        {
            bool isAlive = SqliteCommandTarget?.Invoke(command, target) is true;
            if (isAlive && SqliteReader?.GetValue(target[0]) is not null) return true;
        }

        return false;
    }

    private static bool IsNpgsql(DbConnection connection) => NpgsqlConnector?.DeclaringType == connection.GetType();
}
