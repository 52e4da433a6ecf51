using System.Collections;
using System.Data;
using System.Data.Common;
using System.Reflection;

namespace Pinyon.EntityFrameworkCore.Drivers;

/// <summary>Reads the state of a connection that ADO.NET has no API for, without a round trip.</summary>
/// <remarks>
/// Knows only the connections of Npgsql, MySqlConnector, MySql.Data and SQLite, and only if they are not wrapped. If a
/// version of the first three lacks the members that this class reads, every open connection counts as having a
/// transaction, so that its results are not cached, and PostgreSQL itself is asked whether it has aborted one.
/// </remarks>
internal static class ConnectionInspector
{
    private const BindingFlags Internal = BindingFlags.Instance | BindingFlags.NonPublic;
    private const int UnknownProcess = 0;

    private static readonly PropertyInfo? NpgsqlConnector =
        Type.GetType("Npgsql.NpgsqlConnection, Npgsql")?.GetProperty("Connector", Internal);

    private static readonly PropertyInfo? NpgsqlInTransaction =
        Type.GetType("Npgsql.Internal.NpgsqlConnector, Npgsql")?.GetProperty("InTransaction", Internal);

    private static readonly PropertyInfo? NpgsqlStatus =
        Type.GetType("Npgsql.Internal.NpgsqlConnector, Npgsql")?.GetProperty("TransactionStatus", Internal);

    private static readonly object? NpgsqlFailedStatus =
        NpgsqlStatus?.PropertyType is { IsEnum: true } type
        && Enum.TryParse(type, "InFailedTransactionBlock", out object? status) ? status : null;

    private static readonly PropertyInfo? NpgsqlProcessId =
        Type.GetType("Npgsql.Internal.NpgsqlConnector, Npgsql")?.GetProperty("BackendProcessId", Internal);

    private static readonly PropertyInfo? MySqlTransaction =
        Type.GetType("MySqlConnector.MySqlConnection, MySqlConnector")?.GetProperty("CurrentTransaction", Internal);

    private static readonly PropertyInfo? MySqlThread =
        Type.GetType("MySqlConnector.MySqlConnection, MySqlConnector")?.GetProperty("ServerThread");

    private static readonly FieldInfo? MySqlDataDriver =
        Type.GetType("MySql.Data.MySqlClient.MySqlConnection, MySql.Data")?.GetField("driver", Internal);

    private static readonly MethodInfo? MySqlDataHasStatus =
        Type.GetType("MySql.Data.MySqlClient.Driver, MySql.Data")?.GetMethod("HasStatus");

    private static readonly object? MySqlDataInTransaction =
        MySqlDataHasStatus?.GetParameters() is [{ ParameterType: { IsEnum: true } flags }]
        && Enum.TryParse(flags, "InTransaction", out object? flag) ? flag : null;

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
        if (IsNpgsql(connection) || IsMySql(connection)) return FindTransactionProcess(connection) is not null;
        if (IsMySqlData(connection)) return HasMySqlDataTransaction(connection);

        // SQLite assigns the transaction to each new command.
        using DbCommand command = connection.CreateCommand();
        return command.Transaction is not null;
    }

    /// <summary>
    /// Returns the ID of the PostgreSQL process or MySQL thread that has a connection's open transaction, or null.
    /// </summary>
    public static int? FindTransactionProcess(DbConnection connection)
    {
        if (IsNpgsql(connection)) return FindNpgsqlProcess(connection);
        if (!IsMySql(connection) || connection.State is not ConnectionState.Open) return null;
        if (MySqlTransaction is null) return UnknownProcess;
        return MySqlTransaction.GetValue(connection) is null ? null : FindProcess(connection) ?? UnknownProcess;
    }

    /// <summary>Returns the ID of the PostgreSQL process or MySQL thread of an open connection, or null.</summary>
    public static int? FindProcess(DbConnection connection)
    {
        try
        {
            if (IsNpgsql(connection) && NpgsqlConnector?.GetValue(connection) is { } connector)
            {
                return NpgsqlProcessId?.GetValue(connector) as int?;
            }

            bool isOpenMySql = IsMySql(connection) && connection.State is ConnectionState.Open;
            return isOpenMySql ? MySqlThread?.GetValue(connection) as int? : null;
        }
        catch (TargetInvocationException)
        {
            return null; // Another thread has just closed the connection.
        }
    }

    /// <summary>Returns whether PostgreSQL would answer the commit of a connection with a rollback.</summary>
    public static bool IsAbortedByPostgreSql(DbConnection connection)
    {
        if (!IsNpgsql(connection) || connection.State is ConnectionState.Closed) return false;
        if (NpgsqlConnector is null || NpgsqlFailedStatus is null) return RefusesQueries(connection);

        return NpgsqlConnector.GetValue(connection) is { } connector
            && NpgsqlFailedStatus.Equals(NpgsqlStatus!.GetValue(connector));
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

    private static bool IsMySqlData(DbConnection connection) =>
        connection.GetType().FullName is "MySql.Data.MySqlClient.MySqlConnection";

    // The server sends its status with every reply.
    private static bool HasMySqlDataTransaction(DbConnection connection) =>
        MySqlDataInTransaction is null
        || MySqlDataDriver?.GetValue(connection) is not { } driver
        || MySqlDataHasStatus!.Invoke(driver, [MySqlDataInTransaction]) is true;

    private static bool RefusesQueries(DbConnection connection)
    {
        const string inFailedTransaction = "25P02";
        using DbCommand command = connection.CreateCommand();
        command.CommandText = "SELECT 1";
        try
        {
            command.ExecuteNonQuery();
            return false;
        }
        catch (DbException error) when (error.SqlState is inFailedTransaction)
        {
            return true;
        }
    }

    private static bool IsNpgsql(DbConnection connection) => connection.GetType().FullName is "Npgsql.NpgsqlConnection";

    private static bool IsMySql(DbConnection connection) =>
        connection.GetType().FullName is "MySqlConnector.MySqlConnection";

    private static int? FindNpgsqlProcess(DbConnection connection)
    {
        if (NpgsqlConnector is null || NpgsqlInTransaction is null) return UnknownProcess;

        object? connector = NpgsqlConnector.GetValue(connection);
        if (connector is null || NpgsqlInTransaction.GetValue(connector) is false) return null;
        return NpgsqlProcessId?.GetValue(connector) as int? ?? UnknownProcess;
    }
}
